"""Lists of fire times in a compact form, for values that are stored often."""

from collections.abc import Iterable
from typing import TypeAlias

from tocsin.domain.instant import Millis

Series: TypeAlias = tuple[Millis, Millis, int]
"""Evenly spaced fire times: the first, the step and the count."""


def pack_times(times: Iterable[Millis]) -> tuple[Series, ...]:
    """Compress ascending fire times."""
    packed: list[Series] = []
    for time in times:
        packed[-1:] = append_time(tuple(packed[-1:]), time)
    return tuple(packed)


def append_time(packed: tuple[Series, ...], time: Millis) -> tuple[Series, ...]:
    """Add a fire time that is not earlier than the others."""
    first, step, count = packed[-1] if packed else (0, 0, 0)
    if count == 1 and time > first:
        return (*packed[:-1], (first, time - first, 2))
    if count > 1 and time == first + step * count:
        return (*packed[:-1], (first, step, count + 1))
    return (*packed, (time, 1, 1))


def count_times(packed: Iterable[Series]) -> int:
    """Count compressed fire times."""
    return sum(count for _, _, count in packed)


def includes_time(packed: Iterable[Series], time: Millis) -> bool:
    """Whether a fire time is among compressed ones."""
    return any(time in range(first, first + step * count, step) for first, step, count in packed)
