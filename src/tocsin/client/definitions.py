"""Conversion of keyword arguments to API definitions."""

import base64
from collections.abc import Iterable, Iterator, Mapping, MappingView
from datetime import date, datetime, timedelta, timezone, tzinfo
from typing import Any, Literal, TypeAlias, TypedDict, cast

Duration: TypeAlias = str | float | timedelta
"""``"1h30m"``, a number of seconds, or a ``timedelta``."""

Instant: TypeAlias = str | datetime
"""RFC 3339, or a timezone-aware ``datetime``."""


def plain(value: Any) -> Any:
    """Convert a value to JSON types; raises ``ValueError`` for a naive ``datetime``."""
    match value:
        case datetime(tzinfo=None):
            raise ValueError("a datetime needs a time zone: datetime.now(UTC), say")
        case date():
            return value.isoformat()
        case timedelta():
            return round(value.total_seconds(), 3)
        case tzinfo():
            return str(value)
        case Mapping():
            return {name: plain(part) for name, part in value.items()}
        case set() | frozenset():
            return sorted(map(plain, value))
        case list() | tuple() | Iterator() | MappingView():
            return [plain(part) for part in cast("Iterable[Any]", value)]
    return value


def literal(value: Any) -> Any:
    """Escape a string, or the strings of a JSON value, so that the target receives them as typed.

    Otherwise ``{{ secret.NAME }}`` in a customer's text would be replaced with that secret. Join
    strings before you escape them, because two that each have one brace can form ``{{``.
    """
    match value := plain(value):
        case str():
            return value.replace("{{", "{{{{")
        case dict():
            return {key: literal(part) for key, part in value.items()}  # Keys are no templates.
        case list():
            return [literal(part) for part in value]
    return value


def given(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a mapping without its ``None`` values."""
    return {name: value for name, value in values.items() if value is not None}


def sanitize_text(text: str) -> str:
    """Escape NUL and invalid Unicode, which the server rejects."""
    return text.replace("\0", r"\0").encode(errors="backslashreplace").decode()


class ScheduleFields(TypedDict, total=False):
    """A schedule: one of ``cron``, ``oncalendar``, ``every`` and ``at``."""

    cron: str
    oncalendar: str
    every: Duration
    at: Instant
    timezone: str | tzinfo
    calendar: str | None
    when_closed: Literal["skip", "next", "previous"]
    business_day: int | None
    """Of each month; -1 is the last."""
    repeat: Mapping[str, int | str | date] | None
    """Such as ``{"weeks": 2, "from": date(2027, 1, 1)}``."""
    anchor: Instant
    starts_at: Instant
    ends_at: Instant


class JobFields(ScheduleFields, total=False):
    """A job definition; omitted fields use their defaults."""

    on_demand: bool
    """No schedule: the job runs only when it is triggered."""
    params: Mapping[str, Mapping[str, Any]] | None
    """By name; each may have a ``default``, ``pattern``, ``description``, ``path``, ``inherit``."""
    jitter: Duration
    url: str
    method: str
    headers: Mapping[str, str]
    body: Any
    """Sent as JSON; ``bytes`` as they are."""
    body_text: str
    redirects: int
    auth: Mapping[str, str]
    signing: Mapping[str, str]
    credential: str
    deferred: Mapping[str, Any] | None
    """``deadline``, ``heartbeat_timeout`` and ``on_silence``; a 202 then means "running"."""
    success_keywords: Iterable[str]
    failure_keywords: Iterable[str]
    log: str
    function: str
    """``PROGRAM/NAME`` of a function that is declared with ``scheduled``."""
    arguments: Mapping[str, Any]
    """The function's keyword arguments, as JSON values. They have no placeholders."""
    sqs: str
    message_group: str
    amqp: str
    exchange: str
    routing_key: str
    timeout: Duration
    target: Mapping[str, Any]
    """Other fields of the target, or all of them."""
    retry: Mapping[str, Any]
    misfire: Mapping[str, Any]
    overlap: Literal["allow", "skip", "queue", "replace"]
    pool: str | None
    after: Iterable[str | Mapping[str, str]] | None
    """Parents: names of jobs, ``{"monitor": NAME}`` or ``{"monitor": NAME, "on": "missed"}``."""
    wait: Duration | None
    on_failure: str | None
    """The name of the job that each failed run triggers."""
    delivery: Literal["at_least_once", "at_most_once"]
    success: Iterable[str | int]
    tags: Iterable[str]
    description: str
    owner: str | None
    links: Iterable[Mapping[str, str]]
    """Each has a ``title`` and a ``url``."""
    notify_output: Iterable[str]
    """Channels that get the output of each run that has any."""
    expect: Iterable[str]
    """Bounds for numbers in the output, such as ``"rows>=1"``. Breaking one fails the run."""
    usual: Iterable[str]
    """Numbers in the output, or ``"duration"``, that warn if they leave their normal range."""
    outputs: Iterable[str]
    """The values that each success must give, which other jobs take with ``inherit``."""
    retention: Duration | None
    success_retention: Duration | None
    track: Literal["every", "latest"] | None
    preset: Literal["latest", "every", "never-twice"] | None
    """Shorthand for ``track``, ``delivery`` and ``overlap``, unless you give them."""
    metadata: Mapping[str, Any]


class JobArguments(JobFields, total=False):
    """A job's fields, and a shorthand that the client turns into a field."""

    delay: timedelta | float
    """Sets ``at`` to this long from now; a number is in seconds."""


class MonitorFields(ScheduleFields, total=False):
    """A monitor definition; omitted fields use their defaults."""

    title: str
    description: str
    grace: Duration
    longest_run: Duration
    early: Duration
    clock_change_grace: Duration
    outage_after: Duration
    outage_wait: Duration
    reopen_within: Duration
    reopen_quiet: Duration
    stale_after: Duration
    max_reports: int
    retention: Duration
    failures: int
    misses: int
    resume_on_report: bool
    post_only: bool
    accept_unproven: bool
    accept_status_1: bool
    any_host: bool
    shortest_run: Duration
    success_codes: Iterable[int]
    start_keywords: Iterable[str]
    success_keywords: Iterable[str]
    failure_keywords: Iterable[str]
    unmatched: Literal["succeed", "fail", "ignore"]
    ignore_keywords: bool
    expect: Iterable[str]
    """Bounds for numbers in the output, such as ``"rows>=1"``. Breaking one fails the run."""
    usual: Iterable[str]
    """Numbers in the output, or ``"duration"``, that warn if they leave their normal range."""
    ping_id: str
    slug: str
    owner: str
    mention: str
    links: Iterable[Mapping[str, str]]
    channels: Iterable[str]
    parent: str
    tags: Iterable[str]
    metadata: Mapping[str, Any]


class CalendarFields(TypedDict, total=False):
    """A calendar definition."""

    description: str
    country: str
    region: str
    market: str
    weekend: Iterable[str]
    closed: Iterable[date | str]
    """Dates, or ranges such as ``"2027-12-24..2027-12-31 Winter break"``."""
    open: Iterable[date | str]
    until: date | str
    import_text: str
    """The content of an iCalendar file, whose dates are added to ``closed``."""
    import_only: Iterable[str]
    import_except: Iterable[str]
    """Texts that select the file's entries by their name, type or category."""


_DAYS = ("calendar", "when_closed", "business_day", "repeat")
_KINDS = ("cron", "oncalendar", "every", "at")
_SCHEDULE = (*_KINDS, "on_demand", *_DAYS, "timezone", "anchor", "starts_at", "ends_at", "jitter")
_TARGET = (
    *("url", "method", "headers", "body", "body_text", "body_base64"),
    *("sqs", "message_group", "amqp", "exchange", "routing_key"),
    *("timeout", "redirects", "auth", "signing", "credential", "deferred", "log", "function"),
    *("arguments", "success_keywords", "failure_keywords"),
)


def job_of(fields: JobFields) -> dict[str, Any]:
    """Build a full or partial job definition for the API."""
    definition = _nest_schedule(_resolve_delay(fields))
    if isinstance(definition.get("body"), bytes):
        definition["body_base64"] = base64.b64encode(definition.pop("body")).decode()
    return _nest_fields(definition, "target", _TARGET)


def monitor_of(fields: MonitorFields) -> dict[str, Any]:
    """Build a monitor definition for the API."""
    return _nest_schedule(fields)


def changed_schedule(before: Mapping[str, Any] | None, part: Mapping[str, Any]) -> dict[str, Any]:
    """Apply a partial update to a monitor's schedule, keeping fields such as the time zone."""
    replaced = {*_KINDS, "anchor"} if part.keys() & _KINDS else set()
    if part.keys() & {"every", "at"}:
        replaced.update(_DAYS)
    if part.get("when_closed") or part.get("business_day") or part.get("calendar", "") is None:
        replaced.update(("when_closed", "business_day"))
    return {name: value for name, value in (before or {}).items() if name not in replaced} | dict(
        part
    )


def _resolve_delay(fields: Mapping[str, Any]) -> dict[str, Any]:
    resolved = dict(fields)
    if (delay := resolved.pop("delay", None)) is None:
        return resolved
    if others := [kind for kind in _KINDS if fields.get(kind) is not None]:
        raise TypeError(f"give either delay or {others[0]}")
    if isinstance(delay, int | float):
        delay = timedelta(seconds=delay)
    if not isinstance(delay, timedelta):
        raise TypeError(f"delay is {delay!r}; give a timedelta or a number of seconds")
    return resolved | {"at": datetime.now(timezone.utc) + delay}


def _nest_schedule(fields: Mapping[str, Any]) -> dict[str, Any]:
    kinds = [kind for kind in _KINDS if fields.get(kind) is not None]
    if len(kinds) > 1:
        raise TypeError(f"give one of cron, oncalendar, every and at, not {' and '.join(kinds)}")
    return _nest_fields(plain(fields), "schedule", _SCHEDULE)


def _nest_fields(definition: dict[str, Any], section: str, names: Iterable[str]) -> dict[str, Any]:
    part = {name: definition.pop(name) for name in names if name in definition}
    return definition | {section: definition.get(section, {}) | part} if part else definition
