"""When the dates of a calendar are about to run out."""

from collections.abc import Iterator

from tocsin.domain.calendars.model import Calendar, format_day
from tocsin.domain.components.problem import CALENDAR_ENDING, Problem
from tocsin.domain.instant import DAY, Millis

WARN_DAYS = 90
CRITICAL_DAYS = 7


def check_calendar(
    name: str, calendar: Calendar, now: Millis, *, namespace: str
) -> Iterator[Problem]:
    """Yield a problem if a calendar's last known day is near, or has passed."""
    last = calendar.last_known_day
    if last is None or (left := last - now // DAY) > WARN_DAYS:
        return
    if calendar.holidays is not None and calendar.holidays.until == last:
        remedy = f"Upgrade the holidays library, and run `tocsin calendars refresh {name}`."
    else:
        remedy = "Add the coming closed days, or set `until` to a later date if there are none."
    yield CALENDAR_ENDING.problem(
        name,
        namespace=namespace,
        critical=left <= CRITICAL_DAYS,
        cause=f"The calendar's dates {'end' if left >= 0 else 'ended'} on {format_day(last)}. "
        "After that, its schedules treat holidays as business days",
        remedy=remedy,
    )
