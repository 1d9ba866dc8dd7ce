"""JSON encoding of job definitions and attempts. Decoding does not validate."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from operator import methodcaller
from typing import Any

from tocsin.domain.alerts.incident import Link
from tocsin.domain.calls.status_codes import StatusCodeSet
from tocsin.domain.dependencies.model import Parent, parent_from_json
from tocsin.domain.executions.model import (
    Attempt,
    ErrorKind,
    RedirectStep,
    ResponseExcerpt,
    Timings,
)
from tocsin.domain.instant import format_instant, parse_instant
from tocsin.domain.jobs.model import JobSpec, Json
from tocsin.domain.jobs.parameters import Parameter, parameters_from_json, parameters_to_json
from tocsin.domain.json_text import json_text
from tocsin.domain.schedule import Schedule, schedule_from_json
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.struct_codec import Codec, Codecs, struct_codec, with_decode_cache
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.registry import target_class

SPEC_CODECS: Codecs = {
    tuple[Link, ...]: Codec(
        lambda links: [{"title": link.title, "url": link.url} for link in links],
        lambda data: tuple(Link(title=link["title"], url=link["url"]) for link in data),
    ),
    Mapping[str, Parameter]: Codec(parameters_to_json, parameters_from_json),
    tuple[Parent, ...]: Codec(
        lambda parents: [parent.to_json() for parent in parents],
        lambda data: tuple(map(parent_from_json, data)),
    ),
    StatusCodeSet: with_decode_cache(Codec(lambda rule: list(rule.tokens), StatusCodeSet)),
    Schedule: Codec(Schedule.to_json, schedule_from_json),
    Target: Codec(methodcaller("to_json"), lambda data: target_class(data).from_json(data)),
}
"""The codecs of the types that the definitions of jobs and monitors hold."""

# Fields added after 0.1.0 are optional, so that existing jobs keep their stored text.
_encode_spec, _decode_spec = struct_codec(
    JobSpec,
    SPEC_CODECS,
    optional=(
        "pool",
        "owner",
        "links",
        "notify_output",
        "expect",
        "usual",
        "outputs",
        "after",
        "wait",
        "on_failure",
        "params",
        "retention",
        "success_retention",
        "track",
        "managed_by",
        "defaults",
    ),
)


INHERITED_SCHEDULE = "inherited_schedule"

STORED_ONLY = ("paused_in_file", "retired_at", "configured", "is_poll")
"""Fields that are stored with a definition, but that no request sets."""


def spec_to_json(spec: JobSpec) -> dict[str, Any]:
    """Encode a job definition. An inherited schedule is kept apart, so edits do not adopt it."""
    data = _encode_spec(spec)
    for name in STORED_ONLY:
        del data[name]
    if data.pop("inherits_schedule"):
        data[INHERITED_SCHEDULE] = data["schedule"]
        data["schedule"] = Schedule(kind=OnDemand(), timezone=spec.schedule.timezone).to_json()
    return data


def spec_from_json(data: Mapping[str, Any]) -> JobSpec:
    """Decode the output of ``spec_to_json``."""
    if INHERITED_SCHEDULE in data:
        data = {**data, "schedule": data[INHERITED_SCHEDULE], "inherits_schedule": True}
    return _decode_spec(data)


def spec_text(spec: JobSpec, encoded: Mapping[str, Any] | None = None) -> str:
    """Serialize a job definition to the stored text. ``encoded`` is its ``spec_to_json``."""
    own = {name: value for name in STORED_ONLY if (value := getattr(spec, name))}
    data = {**(encoded or spec_to_json(spec)), **own}
    if spec.schedule.days is not None:
        key = INHERITED_SCHEDULE if spec.inherits_schedule else "schedule"
        data[key] = spec.schedule.to_stored_json()
    return json_text(data)


def attempts_to_json(attempts: Sequence[Attempt]) -> list[Json]:
    """Encode attempts as JSON."""
    return list(map(_attempt_to_json, attempts))


_started_at = lru_cache(maxsize=64)(format_instant)
"""Formats start times with a cache, because many attempts start at the same instant."""


def _attempt_to_json(attempt: Attempt) -> Json:
    timings, response = attempt.timings, attempt.response
    encoded: dict[str, Any] = {
        "number": attempt.number,
        "started_at": _started_at(attempt.started_at),
        "duration_ms": attempt.duration_ms,
        "http_status": attempt.http_status,
        "error_kind": attempt.error_kind,
        "error": attempt.error,
        "node": attempt.node,
        "timings": None
        if timings is None
        else {
            "dns_ms": timings.dns_ms,
            "connect_ms": timings.connect_ms,
            "tls_ms": timings.tls_ms,
            "first_byte_ms": timings.first_byte_ms,
            "total_ms": timings.total_ms,
        },
        "response": None
        if response is None
        else {"excerpt": response.excerpt, "truncated": response.truncated},
    }
    # Omitted without a proxy: it takes space, and older nodes cannot read it.
    if timings is not None and timings.proxy_ms is not None:
        encoded["timings"]["proxy_ms"] = timings.proxy_ms
    if attempt.send_delay_ms:
        encoded["send_delay_ms"] = attempt.send_delay_ms
    if attempt.steps:
        encoded["steps"] = [
            {"method": step.method, "url": step.url, "status": step.status}
            for step in attempt.steps
        ]
    if attempt.details:
        encoded["details"] = attempt.details
    if not attempt.started:
        encoded["started"] = False
    if not attempt.sent:
        encoded["sent"] = False
    if attempt.is_early:
        encoded["early"] = True
    if attempt.is_router_timeout:
        encoded["router_timeout"] = True
    if attempt.work_hash:
        encoded["work_hash"] = attempt.work_hash
    if attempt.holds_pool_until:
        encoded["holds_pool_until"] = attempt.holds_pool_until
    return encoded


def attempts_from_json(data: Sequence[Mapping[str, Any]]) -> tuple[Attempt, ...]:
    """Decode attempts from the output of ``attempts_to_json``."""
    return tuple(
        Attempt(
            number=item["number"],
            started_at=parse_instant(item["started_at"]),
            duration_ms=item["duration_ms"],
            send_delay_ms=item.get("send_delay_ms", 0),
            http_status=item["http_status"],
            error_kind=None if item["error_kind"] is None else ErrorKind.decode(item["error_kind"]),
            error=item["error"],
            node=item["node"],
            timings=None if item["timings"] is None else Timings(**item["timings"]),
            response=None if item["response"] is None else ResponseExcerpt(**item["response"]),
            details=item.get("details"),
            started=item.get("started", True),
            sent=item.get("sent", True),
            is_early=item.get("early", False),
            work_hash=item.get("work_hash", ""),
            is_router_timeout=item.get("router_timeout", False),
            holds_pool_until=item.get("holds_pool_until"),
            steps=tuple(
                RedirectStep(method=step["method"], url=step["url"], status=step["status"])
                for step in item.get("steps", ())
            ),
        )
        for item in data
    )
