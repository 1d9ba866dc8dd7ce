"""Parsing of a schedule's ``calendar``, ``when_closed``, ``business_day`` and ``repeat``."""

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import date
from typing import Any, Protocol

from tocsin.domain.schedule.cron_field import quote_for_error
from tocsin.domain.schedule.kinds import ZONED_KIND_NAMES, ScheduleKind
from tocsin.domain.schedule.open_days import date_to_day
from tocsin.domain.schedule.when_closed_and_repeat import DAY_FIELDS, DayFilter, Repeat, WhenClosed

MAX_BUSINESS_DAY = 31
MAX_REPEAT = {"days": 366, "weeks": 52}
YEARS = range(1970, 2200)
"""The years of the dates that users can give."""

_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,99}")
_REPEAT_EXAMPLE = '{"weeks": 2, "from": "2027-01-01"}'


class _Reader(Protocol):
    data: dict[str, object]

    def reject(self, field: str, message: str, code: str = "invalid") -> None: ...

    def read[T](self, field: str, convert: Callable[[object], T]) -> T | None: ...


def read_day_filter(reader: _Reader, kind: ScheduleKind | None) -> DayFilter | None:
    """Parse a schedule's filter, if it has one. Its calendar is not looked up."""
    given = [name for name in DAY_FIELDS if name in reader.data]
    if not given:
        return None
    repeat = reader.data.get("repeat")
    unknown = sorted(repeat.keys() - {*MAX_REPEAT, "from"}) if isinstance(repeat, dict) else []
    for name in unknown[:1]:
        message = "is an unknown field; valid fields are days, weeks, from"
        reader.reject(f"repeat.{name[:64]}", message, "unknown_field")
    calendar = reader.read("calendar", _read_name)
    when_closed = reader.read("when_closed", _read_when_closed)
    days = DayFilter(
        calendar=calendar,
        when_closed=when_closed or WhenClosed.SKIP,
        states_skip=when_closed is WhenClosed.SKIP and "business_day" not in given,
        business_day=reader.read("business_day", _read_business_day),
        repeat=None if unknown else reader.read("repeat", _read_repeat),
    )
    if kind is not None and not kind.uses_timezone:
        message = "applies only to cron and oncalendar; write the times as cron, such as 0 9 * * *"
        reader.reject(given[0], message, "conflict")
    elif "calendar" not in given and given[0] != "repeat":
        reader.reject(given[0], "needs a calendar, which says what days are open", "conflict")
    elif days.business_day is not None:
        if days.when_closed is not WhenClosed.SKIP or days.repeat is not None:
            message = "chooses one business day a month, so it excludes when_closed and repeat"
            reader.reject("business_day", message, "conflict")
        elif kind is not None and not all(
            fields.day_rule.every_day for fields in kind.cron_fields()
        ):
            message = (
                f"chooses the day, so {kind.name} may restrict only times and months, "
                "as the cron expression 0 18 * * * does"
            )
            reader.reject("business_day", message, "conflict")
    return days


def drop_replaced_day_fields(merged: dict[str, Any], patch: Mapping[str, Any]) -> None:
    """Remove the fields from ``merged`` that a merge patch leaves without a meaning."""
    present = {name for name, value in patch.items() if value is not None}
    replaced: set[str] = set()
    if merged.keys().isdisjoint(ZONED_KIND_NAMES):
        replaced.update(DAY_FIELDS)
    if "calendar" not in merged or not present.isdisjoint(("when_closed", "business_day")):
        replaced.update(("when_closed", "business_day"))
    for name in replaced - present:
        merged.pop(name, None)
    if isinstance(repeat := patch.get("repeat"), dict) and any(map(repeat.get, MAX_REPEAT)):
        for unit in MAX_REPEAT.keys() - repeat.keys():
            merged["repeat"].pop(unit, None)


def parse_date(value: object) -> int:
    """Parse a date such as ``2027-01-04`` to a day; raises ``ValueError`` if it is invalid."""
    if isinstance(value, str):
        with suppress(ValueError):
            if (found := date.fromisoformat(value.strip())).year in YEARS:
                return date_to_day(found)
    raise ValueError(
        f"{quote_for_error(str(value))} is not a date such as 2027-01-04, "
        f"in the years {YEARS[0]} to {YEARS[-1]}"
    )


def _read_name(value: object) -> str:
    if not isinstance(value, str) or not _NAME.fullmatch(value):
        raise ValueError("must be the name of a calendar, in a-z, 0-9, . _ -")
    return value


def _read_when_closed(value: object) -> WhenClosed:
    if value not in list(WhenClosed):
        raise ValueError(f"must be one of {', '.join(WhenClosed)}")
    return WhenClosed(str(value))


def _read_business_day(value: object) -> int:
    if type(value) is not int or not 1 <= abs(value) <= MAX_BUSINESS_DAY:
        raise ValueError(
            f"must be a whole number: 1 to {MAX_BUSINESS_DAY} from the start of the month, "
            f"or -1 to -{MAX_BUSINESS_DAY} from its end"
        )
    return value


def _read_repeat(value: object) -> Repeat:
    given = {k: v for k, v in value.items() if v is not None} if isinstance(value, dict) else {}
    units = given.keys() & MAX_REPEAT.keys()
    if len(units) != 1 or "from" not in given:
        raise ValueError(f"needs `from` and one of `days` and `weeks`, as in {_REPEAT_EXAMPLE}")
    (unit,) = units
    if type(count := given[unit]) is not int or not 1 <= count <= MAX_REPEAT[unit]:
        raise ValueError(f"`{unit}` must be a whole number from 1 to {MAX_REPEAT[unit]}")
    return Repeat(unit=unit, count=count, start=parse_date(given["from"]))
