"""Validation of monitor definitions."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from msgspec.structs import fields as struct_fields
from msgspec.structs import replace

from tocsin.domain.duration import MAX_DURATION, Duration
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, HOUR, SECOND, Millis
from tocsin.domain.monitors.codec import monitor_spec_from_json, monitor_spec_to_json
from tocsin.domain.monitors.model import SHORTEST_OUTAGE, Monitor, MonitorSpec
from tocsin.domain.schedule import Schedule, parse_schedule
from tocsin.domain.schedule.when_closed_and_repeat import DAY_FIELDS
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.ids import looks_like_uuid
from tocsin.services.common.links import read_links
from tocsin.services.common.nesting import require_depth
from tocsin.services.common.number_rules import read_number_rules
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.jobs.definitions import merge_objects, read_metadata, read_tags
from tocsin.services.jobs.schemas import MAX_METADATA_DEPTH
from tocsin.services.monitors.schemas import READ_ONLY, MonitorIn

MAX_PERIOD: Millis = 366 * DAY
"""The upper bound of most durations."""

_DURATION_BOUNDS: Mapping[str, tuple[Millis, Millis]] = {
    field.name: (0, MAX_PERIOD)
    for field in struct_fields(MonitorSpec)
    if field.type == Duration | None
} | {
    "longest_run": (SECOND, MAX_DURATION),  # A service runs until its machine stops.
    "shortest_run": (1, MAX_PERIOD),
    "stale_after": (10 * SECOND, MAX_PERIOD),
    "clock_change_grace": (0, DAY),
    "outage_after": (SHORTEST_OUTAGE, MAX_PERIOD),
    "reopen_within": (0, DAY),
    "reopen_quiet": (0, DAY),
    "retention": (HOUR, 10 * MAX_PERIOD),
}
"""The lowest and highest value of each duration. Only those with other bounds need a row."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorDefinition:
    """A validated monitor definition."""

    name: str
    spec: MonitorSpec
    ping_id: str | None
    slug: str | None


def read_monitor(
    data: object, *, now: Millis, previous: Schedule | None = None, own_id: str | None = None
) -> MonitorDefinition:
    """Validate a monitor definition and apply defaults; raises ``InvalidInput`` if invalid.

    For an edit, ``previous`` is the old schedule, and the name may be the monitor's ``own_id``.
    """
    monitor: MonitorIn = validate_input(MonitorIn, data, READ_ONLY)
    problems: list[FieldProblem] = []
    name = monitor["name"]
    if looks_like_uuid(name) and name != own_id:
        message = "must not be a UUID; UUIDs are reserved for IDs"
        add_problem(problems, "name", message, "pattern")
    schedule: Schedule | None = None
    raw = monitor.get("schedule")
    if raw is not None:
        try:
            schedule = parse_schedule(raw, now=now, previous=previous)
        except InvalidInput as error:
            problems.extend(error.with_prefix("schedule").problems)
    durations = {
        field: read_optional_duration(monitor, field, low, high, problems)
        for field, (low, high) in _DURATION_BOUNDS.items()
    }
    shortest, longest = durations["shortest_run"], durations["longest_run"]
    if shortest and longest and shortest >= longest:
        message = "must be shorter than longest_run, or no run could succeed"
        add_problem(problems, "shortest_run", message, "out_of_range")
    links = read_links(monitor.get("links"), problems)
    tags = read_tags(monitor.get("tags"), problems)
    metadata = read_metadata(monitor.get("metadata"), problems)
    numbers = read_number_rules(monitor, problems)
    if problems:
        raise InvalidInput(problems)
    channels, ping_id = monitor.get("channels"), monitor.get("ping_id")
    parsed: dict[str, Any] = {
        **durations,
        **numbers,
        "schedule": schedule,
        "links": links,
        "channels": None if channels is None else tuple(dict.fromkeys(channels)),
        "tags": tags,
        "metadata": metadata,
    }
    # The schema has fully validated the other fields, and a request writes them as they are
    # stored. The codec therefore reads them, so that a new field needs no line here.
    plain = {
        field: value
        for field, value in monitor.items()
        if field not in parsed and value is not None
    }
    return MonitorDefinition(
        name=name,
        ping_id=None if ping_id is None else str(UUID(ping_id)),
        slug=monitor.get("slug"),
        spec=replace(monitor_spec_from_json(plain), **parsed),
    )


def apply_patch(before: Mapping[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    """Apply a JSON merge patch (RFC 7396) to a monitor definition.

    The schedule and lists are replaced as a whole instead of being merged.
    """
    merged = dict(before)
    for name, value in patch.items():
        if name == "metadata" and isinstance(value, dict) and isinstance(before.get(name), dict):
            require_depth(value, MAX_METADATA_DEPTH, name)
            merged[name] = merge_objects(before[name], value)
        elif value is None:
            merged.pop(name, None)
        else:
            merged[name] = value
    return merged


def day_fields(schedule: Schedule | None) -> dict[str, Any]:
    """Return a schedule's calendar and ``repeat``, for programs that cannot express them."""
    return {} if schedule is None or schedule.days is None else schedule.days.to_json()


def find_differing_fields(monitor: Monitor, fields: Mapping[str, Any], now: Millis) -> list[str]:
    """Return the names of the definition's ``fields`` that are invalid or not the monitor's."""
    before = {"name": monitor.name, **monitor_spec_to_json(monitor.spec)}

    def differs(patch: Mapping[str, Any]) -> bool:
        data, schedule = apply_patch(before, patch), monitor.spec.schedule
        if isinstance(sent := patch.get("schedule"), dict) and sent.keys().isdisjoint(DAY_FIELDS):
            data["schedule"] = sent | day_fields(schedule)
        try:
            after = read_monitor(data, now=now, previous=schedule, own_id=monitor.id)
        except InvalidInput:
            return True
        spec = after.spec.with_limits_of(monitor.spec)
        return (
            (after.name, _normalize_utc(spec)) != (monitor.name, _normalize_utc(monitor.spec))
            or after.slug not in {None, monitor.slug}
            or after.ping_id not in {None, monitor.ping_id}
        )

    return sorted(
        name for name, value in fields.items() if value is not None and differs({name: value})
    )


def _normalize_utc(spec: MonitorSpec) -> MonitorSpec:
    """Replace ``Etc/UTC``, the time zone of most servers, by ``UTC``, the default of monitors."""
    if spec.schedule is None or spec.schedule.timezone != "Etc/UTC":
        return spec
    return replace(spec, schedule=replace(spec.schedule, timezone="UTC"))
