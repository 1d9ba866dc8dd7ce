"""Translation of other schedulers' cron dialects.

A dialect is detected by its special characters and its number of fields, so an expression may have
several readings. Quartz and AWS count weekdays from Sunday = 1, all others from 0.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import groupby
from typing import NamedTuple
from zlib import crc32

from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.schedule.cron_field import CronSyntaxError, parse_field
from tocsin.domain.schedule.cron_syntax_and_day_rule import NeverFiresError, parse_cron
from tocsin.domain.schedule.zones import zone_offsets


@dataclass(frozen=True, kw_only=True, slots=True)
class CronTranslation:
    """An expression translated from another scheduler's dialect.

    `schedule` is input for `parse_schedule`, or None if untranslatable. `reason` explains an
    inexact translation.
    """

    dialect: str
    schedule: Mapping[str, str] | None
    reason: str | None = None


class _DialectLayout(NamedTuple):
    dialect: str
    fields: str
    """The order of the fields, by initial: second, minute, hour, Day, Month, Weekday, Year."""
    sunday: int
    mark: str = ""
    """A pattern that identifies the dialect."""


# Tocsin also accepts six fields, so require evidence of the AWS order.
_AWS = _DialectLayout("AWS", "mhDMWY", sunday=1, mark=r"\?|[A-Z]{3}|\d{4}$")
_AWS_WITHOUT_YEAR = _DialectLayout("AWS", "mhDMW", sunday=1, mark=r"\?")
_WRAPPED = (
    _AWS._replace(mark=""),
    _AWS_WITHOUT_YEAR._replace(mark=""),
    _DialectLayout("crontab", "mhDMW", sunday=0),
)
_BARE = (
    _DialectLayout("Quartz", "smhDMW", sunday=1, mark=r"\?"),
    _DialectLayout("Quartz", "smhDMWY", sunday=1),
    _AWS,
    _DialectLayout("Spring", "smhDMW", sunday=0, mark=r"\?|\dW|L-\d"),
    _DialectLayout("Kubernetes", "mhDMW", sunday=0, mark=r"\?"),
    _AWS_WITHOUT_YEAR,
    _DialectLayout("Jenkins", "mhDMW", sunday=0, mark=r"\bH\b"),
    _DialectLayout("Go's cronexpr", "smhDMWY", sunday=0, mark=r"^[^?]*$"),
)
_MACROS = {
    "@EVERY_SECOND": ("FreeBSD", "* * * * * *"),
    "@EVERY_MINUTE": ("FreeBSD", "* * * * *"),
    "@MINUTELY": ("Dkron", "* * * * *"),
    "@QUARTERLY": ("systemd", "0 0 1 */3 *"),
    "@SEMIANNUALLY": ("systemd", "0 0 1 1,7 *"),
}

_DAYS = ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT")
_NUMBERS = {"s": 0, "m": 1, "h": 2, "D": 3, "M": 4}
_RANGES = {"s": (0, 59), "m": (0, 59), "h": (0, 23), "D": (1, 31), "M": (1, 12), "Y": (1970, 2199)}
_ITEM = re.compile(r"(?:(\*)|(\w+)(?:-(\w+))?)(?:/(\d{1,4}))?", re.ASCII)
_HASH = re.compile(r"H(?:\((\d{1,2})-(\d{1,2})\))?(?:/(\d{1,2}))?", re.ASCII)
_RATE = re.compile(r"RATE\(\s*([1-9]\d{0,6})\s+(MINUTE|HOUR|DAY)S?\s*\)", re.ASCII)
_AT = re.compile(r"AT\(\s*(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\s*\)", re.ASCII)
_CRON = re.compile(r"CRON\((.*)\)", re.ASCII)
_PYTHON_RANGE = re.compile(r"RANGE\((\d{1,2}), (\d{1,2})(?:, (\d{1,2}))?\)", re.ASCII)
_PYTHON_LIST = re.compile(r"[\[({]([^][(){}]*)[])}]")
_FULL_NAME = re.compile(
    rf"\b({'|'.join(_DAYS)}|JAN|FEB|MAR|APR|JUN|JUL|AUG|SEP|OCT|NOV|DEC)(?!L\b)[A-Z]{{1,6}}\b"
)


class _DialectMismatch(ValueError):
    """Raised when a cron expression is not valid in the scheduler's syntax that is being tried."""


def translate_dialects(expression: str, *, timezone: str) -> tuple[CronTranslation, ...]:
    """Translate an expression from each dialect that fits, most common first.

    Years and instants are read in `timezone`. Equal translations are merged.
    """
    text = " ".join(expression.upper().split())
    found: dict[str, CronTranslation] = {}
    for translation in _all_translations(text, timezone):
        key = f"{translation.schedule} {translation.reason}"
        same = found.get(key)
        if same is None:
            found[key] = translation
        elif translation.dialect not in same.dialect:
            found[key] = replace(same, dialect=f"{same.dialect} or {translation.dialect}")
    return tuple(found.values())


def read_library_cron(expression: str) -> str:
    """Return the cron expression that Celery or Ruby's fugit means by one of theirs.

    They have lists in brackets, full names, ``last``, and ranges that wrap around. Whatever else
    is wrong with the expression stays as it is.
    """
    text = _PYTHON_RANGE.sub(_format_range, expression.upper())
    text = _PYTHON_LIST.sub(lambda items: re.sub(r"[\s'\"]", "", items[1]).rstrip(","), text)
    parts = _FULL_NAME.sub(r"\1", re.sub(r"\bLAST\b", "L", text)).split()
    try:
        parse_cron(" ".join(parts))
    except CronSyntaxError:
        with suppress(_DialectMismatch):
            if len(parts) in {5, 6}:
                layout = _DialectLayout("crontab", "smhDMW"[-len(parts) :], sunday=0)
                translated = _translate_expression(layout, parts, "UTC")
                if translated.schedule and not translated.reason:
                    return translated.schedule.get("cron", expression)
        return expression
    return expression if text == expression.upper() == " ".join(parts) else " ".join(parts)


def _format_range(match: re.Match[str]) -> str:
    return f"{match[1]}-{int(match[2]) - 1}" + (f"/{match[3]}" if match[3] else "")


def _all_translations(text: str, timezone: str) -> Iterator[CronTranslation]:
    if text in _MACROS:
        dialect, cron = _MACROS[text]
        yield CronTranslation(dialect=dialect, schedule={"cron": cron})
    elif text.startswith("@EVERY "):
        try:
            interval = format_duration(parse_duration(text.partition(" ")[2].lower()))
        except ValueError:
            return
        yield CronTranslation(dialect="Go's cron", schedule={"every": interval})
    elif rate := _RATE.fullmatch(text):
        yield CronTranslation(dialect="AWS", schedule={"every": f"{rate[1]}{rate[2][0].lower()}"})
    elif at := _AT.fullmatch(text):
        try:
            yield CronTranslation(dialect="AWS", schedule={"at": _with_utc_offset(at[1], timezone)})
        except ValueError:
            return
    else:
        wrapped = _CRON.fullmatch(text)
        parts = (wrapped[1] if wrapped else text).split()
        for layout in _WRAPPED if wrapped else _BARE:
            if len(layout.fields) == len(parts) and re.search(layout.mark, text):
                try:
                    yield _translate_expression(layout, parts, timezone)
                except _DialectMismatch:
                    continue


def _translate_expression(
    layout: _DialectLayout, parts: list[str], timezone: str
) -> CronTranslation:
    """Translate a cron expression from one dialect; raise `_DialectMismatch` if it does not fit."""
    texts = dict(zip(layout.fields, parts, strict=True))
    reasons: list[str] = []
    schedule = _years_to_bounds(texts.pop("Y", "*"), timezone, reasons)
    fields = {
        letter: ",".join(_translate_field(layout, letter, text, reasons))
        for letter, text in texts.items()
    }
    if fields["D"] != "*" and fields["W"] != "*":
        raise _DialectMismatch  # Only Spring accepts both day fields, and requires both.
    if fields.get("s") == "0":
        del fields["s"]  # With five fields, a time skipped by a clock change still fires.
    cron = " ".join(fields.values())
    try:
        parse_cron(cron)
    except NeverFiresError as error:
        return CronTranslation(dialect=layout.dialect, schedule=None, reason=str(error))
    except CronSyntaxError:
        raise _DialectMismatch from None
    days = _calendar_days(texts["D"])
    kind = {"oncalendar": _format_calendar(fields, days)} if days else {"cron": cron}
    reason = "; ".join(dict.fromkeys(reasons)) or None
    return CronTranslation(dialect=layout.dialect, schedule=kind | schedule, reason=reason)


def _calendar_days(text: str) -> list[tuple[str, str]]:
    """Return the weekdays and days of ``OnCalendar`` lines that equal ``15W``, ``L-3`` or ``L-3W``.

    There are none for days that some months lack, because schedulers treat those differently.
    """
    if (near := re.fullmatch(r"(\d{1,2})W", text, re.ASCII)) and 1 <= (day := int(near[1])) <= 28:
        # The nearest weekday is in the same month: after Saturday the 1st, it is Monday the 3rd.
        before = ("Fri ", f"-{day - 1}") if day > 1 else ("Mon ", "-3")
        return [("Mon..Fri ", f"-{day}"), before, ("Mon ", f"-{day + 1}")]
    early = re.fullmatch(r"L-(\d{1,2})(W?)", text, re.ASCII)
    if early is None or not 1 <= (days := int(early[1])) <= (26 if early[2] else 27):
        return []
    if early[2]:
        return [("Mon..Fri ", f"~{days + 1}"), ("Fri ", f"~{days + 2}"), ("Mon ", f"~{days}")]
    return [("", f"~{days + 1}")]


def _format_calendar(fields: Mapping[str, str], days: list[tuple[str, str]]) -> str:
    def format_values(letter: str) -> str:
        text = fields.get(letter, "0")
        values = () if text == "*" else parse_field(_NUMBERS[letter], text).values
        return ",".join(f"{value:02}" for value in values) or "*"

    time = ":".join(map(format_values, "hms" if "s" in fields else "hm"))
    months = format_values("M")
    dates = [f"{weekdays}*-{months}{day}" for weekdays, day in days]
    if ("Mon..Fri ", "-28") in days and (months == "*" or "02" in months):
        dates.append(
            "Fri *-02~3"
        )  # A February that ends on Sunday the 28th has no Monday after it.
    return "\n".join(f"{date} {time}" for date in dates)


def _translate_field(
    layout: _DialectLayout, letter: str, text: str, reasons: list[str]
) -> Iterator[str]:
    if letter in "DW" and text == "?":
        yield "*"
        return
    if letter == "W":
        yield from _translate_weekdays(layout, text, reasons)
        return
    if letter == "D" and _calendar_days(text):
        yield "1"  # Any day lets the other fields be checked.
        return
    for item in text.split(","):
        if layout.dialect == "Jenkins" and (hashed := _HASH.fullmatch(item)):
            yield _resolve_jenkins_hash(hashed, letter, reasons)
        elif letter == "D" and (near := re.fullmatch(r"(\d{1,2})W", item)):
            problem = "is ambiguous in a shorter month" if text == item else "cannot be in a list"
            reasons.append(f"the weekday nearest to day {near[1]} {problem}")
            yield near[1]
        elif letter == "D" and (early := re.fullmatch(r"L-(\d{1,2})W?", item)):
            reasons.append(f"{early[1]} days before the last day of the month has no equivalent")
            yield str(max(1, min(28, 31 - int(early[1]))))
        elif item == f"{_RANGES[letter][0]}/1":
            yield "*"
        elif letter in "smh" and item.startswith("0/"):
            yield f"*{item[1:]}"  # Follows the local clock, as */5 does.
        elif re.fullmatch(r"\w+-\w+", item) and not _is_valid(letter, item):
            (low, high), (first, last) = _RANGES[letter], item.split("-")
            yield f"{first}-{high},{low}-{last}"  # The range wraps around.
        else:
            yield item


def _is_valid(letter: str, item: str) -> bool:
    try:
        parse_field(_NUMBERS[letter], item)
    except CronSyntaxError:
        return False
    return True


def _translate_weekdays(layout: _DialectLayout, text: str, reasons: list[str]) -> Iterator[str]:
    """Translate a weekday field to day names, because dialects number the days differently."""
    chosen: set[int] = set()
    for item in text.split(","):
        if layout.dialect == "Jenkins" and (hashed := _HASH.fullmatch(item)):
            yield _resolve_jenkins_hash(hashed, "W", reasons)
        elif item == "L" and layout.sunday == 1:
            chosen.add(6)  # the last day of the week
        elif special := re.fullmatch(r"(\w+?)(L|#[1-5])", item, re.ASCII):
            yield _DAYS[_parse_weekday(layout, special[1]) % 7] + special[2]
        elif match := _ITEM.fullmatch(item):
            star, first, last, step = match.groups()
            low = 0 if star else _parse_weekday(layout, first)
            high = _parse_weekday(layout, last) if last else 6 if star or step else low
            high += 7 if high < low else 0
            chosen.update(day % 7 for day in range(low, high + 1, max(1, int(step or 1))))
        else:
            raise _DialectMismatch
    if len(chosen) == 7:
        yield "*"
        return
    for start, end in _contiguous_ranges(sorted(chosen - {0})):
        yield from _DAYS[start : end + 1] if end - start < 2 else [f"{_DAYS[start]}-{_DAYS[end]}"]
    if 0 in chosen:
        yield "SUN"  # No range of names can end with it.


def _parse_weekday(layout: _DialectLayout, text: str) -> int:
    """Return the weekday number; 0 and 7 are Sunday."""
    if text in _DAYS:
        return _DAYS.index(text)
    if not re.fullmatch(r"[0-7]", text) or int(text) < layout.sunday:
        raise _DialectMismatch
    return int(text) - layout.sunday


def _resolve_jenkins_hash(match: re.Match[str], letter: str, reasons: list[str]) -> str:
    """Replace Jenkins' ``H`` with a number derived from a hash of the field's text."""
    reasons.append("H is a number that Jenkins derives from the name of the job")
    low, high = (0, 6) if letter == "W" else (1, 28) if letter == "D" else _RANGES[letter]
    if match[1]:
        low, high = int(match[1]), int(match[2])
    step = int(match[3] or 0)
    if high < low or (match[3] and not step):
        raise _DialectMismatch
    choices = min(step or high + 1, high - low + 1)
    start = low + crc32(f"{letter}{match.string}".encode()) % choices
    return f"{start}-{high}/{step}" if step else str(start)


def _years_to_bounds(text: str, timezone: str, reasons: list[str]) -> dict[str, str]:
    """Convert a cron year field to the schedule's ``starts_at`` and ``ends_at``."""
    if text == "*":
        return {}
    low, high = _RANGES["Y"]
    chosen: set[int] = set()
    for item in text.split(","):
        match = _ITEM.fullmatch(item)
        if match is None or not all(part is None or part.isdigit() for part in match.groups()[1:]):
            raise _DialectMismatch
        star, first, last, step = match.groups()
        start = low if star else int(first)
        stop = int(last) if last else high if star or step else start
        if not low <= start <= stop <= high:
            raise _DialectMismatch
        chosen.update(range(start, stop + 1, max(1, int(step or 1))))
    (start, stop), *others = _contiguous_ranges(sorted(chosen))
    if others:
        reasons.append("each range of years needs its own job, and this is the first")
    return {
        "starts_at": _with_utc_offset(f"{start}-01-01T00:00:00", timezone),
        "ends_at": _with_utc_offset(f"{stop}-12-31T23:59:59", timezone),
    }


def _contiguous_ranges(values: list[int]) -> Iterator[tuple[int, int]]:
    """Yield the first and last value of each run of consecutive integers."""
    for _, group in groupby(enumerate(values), key=lambda pair: pair[1] - pair[0]):
        run = [value for _, value in group]
        yield run[0], run[-1]


def _with_utc_offset(text: str, timezone: str) -> str:
    return datetime.fromisoformat(text).replace(tzinfo=zone_offsets(timezone).zone).isoformat()
