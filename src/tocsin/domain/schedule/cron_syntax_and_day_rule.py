"""Parsing of cron expressions, with Debian's semantics; cronsim matches the days."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from difflib import get_close_matches
from functools import lru_cache

from cronsim import CronSim, CronSimError

from tocsin.domain.schedule.cron_field import (
    CronField,
    CronSyntaxError,
    format_term,
    parse_field,
    quote_for_error,
)

MAX_EXPRESSION = 256
"""The longest cron expression that is accepted, in characters."""

MACROS = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}

_FIVE = "minute hour day-of-month month day-of-week"
_ONE_DAY = timedelta(days=1)


class NeverFiresError(CronSyntaxError):
    """An expression that is well formed and matches no date at all."""

    code = "never_fires"


@dataclass(frozen=True, kw_only=True, slots=True)
class DayRule:
    """The dates that a cron expression matches: those in `months` (1-12) that pass `matches`.

    `every_day` means that `matches` is always true. `both` means that day-of-month and day-of-week
    must both match, which is the case if either starts with ``*``.
    """

    months: frozenset[int]
    matches: Callable[[date], bool]
    every_day: bool
    both: bool


@dataclass(frozen=True, kw_only=True, slots=True)
class CronFields:
    """The parsed fields of a cron expression.

    `fixed` is set if the minute and the hour do not start with ``*``. As in Debian cron, such times
    fire exactly once even if a clock change skips or repeats them. It is not set for six fields
    that cover all hours, because Quartz's users write ``0 0/5 0/1 * * *`` for "every five minutes".
    """

    second: CronField
    minute: CronField
    hour: CronField
    day: CronField
    month: CronField
    weekday: CronField
    day_rule: DayRule
    fixed: bool
    fires_skipped: bool = True
    """Whether a fixed time of day that a clock change skips fires at the moment of the change."""


def parse_cron(expression: str) -> CronFields:
    """Parse a cron expression of 5 fields, 6 with seconds first, or a macro such as ``@daily``.

    Raises `CronSyntaxError`, listing each error, if the expression is invalid. A valid expression
    may still never fire in a given time zone.
    """
    if len(expression) > MAX_EXPRESSION:
        raise CronSyntaxError(
            f"is {len(expression)} characters long; at most {MAX_EXPRESSION} are accepted"
        )
    if not expression.isascii():
        strange = next(char for char in expression if not char.isascii())
        raise CronSyntaxError(f"has the character {strange!a}, which is not plain ASCII")
    parts = _split_fields(expression)
    has_seconds = len(parts) == 6
    if not has_seconds:
        parts = ["0", *parts]
    fields: list[CronField] = []
    reasons: list[str] = []
    for number, part in enumerate(parts):
        try:
            fields.append(parse_field(number, part))
        except CronSyntaxError as error:
            reasons += error.reasons
    if reasons:
        raise CronSyntaxError(*reasons)
    second, minute, hour, day, month, weekday = fields
    fixed = not any(part.startswith("*") for part in parts[1:3])
    if has_seconds and len(hour.values) == 24:
        fixed = False
    day_rule = _day_rule(*parts[3:])
    if day_rule is None:
        raise NeverFiresError(
            "would never run: no date matches its day-of-month, month and day-of-week"
        )
    return CronFields(
        second=second,
        minute=minute,
        hour=hour,
        day=day,
        month=month,
        weekday=weekday,
        day_rule=day_rule,
        fixed=fixed,
    )


@lru_cache(maxsize=1024)
def _day_rule(day_text: str, month_text: str, weekday_text: str) -> DayRule | None:
    """Combine the three date fields; ``None`` if no date matches."""
    days, months, weekdays = (
        parse_field(number, text)
        for number, text in ((3, day_text), (4, month_text), (5, weekday_text))
    )
    written = " ".join(
        ",".join(map(format_term, field.terms)) for field in (days, months, weekdays)
    )
    both = days.starred or weekdays.starred
    try:
        sim = CronSim(f"0 0 {written}", datetime(2000, 1, 1, tzinfo=UTC))
    except CronSimError:
        return None  # its one check that spans fields: months too short for the days
    any_day = len(days.values) == 31
    any_weekday = {value % 7 for value in weekdays.values} == set(range(7))
    month_set = frozenset(months.values)
    if both and not any_day and not any_weekday and not _matches_any_date(month_set, sim.match_day):
        return None
    return DayRule(
        months=month_set,
        matches=sim.match_day,
        every_day=(any_day and any_weekday) if both else (any_day or any_weekday),
        both=both,
    )


def _matches_any_date(months: frozenset[int], matches: Callable[[date], bool]) -> bool:
    # These 28 years contain every possible calendar layout.
    day = date(2001, 1, 1)
    while day.year < 2029:
        if day.month in months and matches(day):
            return True
        day += _ONE_DAY
    return False


def _split_fields(expression: str) -> list[str]:
    parts = expression.upper().split()
    if len(parts) >= 1 and parts[0].startswith("@"):
        macro = " ".join(parts).lower()
        if macro in MACROS:
            return MACROS[macro].split()
        if macro == "@reboot":
            raise CronSyntaxError("@reboot is not accepted: it names an event, not a time")
        if parts[0] == "@EVERY":
            raise CronSyntaxError(
                '@every is not cron: give an interval instead, as {"every": "5m"}'
            )
        # A name that contains a macro, such as @biweekly, is not a typo.
        near = get_close_matches(macro[:20], MACROS, n=1, cutoff=0.82)
        hint = f"; did you mean {near[0]}?" if near and near[0][1:] not in macro else ""
        if macro in {"@biweekly", "@fortnightly"}:
            hint = '; for every other week, add {"repeat": {"weeks": 2, "from": DATE}} to @weekly'
        raise CronSyntaxError(
            f"{quote_for_error(macro)} is not a macro: {', '.join(MACROS)} are accepted{hint}"
        )
    if parts and re.match(r"(CRON_)?TZ=", parts[0]):
        raise CronSyntaxError("must not contain a time zone; set it in `timezone`")
    if len(parts) not in {5, 6}:
        raise CronSyntaxError(
            f"has {len(parts)} field{'' if len(parts) == 1 else 's'}: "
            f"expected 5 ({_FIVE}), or 6 with second first"
        )
    return parts
