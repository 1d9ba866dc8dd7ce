"""English descriptions of cron expressions.

cronsim's descriptions are not used because they are awkward ("the 22th day of month"), ambiguous
("every second minute"), and say "and" when either day field may match.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from tocsin.domain.schedule.cron_field import LAST_WEEKDAY, CronField
from tocsin.domain.schedule.cron_syntax_and_day_rule import CronFields
from tocsin.domain.schedule.description_hours import ClockChanges

MONTH_NAMES = (
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
)
DAY_NAMES = ("Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday")
_NTH = {-1: "last", 1: "first", 2: "second", 3: "third", 4: "fourth", 5: "fifth"}
_SIZES = {"second": 60, "minute": 60, "hour": 24}
_MONTH_DAYS = (31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31)
_MAX_CLOCK_TIMES = 5
_MAX_LISTED = 5
_MAX_LISTED_DAYS = 8


def describe_cron(fields: CronFields, clocks: ClockChanges) -> str:
    """Describe a cron expression in English, starting in lower case: ``at 02:00 on Monday``.

    The wording reflects clock changes: "at 02:30" and "once a day" mean one fire in a repeated
    hour, while "whenever the clock shows 02:30" means two.
    """
    is_changed = not clocks.hours.isdisjoint(fields.hour.values)
    date = _describe_date(fields)
    if times := _list_times_of_day(fields):
        if is_changed and not fields.fixed:
            return f"whenever the clock shows {join_with_and(times, 'or')} {date}".rstrip()
        return f"at {join_with_and(times)} {_prefix_every_day(date)}"
    time = (
        _describe_once_a_day(fields)
        if is_changed and fields.fixed
        else _describe_time(fields, clocks)
    )
    return f"{time} {date}".rstrip()


# --- the time of the day


def _list_times_of_day(fields: CronFields) -> list[str]:
    """List the times of day that match, or nothing if there are more than five."""
    hours, minutes, seconds = fields.hour.values, fields.minute.values, fields.second.values
    if len(hours) * len(minutes) * len(seconds) > _MAX_CLOCK_TIMES:
        return []
    return [_format_time(h, m, s) for h in hours for m in minutes for s in seconds]


def _format_time(hour: int, minute: int, second: int = 0) -> str:
    return f"{hour:02}:{minute:02}" + (f":{second:02}" if second else "")


def _describe_once_a_day(fields: CronFields) -> str:
    """Describe times that fire once even if a clock change repeats them."""
    if window := _describe_range(fields.minute, fields.hour):
        return f"once a day at each minute {window}"
    times = (
        f"{_describe_values('minute', fields.minute)} of {_describe_values('hour', fields.hour)}"
    )
    return f"once a day at {times.replace('every', 'each')}"


def _describe_time(fields: CronFields, clocks: ClockChanges) -> str:
    second, minute, hour = fields.second, fields.minute, fields.hour
    window = _describe_range(minute, hour)
    steady_minutes = _describe_interval("minute", minute, clocks)
    if second.values == (0,):
        if minute.values == (0,) and (steady_hours := _describe_interval("hour", hour, clocks)):
            return steady_hours
        if minute.values == (0,) and _is_contiguous(hour) and clocks.preserves_interval(60):
            return (
                f"every hour from {_format_time(hour.values[0], 0)} "
                f"to {_format_time(hour.values[-1], 0)}"
            )
        if window:
            return f"every minute {window}"
        if not steady_minutes:
            return f"{_describe_times('minute', minute)} of {_describe_values('hour', hour)}"
        if _matches_every_value("hour", hour):
            return steady_minutes
        if _is_contiguous(hour):
            return f"{steady_minutes} {_describe_hour_range(hour)}"
        return f"{steady_minutes} of {_describe_values('hour', hour)}"

    steady_seconds = _describe_interval("second", second, clocks)
    text = steady_seconds or _describe_times("second", second)
    if window:
        return f"{text} {window}" if steady_seconds else f"{text} of every minute {window}"
    if not (steady_seconds and _matches_every_value("minute", minute)):
        text += f" of {_describe_values('minute', minute)}"
    if _matches_every_value("hour", hour) and text.endswith(("minute", "second", "seconds")):
        return text  # "of every 5th minute" needs no "of every hour"
    return f"{text} of {_describe_values('hour', hour)}"


def _describe_range(minute: CronField, hour: CronField) -> str | None:
    """Describe a contiguous range, such as ``from 09:00 to 17:59``."""
    if (
        _matches_every_value("minute", minute)
        and _is_contiguous(hour)
        and not _matches_every_value("hour", hour)
    ):
        return _describe_hour_range(hour)
    if _is_contiguous(minute) and len(minute.values) > 1 and len(hour.values) == 1:
        start, end = (
            _format_time(hour.values[0], m) for m in (minute.values[0], minute.values[-1])
        )
        return f"from {start} to {end}"
    return None


def _describe_hour_range(hour: CronField) -> str:
    return f"from {_format_time(hour.values[0], 0)} to {_format_time(hour.values[-1], 59)}"


def _describe_interval(unit: str, field: CronField, clocks: ClockChanges) -> str | None:
    """Describe a cron field as ``every 15 minutes``; ``None`` if its gaps are not all equal."""
    step = _constant_step(field)
    if not _matches_every_value(unit, field) and (
        len(field.terms) > 1 or not _is_evenly_spaced(unit, field)
    ):
        return None
    if unit != "second" and not clocks.preserves_interval(step if unit == "minute" else 60 * step):
        return None
    return f"every {unit}" if step == 1 else f"every {step} {unit}s"


def _is_evenly_spaced(unit: str, field: CronField) -> bool:
    """Whether a cron field's values start at 0 and divide the range evenly, as ``*/15`` does."""
    step = _constant_step(field)
    return step > 0 and field.values[0] == 0 and field.values[-1] == _SIZES[unit] - step


def _constant_step(field: CronField) -> int:
    """Return the constant step between values, or 0 if there is none."""
    steps = {later - earlier for earlier, later in pairwise(field.values)}
    return steps.pop() if len(steps) == 1 else 0


def _describe_times(unit: str, field: CronField) -> str:
    spans = _describe_values(unit, field)
    return spans if spans.startswith("every ") else f"at {spans}"


def _describe_values(unit: str, field: CronField) -> str:
    """Describe a field's values, such as ``minutes 1, 2 and 30 to 40``."""
    values, step = field.values, _constant_step(field)
    if _matches_every_value(unit, field):
        return f"every {unit}"
    if len(values) == 1:
        return f"{unit} {values[0]}"
    if len(field.terms) == 1 and (step == 1 or len(values) > _MAX_LISTED):
        which = f"every {unit}" if step == 1 else f"every {ordinal(step)} {unit}"
        return (
            which if _is_evenly_spaced(unit, field) else f"{which} from {values[0]} to {values[-1]}"
        )
    return f"{unit}s {join_with_and(list(dict.fromkeys(_describe_terms(field))))}"


def _describe_terms(field: CronField) -> Iterator[str]:
    """Describe each comma-separated item of a cron field, such as ``1 to 5``."""
    for term in field.terms:
        values = range(term.start, term.stop + 1, term.step)
        if term.step == 1 and len(values) > 1:
            yield f"{values[0]} to {values[-1]}"
        elif len(values) > _MAX_LISTED:
            yield f"every {ordinal(term.step)} from {values[0]} to {values[-1]}"
        else:
            yield from map(str, values)


def _matches_every_value(unit: str, field: CronField) -> bool:
    return len(field.values) == _SIZES[unit]


def _is_contiguous(field: CronField) -> bool:
    return field.values[-1] - field.values[0] == len(field.values) - 1


# --- the date


def _prefix_every_day(date: str) -> str:
    """Prefix a date description with ``every day``, unless it already names days."""
    return date if date.startswith("on ") else f"every day {date}".rstrip()


def _describe_date(fields: CronFields) -> str:
    months = _describe_months(fields.month)
    rule = fields.day_rule
    if rule.every_day:
        return f"in {months}" if months else ""
    any_day = len(fields.day.values) == 31
    any_weekday = len({value % 7 for value in fields.weekday.values}) == 7
    if any_weekday:
        return f"on {_describe_days(fields)} of {months or 'the month'}"
    if any_day:
        return f"on {_describe_weekdays(fields.weekday)}" + (f" in {months}" if months else "")
    if rule.both:
        weekdays = _describe_weekdays(fields.weekday, last="or")
        return f"on {_describe_days(fields)} of {months or 'the month'} when that is {weekdays}"
    text = f"on {_describe_days(fields)} of the month or on {_describe_weekdays(fields.weekday)}"
    return text + (f", in {months}" if months else "")


def _describe_months(field: CronField) -> str:
    if len(field.values) == 12:
        return ""
    if len(field.values) > 2 and _is_contiguous(field):
        return f"{MONTH_NAMES[field.values[0] - 1]} through {MONTH_NAMES[field.values[-1] - 1]}"
    return join_with_and([MONTH_NAMES[month - 1] for month in field.values])


def _describe_days(fields: CronFields) -> str:
    field, values = fields.day, fields.day.values
    shortest = min(_MONTH_DAYS[month - 1] for month in fields.month.values)
    special = [
        "the last weekday" if term.nth == LAST_WEEKDAY else "the last day"
        for term in dict.fromkeys(field.terms)
        if term.nth
    ]
    if len(values) > 2 and _is_contiguous(field):
        return join_with_and(
            [f"the {ordinal(values[0])} through the {ordinal(values[-1])}", *special]
        )
    if len(values) > _MAX_LISTED_DAYS and len(field.terms) == 1:
        first = field.terms[0]
        return (
            f"every {ordinal(first.step)} day from the {ordinal(values[0])} to the "
            f"{ordinal(values[-1])}"
        )
    days = (f"the {ordinal(day)}{' (if any)' if day > shortest else ''}" for day in values)
    return join_with_and([*days, *special])


def _describe_weekdays(field: CronField, *, last: str = "and") -> str:
    """Describe the weekdays, such as ``Monday through Friday``."""
    values = sorted({value % 7 or 7 for value in field.values})  # Sunday ends the week
    special = [
        f"the {_NTH[term.nth]} {DAY_NAMES[term.start % 7]}{' (if any)' if term.nth == 5 else ''} "
        "of the month"
        for term in dict.fromkeys(field.terms)
        if term.nth
    ]
    names = [DAY_NAMES[value % 7] for value in values]
    if len(values) > 2 and values[-1] - values[0] == len(values) - 1:
        names = [f"{names[0]} through {names[-1]}"]
    return join_with_and([*names, *special], last)


def join_with_and(words: Sequence[str], last: str = "and") -> str:
    """Join words as ``a, b and c``."""
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} {last} {words[-1]}"


def ordinal(number: int) -> str:
    """Format a day of the month as ``1st``."""
    suffix = "th" if number in {11, 12, 13} else {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"
