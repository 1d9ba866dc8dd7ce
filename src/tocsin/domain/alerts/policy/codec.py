"""JSON encoding of alert rules and silences. Decoding does not validate."""

from collections.abc import Mapping
from typing import Any

from tocsin.domain.alerts.incident import AlertType, Severity, SubjectKind
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.duration import format_duration, parse_duration
from tocsin.domain.instant import Millis, format_optional, parse_instant
from tocsin.domain.schedule import schedule_from_json


def rule_to_json(rule: Rule) -> dict[str, Any]:
    """Encode an alert rule as JSON, without its name."""
    # Omitted if unset, so that a rule that an earlier version stored is equal to its new encoding.
    shares = {"skipped_percent": rule.skipped_percent, "failed_percent": rule.failed_percent}
    return {
        "when": scope_to_json(rule.scope),
        "on": [str(trouble) for trouble in rule.alert_types],
        "failures": rule.failures,
        "late": _encode_duration(rule.late),
        "longest_run": _encode_duration(rule.longest),
        **{name: percent for name, percent in shares.items() if percent is not None},
        "severity": None if rule.severity is None else str(rule.severity),
        "channels": None if rule.channels is None else list(rule.channels),
        "recovered": rule.recovered,
        "remind": _encode_duration(rule.remind),
        "escalate": None
        if rule.escalate_after is None
        else {"after": format_duration(rule.escalate_after), "channels": list(rule.escalate_to)},
        "pause_after": rule.pause_after,
        "position": rule.position,
    }


def rule_from_json(name: str, data: Mapping[str, Any]) -> Rule:
    """Decode an alert rule from the output of ``rule_to_json``."""
    channels, escalate, severity = data["channels"], data["escalate"], data["severity"]
    return Rule(
        name=name,
        scope=scope_from_json(data["when"]),
        alert_types=tuple(map(AlertType, data["on"])),
        failures=data["failures"],
        late=_decode_duration(data["late"]),
        longest=_decode_duration(data["longest_run"]),
        skipped_percent=data.get("skipped_percent"),
        failed_percent=data.get("failed_percent"),
        severity=None if severity is None else Severity(severity),
        channels=None if channels is None else tuple(channels),
        recovered=data["recovered"],
        remind=_decode_duration(data["remind"]),
        escalate_after=None if escalate is None else parse_duration(escalate["after"]),
        escalate_to=() if escalate is None else tuple(escalate["channels"]),
        pause_after=data["pause_after"],
        position=data["position"],
    )


def silence_to_json(silence: Silence) -> dict[str, Any]:
    """Encode a silence as JSON for storage, without its name."""
    data = silence_definition(silence)
    if silence.recurring is not None:
        data["recurring"] = silence.recurring.to_stored_json()
    return data | ({"quick": True} if silence.is_quick_silence else {})


def silence_definition(silence: Silence) -> dict[str, Any]:
    """Encode the fields of a silence that a request can set as JSON."""
    recurring = silence.recurring
    return {
        "when": scope_to_json(silence.scope),
        "starts_at": format_optional(silence.starts_at),
        "ends_at": format_optional(silence.ends_at),
        "recurring": None if recurring is None else recurring.to_json(),
        "duration": format_duration(silence.duration) if silence.duration else None,
        "passes": None if silence.passes is None else str(silence.passes),
        "reason": silence.reason,
    }


def silence_from_json(name: str, data: Mapping[str, Any]) -> Silence:
    """Decode a silence from the output of ``silence_to_json``."""
    recurring, passes = data["recurring"], data["passes"]
    return Silence(
        name=name,
        scope=scope_from_json(data["when"]),
        starts_at=None if data["starts_at"] is None else parse_instant(data["starts_at"]),
        ends_at=None if data["ends_at"] is None else parse_instant(data["ends_at"]),
        recurring=None if recurring is None else schedule_from_json(recurring),
        duration=_decode_duration(data["duration"]) or 0,
        passes=None if passes is None else Severity(passes),
        reason=data["reason"],
        is_quick_silence="quick" in data,
    )


def scope_to_json(scope: SubjectSelector) -> dict[str, Any]:
    """Encode as JSON the filter that selects jobs and monitors for a rule or silence."""
    return {
        "kinds": [str(kind) for kind in scope.kinds],
        "names": list(scope.names),
        "tags": list(scope.tags),
    }


def scope_from_json(data: Mapping[str, Any]) -> SubjectSelector:
    """Decode a filter from the output of ``scope_to_json``."""
    return SubjectSelector(
        kinds=tuple(map(SubjectKind, data["kinds"])),
        names=tuple(data["names"]),
        tags=tuple(data["tags"]),
    )


def _encode_duration(value: Millis | None) -> str | None:
    return None if value is None else format_duration(value)


def _decode_duration(value: str | None) -> Millis | None:
    return None if value is None else parse_duration(value)
