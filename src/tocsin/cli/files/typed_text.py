"""The members of ``env``, ``headers`` and ``args``, which are text, also without quotes."""

import json
from collections.abc import Iterator
from typing import Any

from tocsin.importers.documents.parsing import parse_text

TEXT_FIELDS = ("env", "headers", "args")

FREE_FORM = ("body", "metadata", "arguments")
"""In these, the names of members are the user's own, and mean nothing to Tocsin."""

type _Path = tuple[str | int, ...]


def restore_typed_text(documents: list[Any], text: str) -> None:
    """Replace the numbers and booleans in those fields with what the file's ``text`` has there.

    That takes a second reading, because 1.10 is now 1.1, and an alias may have brought it here.
    """
    if not any(name in text for name in TEXT_FIELDS):
        return
    if places := list(_find_numbers(documents, ())):
        written = parse_text(text, lambda _: None, as_text=True)
        for members, path in places:
            value: Any = written
            for part in path:
                value = value[part]
            members[path[-1]] = value if isinstance(value, str) else json.dumps(value)


def _find_numbers(parent: Any, path: _Path) -> Iterator[tuple[Any, _Path]]:
    is_text = bool(path) and path[-1] in TEXT_FIELDS
    for key, value in parent.items() if isinstance(parent, dict) else enumerate(parent):
        if is_text and isinstance(value, int | float):
            yield parent, (*path, key)
        elif isinstance(value, dict | list) and key not in FREE_FORM:
            yield from _find_numbers(value, (*path, key))
