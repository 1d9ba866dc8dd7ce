"""English descriptions of schedules and durations."""

from functools import lru_cache
from typing import assert_never

from tocsin.domain.instant import DAY, MINUTE, Millis, day_to_date
from tocsin.domain.schedule.cron_description import MONTH_NAMES, describe_cron, ordinal
from tocsin.domain.schedule.cron_syntax_and_day_rule import parse_cron
from tocsin.domain.schedule.description_hours import ClockChanges, clock_changes
from tocsin.domain.schedule.kinds import At, Cron, Every, OnCalendar, OnDemand, ScheduleKind
from tocsin.domain.schedule.oncalendar import parse_calendar_line
from tocsin.domain.schedule.when_closed_and_repeat import DayFilter, WhenClosed
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.sentences import capitalize

_UNITS = (
    ("day", 86_400_000),
    ("hour", 3_600_000),
    ("minute", 60_000),
    ("second", 1_000),
    ("millisecond", 1),
)


def describe(
    kind: ScheduleKind,
    *,
    timezone: str,
    starts_at: Millis | None,
    ends_at: Millis | None,
    jitter: Millis,
    days: DayFilter | None = None,
) -> str:
    """Describe a schedule as a sentence without a final period, with times in its time zone."""
    match kind:
        case Cron(expression=expression):
            phrase = describe_cron(parse_cron(expression), clock_changes(timezone))
            text = f"{capitalize(_describe_days(phrase, days))}, {timezone}"
        case OnCalendar(expression=expression):
            phrase = "; ".join(
                parse_calendar_line(line).description for line in expression.splitlines()
            )
            text = f"{capitalize(_describe_days(phrase, days))}, {timezone}"
        case Every(interval=interval):
            text = capitalize(_describe_interval(interval, clock_changes(timezone)))
        case At(instant=instant):
            text = describe_once(instant, timezone)
        case OnDemand():
            text = "No schedule"
        case _:
            assert_never(kind)
    bounds = [
        f"{word} {_format_moment(instant, timezone)}"
        for word, instant in (("from", starts_at), ("until", ends_at))
        if instant is not None
    ]
    if bounds:
        zone = f" ({timezone})" if isinstance(kind, Every) else ""
        text += f", {' '.join(bounds)}{zone}"
    if jitter:
        text += f", up to {describe_duration(jitter)} later"
    return text


def _describe_days(phrase: str, days: DayFilter | None) -> str:
    """Add a schedule's ``repeat`` and calendar to the description of its expression."""
    if days is None:
        return phrase
    times = "; ".join(line.removesuffix(" every day") for line in phrase.split("; "))
    if repeat := days.repeat:
        step = repeat.unit[:-1] if repeat.count == 1 else f"{repeat.count} {repeat.unit}"
        start = format_full_date(repeat.start)
        phrase = times = f"{times if repeat.unit == 'days' else phrase}, every {step} from {start}"
    if days.calendar is None:
        return phrase
    if (nth := days.business_day) is not None:
        which = ordinal(nth) if nth > 0 else "last" if nth == -1 else f"{ordinal(-nth)} to last"
        times = times.replace(" every day in ", " in ")
        return f"{times} on the {which} business day of the month (calendar {days.calendar})"
    if days.when_closed is WhenClosed.SKIP:
        only = "" if times != phrase else ", only"
        return f"{times}{only} on business days (calendar {days.calendar})"
    return f"{phrase}, or on the {days.when_closed} business day (calendar {days.calendar})"


def describe_once(instant: Millis, timezone: str) -> str:
    """Describe a one-off schedule."""
    return f"Once, on {_format_moment(instant, timezone)} ({timezone})"


def describe_duration(duration: Millis) -> str:
    """Format a duration in words, such as ``1 hour 30 minutes``."""
    phrase = []
    for unit, size in _UNITS:
        count, duration = divmod(duration, size)
        if count:
            phrase.append(f"{count} {unit}{'' if count == 1 else 's'}")
    return " ".join(phrase) or "0 seconds"


def _describe_interval(interval: Millis, clocks: ClockChanges) -> str:
    if interval % DAY == 0 and clocks.unit:
        # By the clock, the days of a change are shorter or longer.
        days = interval // DAY
        return "every 24 hours" if days == 1 else f"every {days} days of 24 hours"
    phrase = describe_duration(interval)
    first, _, rest = phrase.partition(" ")
    return f"every {rest}" if first == "1" and " " not in rest else f"every {phrase}"


# Jobs of a batch fire at thousands of instants, but on few days.
@lru_cache(maxsize=512)
def format_full_date(day: int) -> str:
    """Format a day with its year, such as ``28 March 2027``."""
    date = day_to_date(day)
    return f"{date.day} {MONTH_NAMES[date.month - 1]} {date.year}"


def _format_moment(instant: Millis, timezone: str) -> str:
    if timezone == "UTC" and instant % MINUTE == 0:
        day, minute = instant // DAY, instant % DAY // MINUTE
        return f"{format_full_date(day)} at {minute // 60:02}:{minute % 60:02}"
    local = to_local_datetime(instant, timezone)
    on = f"{local.day} {MONTH_NAMES[local.month - 1]} {local.year}"
    text = f"{on} at {local.hour:02}:{local.minute:02}"
    return f"{text}:{local.second:02}" if local.second else text
