"""Giving a schedule the days of the calendar that it names."""

from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays

MAX_NAMED = 10


def bind_calendar(
    schedule: Schedule, calendars: Mapping[str, OpenDays], now: Millis, field: str = "schedule"
) -> Schedule:
    """Return a schedule with its calendar's days.

    Raises ``InvalidInput`` below ``field`` if the calendar is unknown, or the runs would end when
    its dates do.
    """
    if schedule.days is None or (name := schedule.days.calendar) is None:
        return schedule
    if name not in calendars:
        known = ", ".join(sorted(calendars)[:MAX_NAMED]) or "none yet"
        message = f"there is no calendar {name!r}; available: {known}"
        raise InvalidInput.of(f"{field}.calendar", message, "unknown_calendar")
    if not outlasts_dates(schedule, calendars[name].weekend, now // DAY):
        message = (
            f"{name} leaves the schedule no regular run; choose other days, "
            "or move the runs with when_closed"
        )
        raise InvalidInput.of(f"{field}.calendar", message, "never_fires")
    return replace(schedule, days=replace(schedule.days, open_days=calendars[name]))


@lru_cache(maxsize=1_024)
def outlasts_dates(schedule: Schedule, weekend: frozenset[int], today: int) -> bool:
    """Whether a weekend alone leaves a schedule runs, as it must once a calendar's dates end."""
    assert schedule.days is not None  # noqa: S101  # it has a calendar
    days = replace(schedule.days, open_days=OpenDays(weekend=weekend), pins=())
    plain = Schedule(kind=schedule.kind)
    has_ended = plain.next_after(today * DAY) is None
    return has_ended or replace(plain, days=days).next_after(today * DAY) is not None
