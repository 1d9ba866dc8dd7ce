"""Parsing of schedules from user input and from stored JSON."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from difflib import get_close_matches
from functools import lru_cache, partial
from typing import Any

from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, SECOND, Millis, format_instant, parse_instant
from tocsin.domain.schedule.cron_field import CronSyntaxError
from tocsin.domain.schedule.cron_hints import cron_hint
from tocsin.domain.schedule.cron_syntax_and_day_rule import NeverFiresError, parse_cron
from tocsin.domain.schedule.day_parsing import drop_replaced_day_fields, read_day_filter
from tocsin.domain.schedule.jitter_and_bounds import Schedule
from tocsin.domain.schedule.kinds import (
    KIND_NAMES,
    At,
    Cron,
    Every,
    OnCalendar,
    OnDemand,
    ScheduleKind,
)
from tocsin.domain.schedule.oncalendar import normalize_calendar
from tocsin.domain.schedule.open_days import ALWAYS_OPEN
from tocsin.domain.schedule.when_closed_and_repeat import (
    DAY_FIELDS,
    DayFilter,
    day_filter_from_json,
)
from tocsin.domain.schedule.zone_hints import check_zone

MIN_INTERVAL: Millis = SECOND
MAX_INTERVAL: Millis = 3_653 * DAY  # ten years
MAX_JITTER: Millis = DAY

_FIELDS = (*KIND_NAMES, "timezone", "anchor", "starts_at", "ends_at", "jitter", *DAY_FIELDS)
# Responses include the description, so clients may send it back.
_KNOWN = frozenset({*_FIELDS, "description"})
_CRON_FIELDS = frozenset({"cron", "timezone", "starts_at", "ends_at", "jitter"})
_ANY_TIME: Millis = 1_767_225_600_000  # 2026-01-01T00:00:00Z
_MAX_UNKNOWN = 20


def parse_schedule(
    data: Mapping[str, object],
    *,
    now: Millis,
    at_grace: Millis = 60_000,
    previous: Schedule | None = None,
) -> Schedule:
    """Parse and validate a user-supplied schedule, such as ``{"cron": "0 2 * * *"}``.

    Missing and null fields get defaults; an interval counts from `now`. An ``at`` more than
    `at_grace` in the past is rejected. When editing, pass the old schedule as `previous` to keep
    its anchor and to accept its unchanged ``at``. A calendar is not looked up: see
    `Schedule.lacks_calendar_days`.

    Raises `InvalidInput` with all problems; an empty field name refers to the whole schedule.
    """
    if not isinstance(data, Mapping):
        raise InvalidInput.of("", 'must be an object such as {"every": "15m"}')
    reader = _FieldReader(data)
    timezone = reader.read("timezone", _read_timezone, default="UTC")
    starts_at = reader.read("starts_at", _read_instant)
    ends_at = reader.read("ends_at", _read_instant)
    jitter = reader.read("jitter", partial(_read_duration, 0, MAX_JITTER), default=0)
    if starts_at is not None and ends_at is not None and ends_at < starts_at:
        reader.reject("ends_at", f"is before starts_at, {format_instant(starts_at)}")
    kind, own_zone = _read_kind(
        reader, timezone=timezone or "UTC", now=now, at_grace=at_grace, previous=previous
    )
    days = read_day_filter(reader, kind)
    if reader.problems or kind is None or timezone is None or jitter is None:
        raise InvalidInput(reader.problems)
    schedule = Schedule(
        kind=kind,
        timezone=own_zone or timezone,
        starts_at=starts_at,
        ends_at=ends_at,
        jitter=jitter,
        days=_kept_days(previous, kind, own_zone or timezone, days),
    )
    if schedule != previous:
        _require_fire_time(schedule, now=now)
    return schedule


def _kept_days(
    previous: Schedule | None, kind: ScheduleKind, timezone: str, days: DayFilter | None
) -> DayFilter | None:
    """Keep the calendar's days and pinned runs through an edit that leaves the runs in place."""
    if previous is None or (old := previous.days) is None:
        return days
    before = previous.kind, previous.timezone, replace(old, open_days=ALWAYS_OPEN, pins=())
    return old if before == (kind, timezone, days) else days


def parse_schedule_cached(
    data: Mapping[str, object], *, now: Millis, at_grace: Millis, previous: Schedule | None
) -> Schedule:
    """Parse a job's schedule: like `parse_schedule`, but ``on_demand`` is accepted.

    Unbounded cron schedules, which many jobs share, are cached.
    """
    if OnDemand.name in data:
        return _parse_on_demand(data)
    cron, zone, jitter = data.get("cron"), data.get("timezone"), data.get("jitter")
    if isinstance(cron, str) and data.keys() <= _CRON_FIELDS:
        unbounded = data.get("starts_at") is None and data.get("ends_at") is None
        if unbounded and isinstance(zone, str | None) and isinstance(jitter, str | None):
            return _cron_schedule(cron, zone, jitter)
    return parse_schedule(data, now=now, at_grace=at_grace, previous=previous)


def _parse_on_demand(data: Mapping[str, object]) -> Schedule:
    reader = _FieldReader({name: data[name] for name in data if name != OnDemand.name})
    if data[OnDemand.name] is not True:
        reader.reject(OnDemand.name, "must be true; to run on a schedule, leave it out", "type")
    timezone = reader.read("timezone", _read_timezone, default="UTC")
    # Responses contain a jitter of zero, so clients may send it back.
    jitter = reader.read("jitter", partial(_read_duration, 0, MAX_JITTER))
    for name in _FIELDS:
        if name in reader.data and name != "timezone" and (name != "jitter" or jitter):
            reader.reject(name, "does not apply to a job without a schedule", "conflict")
    if reader.problems or timezone is None:
        raise InvalidInput(reader.problems)
    return Schedule(kind=OnDemand(), timezone=timezone)


@lru_cache(maxsize=4_096)
def _cron_schedule(cron: str, zone: str | None, jitter: str | None) -> Schedule:
    return parse_schedule({"cron": cron, "timezone": zone, "jitter": jitter}, now=_ANY_TIME)


def drop_replaced_kind(merged: dict[str, Any], patch: Mapping[str, Any]) -> None:
    """If a merge patch sets a schedule kind, remove the fields that no longer apply."""
    present = {name for name, value in patch.items() if value is not None}
    if OnDemand.name in present:
        replaced = merged.keys() - {"timezone"}
    elif present.intersection(KIND_NAMES):
        replaced = {*KIND_NAMES, OnDemand.name, *(() if Every.name in present else ["anchor"])}
    else:
        replaced = set()
    for name in replaced - present:
        merged.pop(name, None)
    drop_replaced_day_fields(merged, patch)


def schedule_from_json(data: Mapping[str, Any]) -> Schedule:
    """Decode a stored schedule from the output of `Schedule.to_json`, without validation."""
    if "cron" in data:
        kind = ("cron", data["cron"], None)
    elif "oncalendar" in data:
        kind = ("oncalendar", data["oncalendar"], None)
    elif "every" in data:
        kind = ("every", data["every"], data["anchor"])
    elif OnDemand.name in data:
        return Schedule(kind=OnDemand(), timezone=data["timezone"])
    else:
        kind = ("at", data["at"], None)
    schedule = _build_schedule(
        *kind, data["timezone"], data["starts_at"], data["ends_at"], data["jitter"]
    )
    if "calendar" in data or "repeat" in data or "pins" in data:
        return replace(schedule, days=day_filter_from_json(data))
    return schedule


@lru_cache(maxsize=4_096)  # A node reads each job that it has not created, and many are alike.
def _build_schedule(*fields: Any) -> Schedule:
    name, text, anchor, timezone, starts_at, ends_at, jitter = fields
    kind: ScheduleKind
    if name == "cron":
        kind = Cron(expression=text)
    elif name == "oncalendar":
        kind = OnCalendar(expression=text)
    elif name == "every":
        kind = Every(interval=parse_duration(text), anchor=parse_instant(anchor))
    else:
        kind = At(instant=parse_instant(text))
    return Schedule(
        kind=kind,
        timezone=timezone,
        starts_at=None if starts_at is None else parse_instant(starts_at),
        ends_at=None if ends_at is None else parse_instant(ends_at),
        jitter=parse_duration(jitter),
    )


class _FieldReader:
    """Parses the fields of a schedule and collects their validation errors."""

    def __init__(self, data: Mapping[str, object]) -> None:
        self.problems: list[FieldProblem] = []
        self._reject_unknown(data)
        self.data = {name: value for name, value in data.items() if value is not None}

    def reject(self, field: str, message: str, code: str = "invalid") -> None:
        self.problems.append(FieldProblem(field=field, message=message, code=code))

    def read[T](
        self, field: str, convert: Callable[[object], T], default: T | None = None
    ) -> T | None:
        if field not in self.data:
            return default
        try:
            return convert(self.data[field])
        except CronSyntaxError as error:
            for reason in error.reasons:
                self.reject(field, reason, error.code)
        except _FieldError as error:
            self.reject(field, str(error), error.code)
        except ValueError as error:
            self.reject(field, str(error))
        return None

    def _reject_unknown(self, data: Mapping[str, object]) -> None:
        unknown = [str(name) for name in data if name not in _KNOWN]
        for name in unknown[:_MAX_UNKNOWN]:
            near = get_close_matches(name[:64].lower(), _FIELDS, n=1)
            hint = f"did you mean {near[0]}?" if near else f"valid fields are {', '.join(_FIELDS)}"
            self.reject(name[:64], f"is an unknown field; {hint}", "unknown_field")


class _FieldError(Exception):
    def __init__(self, message: str, code: str) -> None:
        super().__init__(message)
        self.code = code


def _read_kind(
    reader: _FieldReader, *, timezone: str, now: Millis, at_grace: Millis, previous: Schedule | None
) -> tuple[ScheduleKind | None, str | None]:
    """Parse the schedule kind; also return the time zone if a calendar expression names one."""
    before = None if previous is None else previous.kind
    present = [name for name in KIND_NAMES if name in reader.data]
    if len(present) != 1:
        found = f"; found {' and '.join(present)}" if present else ""
        reader.reject("", f"needs exactly one of cron, oncalendar, every and at{found}", "one_of")
    if "anchor" in reader.data and present and "every" not in present:
        reader.reject("anchor", "applies only to every", "conflict")

    # Parse every kind given, to report all problems at once.
    expression = reader.read("cron", partial(_read_expression, timezone=timezone, now=now))
    calendar = reader.read("oncalendar", _read_calendar)
    interval = reader.read("every", partial(_read_duration, MIN_INTERVAL, MAX_INTERVAL))
    default_anchor = before.anchor if isinstance(before, Every) else now
    anchor = reader.read("anchor", _read_instant, default=default_anchor)
    instant = reader.read("at", _read_instant)
    unchanged = isinstance(before, At) and before.instant == instant
    if instant is not None and instant < now - at_grace and not unchanged:
        reader.reject(
            "at",
            f"{format_instant(instant)} is in the past; "
            f"the current time is {format_instant(now // 1_000 * 1_000)}",
            "in_the_past",
        )
    if expression is not None:
        return Cron(expression=expression), None
    if calendar is not None:
        return OnCalendar(expression=calendar[0]), calendar[1]
    if interval is not None and anchor is not None:
        return Every(interval=interval, anchor=anchor), None
    if instant is not None:
        return At(instant=instant), None
    return None, None


def _require_fire_time(schedule: Schedule, *, now: Millis) -> None:
    field, starts_at, after = schedule.kind_name, schedule.starts_at, -1
    if schedule.uses_timezone:
        after = now if starts_at is None else starts_at - 1
        if schedule.fire_times().next_after(after) is None:
            raise InvalidInput.of(
                field, "would never run: no such date and time within 50 years", "never_fires"
            )
        if starts_at is None:
            return  # A schedule that has already ended is valid.
    if schedule.next_after(after) is None:
        raise InvalidInput.of(field, "has no runs between starts_at and ends_at", "never_fires")


def _read_text(value: object, example: str) -> str:
    if not isinstance(value, str):
        raise ValueError(f"must be a string such as {example!r}")  # noqa: TRY004 - one error for callers
    return value


def _read_expression(value: object, *, timezone: str, now: Millis) -> str:
    expression = " ".join(_read_text(value, "0 2 * * *").split())
    try:
        parse_cron(expression)
    except NeverFiresError:
        raise
    except CronSyntaxError:
        if hint := cron_hint(expression, timezone=timezone, now=now):
            raise CronSyntaxError(hint) from None
        raise
    return expression


def _read_calendar(value: object) -> tuple[str, str | None]:
    return normalize_calendar(_read_text(value, "Mon..Fri 09:00"))


def _read_timezone(value: object) -> str:
    name = _read_text(value, "Europe/Berlin")
    try:
        check_zone(name)
    except ValueError as error:
        raise _FieldError(str(error), "unknown_timezone") from None
    return name


def _read_instant(value: object) -> Millis:
    return parse_instant(_read_text(value, "2026-12-24T18:00:00Z"))


def _read_duration(low: Millis, high: Millis, value: object) -> Millis:
    if not isinstance(value, str | int | float):
        raise ValueError("must be a duration such as 15m, or a number of seconds")  # noqa: TRY004
    duration = parse_duration(value)
    if not low <= duration <= high:
        raise _FieldError(
            f"{format_duration(duration)} is out of range; use {format_duration(low)} to "
            f"{format_duration(high)}",
            "out_of_range",
        )
    return duration
