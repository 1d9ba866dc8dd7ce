"""The rule for whether a text contains a keyword, for the server, the runner and ``tocsin exec``.

This file is part of ``tocsin.pyz``. It therefore runs on Python 3.9, and imports nothing that would
slow the start of ``exec``.
"""

from __future__ import annotations

import json
from functools import lru_cache

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

GAP = "\n[…]\n".encode()
"""Marks an omitted part of a text. It has no word or number that a keyword could match."""

_STEP = 65_536
"""How many bytes one ``bytes.find`` searches. It holds the GIL, so other threads wait for it."""


@lru_cache(maxsize=4_096)
def encode_keyword(keyword: str) -> tuple[bytes, ...]:
    """Return a keyword in UTF-8, and as JSON encoders escape it, with hex digits in either case.

    ASCII stays as it is, since a keyword such as ``"city": "Zürich"`` is already written as JSON.
    """
    lower = [char if char.isascii() else json.dumps(char)[1:-1] for char in keyword]
    upper = [part if len(part) == 1 else part.upper().replace("U", "u") for part in lower]
    forms = ("".join(parts).encode(errors="replace") for parts in (keyword, lower, upper))
    return tuple(dict.fromkeys(forms))


def find_keyword(keywords: Sequence[str], data: bytes) -> str | None:
    """Return the first of the keywords that UTF-8 text contains."""
    return next(
        (key for key in keywords for form in encode_keyword(key) if _contains(data, form)), None
    )


def _contains(data: bytes, form: bytes) -> bool:
    """Whether ``data`` contains ``form``. It searches in steps, so that other threads can run."""
    starts = range(0, len(data), _STEP)
    return any(data.find(form, start, start + _STEP + len(form)) >= 0 for start in starts)


class KeywordFinder:
    """Finds one keyword of each of several lists in a text's chunks, in constant memory."""

    def __init__(self, *lists: Sequence[str]) -> None:
        self.found: list[str] = []
        self._wanted: list[Sequence[str]] = []
        self._longest = 0
        self._overlap = b""
        self.add(*lists)

    @property
    def is_searching(self) -> bool:
        """Whether there is a list of which no keyword has been found."""
        return bool(self._wanted)

    def add(self, *lists: Sequence[str]) -> None:
        """Search the chunks that follow for these lists too."""
        for keywords in lists:
            if keywords and keywords not in self._wanted:
                self._wanted.append(keywords)
                sizes = (len(form) for keyword in keywords for form in encode_keyword(keyword))
                self._longest = max(self._longest, *sizes)

    def feed(self, chunk: bytes) -> None:
        """Search the next chunk."""
        if not self._wanted:
            return
        text = self._overlap + chunk
        self._overlap = text[-self._longest :]
        for keywords in self._wanted.copy():
            if keyword := find_keyword(keywords, text):
                self.found.append(keyword)
                self._wanted.remove(keywords)

    def omitted_keywords(self, *kept: bytes) -> bytes:
        """Return the keywords found outside the ``kept`` parts, each followed by ``GAP``."""
        return b"".join(
            encode_keyword(keyword)[0] + GAP
            for keyword in dict.fromkeys(self.found)
            if not any(find_keyword([keyword], part) for part in kept)
        )
