"""Suggestions of similar names when a job or monitor is not found."""

from collections.abc import Callable
from contextlib import closing
from difflib import get_close_matches

from tocsin.client._sync.transport import Transport

CANDIDATES = 200
"""The maximum number of names that one search for suggestions fetches."""

SEARCH_TIMEOUT = 2.0
"""The timeout of a search for suggestions, in seconds."""


def suggest_similar_names(connect: Callable[..., Transport], path: str, name: str) -> str | None:
    """Suggest similar names from a collection, or return ``None``.

    Searches for each half of the name, since a single typo leaves one half intact.
    """
    middle = (len(name) + 1) // 2
    try:
        with closing(connect(timeout=SEARCH_TIMEOUT)) as client:
            for half in filter(None, (name[:middle], name[middle:])):
                page = client.get(path, text=half, limit=CANDIDATES)
                found = {item["name"].lower(): item["name"] for item in page["items"]}
                similar = get_close_matches(name.lower(), found, n=3, cutoff=0.7)
                if similar:
                    return f"Did you mean {' or '.join(repr(found[match]) for match in similar)}?"
    except Exception:  # noqa: BLE001  # a suggestion must not hide what went wrong
        return None
    return None
