"""The search for a schedule's previous fire time."""

from functools import lru_cache

from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.schedule.jitter_and_bounds import Schedule

LOOK_BACK: Millis = 11 * 366 * DAY
"""How far back a scheduled time is searched. An interval can be ten years long."""


@lru_cache(maxsize=4_096)  # Children of one parent ask alike.
def newest_at_or_before(schedule: Schedule, instant: Millis) -> Millis | None:
    """Return a schedule's newest fire time at or before an instant, in under 100 searches."""

    def first_from(start: Millis) -> Millis | None:
        found = schedule.next_after(max(start, 0) - 1)
        return found if found is not None and found <= instant else None

    distance, end = SECOND, instant + 1
    while (newest := first_from(instant - distance)) is None:
        if distance >= LOOK_BACK:
            return None
        end, distance = instant - distance, distance * 8
    # No fire time lies between `end` and the instant.
    while (following := first_from(newest + 1)) is not None:
        middle = (following + end) // 2
        later = first_from(middle)
        newest, end = (following, middle) if later is None else (later, end)
    return newest
