"""Helpers for job and execution ids in queries."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from tocsin.domain.instant import Millis

CHUNK: Final = 500
"""The maximum number of values in one SQL ``IN`` list."""

_UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
FIRST_ID: Final = "00000000-0000-0000-0000-000000000000"
LAST_ID: Final = "ffffffff-ffff-ffff-ffff-ffffffffffff"


def sorted_chunks(values: Iterable[str], size: int = CHUNK) -> Iterator[list[str]]:
    """Yield the distinct values in sorted order, in lists of at most ``size``."""
    ordered = sorted(set(values))
    for start in range(0, len(ordered), size):
        yield ordered[start : start + size]


def id_chunks(ids: Iterable[str]) -> Iterator[list[str]]:
    """Yield the distinct ids in sorted lists of bounded size, omitting any that are not UUIDs."""
    return sorted_chunks(filter(is_id, ids))


def is_id(text: str) -> bool:
    """Return whether text is a canonical UUID, and so safe to compare with a UUID column."""
    return _UUID.fullmatch(text) is not None


def duplicate_ids(ids: Iterable[str]) -> set[str]:
    """Return the ids that occur more than once."""
    return {item_id for item_id, count in Counter(ids).items() if count > 1}


def min_id_at_time(instant: Millis) -> str:
    """Return the smallest possible id of an execution with this fire time."""
    if instant >= 1 << 48:
        return LAST_ID
    time = format(max(instant, 0), "012x")
    return f"{time[:8]}-{time[8:]}-0000-0000-000000000000"
