"""Row conversion for API keys and audit entries."""

from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from tocsin.domain.access.audit import Actor, AuditEntry, AuditSubject, JsonText
from tocsin.domain.access.keys import ApiKey, KeyOrigin
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.jobs.model import Json
from tocsin.store.sql.common.rows import dump_json, load_json, sanitize_text

_ACTIONS = {action.value: action for action in Action}


def key_row(key: ApiKey) -> dict[str, Any]:
    """Encode an ``api_keys`` row."""
    row, grant = asdict(key), key.grant
    del row["grant"]
    return row | {
        "name": sanitize_text(key.name),
        "role": grant.role.value,
        "namespace": grant.namespace,
        "tags": None if grant.tags is None else dump_json(sorted(grant.tags)),
        "actions": None if grant.actions is None else dump_json(sorted(grant.actions)),
        "origin": key.origin.value,
        "created_by": sanitize_text(key.created_by),
    }


def key_from_row(row: Mapping[str, Any]) -> ApiKey:
    """Decode an ``api_keys`` row."""
    values = dict(row)
    tags, actions = values.pop("tags"), values.pop("actions")
    grant = Grant(
        role=Role(values.pop("role")),
        namespace=values.pop("namespace"),
        tags=None if tags is None else frozenset(load_json(tags)),
        # Ignore actions added by newer versions.
        actions=None
        if actions is None
        else frozenset(_ACTIONS[action] for action in load_json(actions) if action in _ACTIONS),
    )
    return ApiKey(grant=grant, origin=KeyOrigin(values.pop("origin")), **values)


def audit_row(entry: AuditEntry) -> tuple[Any, ...]:
    """Encode an ``audit`` row in column order."""
    return (
        entry.id,
        entry.at,
        entry.namespace,
        entry.actor.type,
        entry.actor.id,
        sanitize_text(entry.actor.name),
        entry.action,
        entry.subject.type,
        entry.subject.id,
        sanitize_text(entry.subject.name),
        entry.address,
        _encode_json(entry.before),
        _encode_json(entry.after),
    )


def audit_from_row(row: Mapping[str, Any]) -> AuditEntry:
    """Decode an ``audit`` row."""
    return AuditEntry(
        id=row["id"],
        at=row["at"],
        namespace=row["namespace"],
        actor=Actor(type=row["actor_type"], id=row["actor_id"], name=row["actor_name"]),
        action=row["action"],
        subject=AuditSubject(
            type=row["subject_type"], id=row["subject_id"], name=row["subject_name"]
        ),
        address=row["address"],
        before=None if row["before"] is None else load_json(row["before"]),
        after=None if row["after"] is None else load_json(row["after"]),
    )


def _encode_json(value: Json) -> str | None:
    if value is None or isinstance(value, JsonText):
        return value
    return dump_json(value)
