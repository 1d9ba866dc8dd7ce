"""When the dates of a calendar are about to run out, or its weekend stops a schedule."""

from collections.abc import Iterator, Mapping

from tocsin.domain.calendars.binding import outlasts_dates
from tocsin.domain.calendars.model import Calendar, format_day
from tocsin.domain.components.problem import CALENDAR_BLOCKING, CALENDAR_ENDING, Problem
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule import Schedule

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


def check_weekend(
    name: str,
    calendar: Calendar,
    users: Mapping[str, Schedule | None],
    now: Millis,
    *,
    namespace: str,
) -> Problem | None:
    """Return a problem if a user has no runs left, because a file was applied only in part."""
    stopped = ", ".join(
        user
        for user, schedule in users.items()
        if schedule and not outlasts_dates(schedule, calendar.open_days.weekend, now // DAY)
    )
    if not stopped:
        return None
    return CALENDAR_BLOCKING.problem(
        name,
        namespace=namespace,
        cause=f"The calendar's weekend leaves no regular runs for: {stopped}",
        remedy="Apply the file again, or change these schedules or the weekend.",
    )
