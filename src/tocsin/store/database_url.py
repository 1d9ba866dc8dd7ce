"""A database URL that remembers the file it came from, because the password there can change."""

from collections.abc import Callable, Mapping
from typing import Self


class UrlFromFile(str):
    """The URL as it was when the node started. Its text never changes.

    It is a ``str`` so that it reaches every function that connects, which then share what any of
    them has learned about the password.
    """

    __slots__ = ("credentials", "path", "read")

    path: str
    read: Callable[[], str]
    """Returns what the file holds now; raises ``InvalidInput`` if it is unusable."""
    credentials: Mapping[str, str]
    """The user and password that the server last accepted, if they differ from the URL's."""

    @classmethod
    def of(cls, url: str, path: str, read: Callable[[], str]) -> Self:
        """Attach its file to a URL."""
        made = cls(url)
        made.path, made.read, made.credentials = path, read, {}
        return made
