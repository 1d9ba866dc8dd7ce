"""Response schemas and rendering for keys, sessions, namespaces and the audit log."""

from collections.abc import Sequence
from typing import Annotated, Any, Literal, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import Caller
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.keys import ApiKey, KeyStatus
from tocsin.domain.access.permissions import Action
from tocsin.domain.access.roles import Roles
from tocsin.domain.instant import Millis, format_instant, format_optional

RoleOut = Literal["viewer", "operator", "editor", "admin"]


class KeyOut(TypedDict):
    """A key, without its secret."""

    id: str
    name: str
    prefix: Annotated[str, Field(description="Identifies the key: `tcs_<prefix>_…`.")]
    role: RoleOut
    namespace: Annotated[str, Field(description="`*`: all.")]
    tags: Annotated[list[str] | None, Field(description="null: no tag restriction.")]
    actions: Annotated[list[str] | None, Field(description="null: all actions of the role.")]
    rate_limit: Annotated[str | None, Field(description="null: the server's limit.")]
    status: Literal["active", "expired", "revoked"]
    created_at: Instant
    created_by: str
    expires_at: Instant | None
    last_used_at: Annotated[Instant | None, Field(description="Up to a minute behind.")]
    revoked_at: Instant | None
    old_secret_until: Annotated[
        Instant | None, Field(description="When the previous secret expires.")
    ]


class KeyCreatedOut(KeyOut):
    """A key with its secret, which is shown only once."""

    key: str


KeyPage = page_schema("KeyPage", KeyOut, "A page of keys.")


class MembershipRoleOut(TypedDict):
    """One of a person's roles. They may do what any single one of them allows."""

    role: RoleOut
    namespace: Annotated[str, Field(description="`*`: all.")]
    tags: Annotated[list[str] | None, Field(description="null: no tag restriction.")]
    actions: Annotated[list[str] | None, Field(description="Only these of the role's; null: all.")]


class SessionKeyOut(TypedDict):
    """The API key with which a session was opened."""

    id: str
    name: str
    prefix: str


class SessionUserOut(TypedDict):
    """A user who signed in with a password, or through the OpenID Connect provider."""

    subject: str
    name: str
    roles: Annotated[dict[str, RoleOut], Field(description="By namespace; `*`: all others.")]
    memberships: Annotated[list[MembershipRoleOut], Field(description="`roles` with their limits.")]
    sign_in: Literal["password", "sso"]
    must_enrol: NotRequired[
        Annotated[bool, Field(description="Present while a required second factor is missing.")]
    ]


class SessionOut(TypedDict):
    """The caller's identity and permissions."""

    auth: Annotated[
        Literal["on", "off"],
        Field(description="`off`: authentication is disabled."),
    ]
    role: RoleOut
    namespace: Annotated[str, Field(description="The key's namespace; `*`: all.")]
    namespaces: Annotated[list[str], Field(description="Accessible namespaces.")]
    tags: list[str] | None
    actions: list[str]
    key: Annotated[
        SessionKeyOut | None, Field(description="null for a user, or if `auth` is `off`.")
    ]
    user: NotRequired[Annotated[SessionUserOut, Field(description="Absent for a key.")]]
    csrf_token: Annotated[
        str | None,
        Field(
            description="Send as `Tocsin-CSRF` with each write in a session; null without a "
            "session."
        ),
    ]
    expires_at: Annotated[Instant | None, Field(description="The end of the session.")]


class NamespaceOut(TypedDict):
    """The name of a namespace, an isolated group of jobs, monitors and keys."""

    name: str


NamespacePage = page_schema("NamespacePage", NamespaceOut, "All namespaces that a key can access.")


class PartyOut(TypedDict):
    """The actor of an audit log entry, or the resource that the action affected."""

    type: str
    id: str | None
    name: str


class AuditEntryOut(TypedDict):
    """An audit log entry."""

    id: str
    at: Instant
    actor: PartyOut
    action: Annotated[str, Field(examples=["job.create"])]
    subject: PartyOut
    namespace: Annotated[str, Field(description="`*`: all namespaces.")]
    address: str | None
    before: Annotated[Any, Field(description="Previous values; secrets are masked.")]
    after: Any


AuditPage = page_schema("AuditPage", AuditEntryOut, "A page of the audit log, newest first.")


def key_json(key: ApiKey, now: Millis) -> KeyOut:
    """Render a key without its secret."""
    grant = key.grant
    rotating = key.old_until is not None and key.old_until > now
    active = key.status(now) is KeyStatus.ACTIVE
    return {
        "id": key.id,
        "name": key.name,
        "prefix": key.prefix,
        "role": grant.role.value,
        "namespace": grant.namespace,
        "tags": None if grant.tags is None else sorted(grant.tags),
        "actions": None if grant.actions is None else _action_names(grant.actions),
        "rate_limit": key.rate_limit,
        "status": key.status(now).value,
        "created_at": format_instant(key.created_at),
        "created_by": key.created_by,
        "expires_at": format_optional(key.expires_at),
        "last_used_at": format_optional(key.last_used_at),
        "revoked_at": format_optional(key.revoked_at),
        "old_secret_until": format_optional(key.old_until) if rotating and active else None,
    }


def memberships_json(roles: Roles) -> list[MembershipRoleOut]:
    """Render roles with their limits."""
    return [
        {
            "role": grant.role.value,
            "namespace": grant.namespace,
            "tags": None if grant.tags is None else sorted(grant.tags),
            "actions": None if grant.actions is None else _action_names(grant.actions),
        }
        for grant in roles.grants
    ]


def session_json(caller: Caller, auth: str, namespaces: Sequence[str]) -> SessionOut:
    """Render the caller's identity and permissions."""
    grant, key = caller.grant, caller.key
    rendered: SessionOut = {
        "auth": "off" if auth == "off" else "on",
        "role": grant.role.value,
        "namespace": grant.namespace,
        "namespaces": list(namespaces),
        "tags": None if grant.tags is None else sorted(grant.tags),
        "actions": _action_names(grant.allowed_actions),
        "key": None if key is None else {"id": key.id, "name": key.name, "prefix": key.prefix},
        "csrf_token": caller.csrf,
        "expires_at": None if caller.session is None else format_instant(caller.session.expires_at),
    }
    if user := caller.user:
        rendered["user"] = {
            "subject": user.subject,
            "name": user.name,
            "roles": {namespace: role.value for namespace, role in user.roles.items()},
            "memberships": memberships_json(user.roles),
            "sign_in": "password" if user.is_account else "sso",
        }
        rendered["actions"] = _action_names(frozenset(user.roles.list_reaches(grant.namespace)))
        if user.must_enrol:
            rendered["user"]["must_enrol"] = True
            rendered["namespaces"], rendered["actions"] = [], []
    return rendered


def audit_json(entry: AuditEntry) -> AuditEntryOut:
    """Render an audit log entry."""
    actor, subject = entry.actor, entry.subject
    return {
        "id": entry.id,
        "at": format_instant(entry.at),
        "actor": {"type": actor.type, "id": actor.id, "name": actor.name},
        "action": entry.action,
        "subject": {"type": subject.type, "id": subject.id, "name": subject.name},
        "namespace": entry.namespace,
        "address": entry.address,
        "before": entry.before,
        "after": entry.after,
    }


def _action_names(actions: frozenset[Action]) -> list[str]:
    return [action.value for action in Action if action in actions]
