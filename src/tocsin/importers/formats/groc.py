"""Parse App Engine's "groc" schedules, such as ``1st monday of sep,oct 17:00``."""

import re
from collections.abc import Iterable, Sequence

from tocsin.importers.errors import Untranslatable

_DAYS = ("sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday")
_MONTHS = (
    *("january", "february", "march", "april", "may", "june", "july"),
    *("august", "september", "october", "november", "december"),
)
_ORDINALS = {
    word: number
    for words in ("1st 2nd 3rd 4th 5th", "first second third fourth fifth")
    for number, word in enumerate(words.split(), 1)
}
_TIME = r"([01]?\d|2[0-3]):([0-5]\d)"
_INTERVAL = re.compile(
    rf"every (\d{{1,5}}) (hours?|minutes?|mins?)(?: (?:(synchronized)|from {_TIME} to {_TIME}))?"
)
_SPECIFIC = re.compile(rf"(\S+)(?: (?!of )(\S+))?(?: of (.+))? {_TIME}")
_MAX_EXPRESSIONS = 24
"""How many cron expressions one schedule may expand to."""

_DAY = 24 * 60


def convert_groc_schedule(text: str) -> tuple[list[dict[str, str]], str]:
    """Convert an App Engine schedule to one or more Tocsin schedules and a note for the user.

    The schedules have no time zone. Raises ``Untranslatable`` if the text is invalid or needs too
    many cron expressions.
    """
    line = re.sub(" ?, ?", ",", " ".join(text.lower().split()))
    if interval := _INTERVAL.fullmatch(line):
        return _convert_interval(interval)
    specific = _SPECIFIC.fullmatch(line)
    if specific is None:
        raise Untranslatable(
            f"{text!r} is neither 'every N hours|minutes' nor days with a time, such as "
            "'every monday 09:00'"
        )
    which, days, months, hour, minute = specific.groups()
    numbers = [_ORDINALS.get(word) for word in which.split(",")]
    if days is None:
        if months is None or not re.fullmatch(r"\d{1,2}(,\d{1,2})*", which):
            raise Untranslatable(f"{text!r} has no recognized days")
        cron = f"{which} {_convert_months(months)} *"
    elif which == "every":
        cron = f"* {_convert_months(months)} {_convert_weekdays(days)}"
    elif None in numbers:
        raise Untranslatable(f"{which!r} is neither 'every' nor ordinals such as '1st,third'")
    elif days == "day":
        cron = f"{_join_with_commas(filter(None, numbers))} {_convert_months(months)} *"
    else:
        chosen = [
            f"{day}#{number}" for day in _convert_weekdays(days).split(",") for number in numbers
        ]
        cron = f"* {_convert_months(months)} {','.join(chosen)}"
    return [{"cron": f"{int(minute)} {int(hour)} {cron}"}], ""


def _convert_interval(found: re.Match[str]) -> tuple[list[dict[str, str]], str]:
    count, unit, synchronized, *times = found.groups()
    every = int(count) * (60 if unit.startswith("h") else 1)
    if not every:
        raise Untranslatable("an interval of 0 is not valid")
    if not synchronized and times[0] is None:
        comment = "the interval now counts from start to start, not from the end of a call"
        return [{"every": f"{count}{unit[0]}"}], comment
    if synchronized:
        if every > _DAY or _DAY % every:
            raise Untranslatable("'synchronized' needs periods that divide 24 hours")
        start, end = 0, _DAY - 1
    else:
        start, end = (int(times[at]) * 60 + int(times[at + 1]) for at in (0, 2))
        end += _DAY if end < start else 0
    by_hour: dict[int, list[int]] = {}
    for minute in range(start, end + 1, every):
        by_hour.setdefault(minute // 60 % 24, []).append(minute % 60)
    by_minutes: dict[tuple[int, ...], list[int]] = {}
    for hour, minutes in by_hour.items():
        by_minutes.setdefault(tuple(sorted(set(minutes))), []).append(hour)
    if len(by_minutes) > _MAX_EXPRESSIONS:
        raise Untranslatable(f"it takes {len(by_minutes)} cron expressions")
    return [
        {"cron": f"{_format_cron_field(minutes, 60)} {_format_cron_field(sorted(hours), 24)} * * *"}
        for minutes, hours in by_minutes.items()
    ], ""


def _format_cron_field(values: Sequence[int], size: int) -> str:
    """Format values as a cron field, using a step or range where possible."""
    if len(values) == size:
        return "*"
    if len(values) > 1:
        step = values[1] - values[0]
        regular = list(values) == list(range(values[0], values[-1] + 1, step))
        if regular and values[0] == 0 and values[-1] + step == size:
            return f"*/{step}"
        if regular and step == 1:
            return f"{values[0]}-{values[-1]}"
    return _join_with_commas(values)


def _join_with_commas(values: Iterable[int | None]) -> str:
    return ",".join(map(str, values))


def _convert_weekdays(text: str) -> str:
    return "*" if text == "day" else _abbreviate_names(text, _DAYS, "a day of the week")


def _convert_months(text: str | None) -> str:
    if text is None or text == "month":
        return "*"
    if text == "quarter":
        return "JAN,APR,JUL,OCT"
    if within := re.fullmatch(r"(\S+) month of quarter", text):
        firsts = [_ORDINALS.get(word, 9) for word in within[1].split(",")]
        if max(firsts) > 3:
            raise Untranslatable(f"{within[1]!r} is not a month of a quarter")
        return _join_with_commas(
            sorted(first + 3 * quarter for first in firsts for quarter in range(4))
        )
    return _abbreviate_names(text, _MONTHS, "a month")


def _abbreviate_names(text: str, names: Sequence[str], what: str) -> str:
    """Convert a list of full or three-letter day or month names to cron's abbreviations."""
    words = text.split(",")
    for word in words:
        if not any(word in {name, name[:3]} for name in names):
            raise Untranslatable(f"{word!r} is not {what}")
    return ",".join(word[:3].upper() for word in words)
