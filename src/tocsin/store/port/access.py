"""The store contract for keys, sessions and the audit log."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.keys import ApiKey, Session
from tocsin.domain.instant import Millis
from tocsin.store.port.page import Page


class WrongNamespace(Exception):
    """A write would change rows outside the namespace of its audit entries or its report.

    Nothing was changed. Only a fault in a service can cause this, so callers get an internal error.
    """


@dataclass(frozen=True, kw_only=True, slots=True)
class AuditQuery:
    """Filters for the audit log, which is listed newest first."""

    namespace: str | None = None
    """``None`` matches all namespaces."""
    actor: str | None = None
    """The actor's id or name."""
    action: str | None = None
    """An action such as ``job.create``, or a prefix such as ``job``."""
    subject: str | None = None
    """The id or name of the affected resource."""
    since: Millis | None = None
    """The earliest instant, inclusive."""
    until: Millis | None = None
    """The latest instant, exclusive."""
    limit: int = 100
    before: str | None = None
    """The cursor: only entries with a lower id."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ActionQuery:
    """Selects the audit entries of some actions, other than ``job.create``, on some subjects."""

    namespace: str
    subject_type: str
    subjects: Collection[str] | None
    """The ids of jobs, monitors or incidents; the names of pools or silences; for executions, the
    names of their jobs. ``None`` matches all."""
    actions: Sequence[str]
    since: Millis = 0
    until: Millis | None = None
    """The latest instant, inclusive."""
    limit: int


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyCount:
    """Counts of valid and invalid API keys."""

    valid: int
    invalid: int
    """Revoked or expired."""


class AuditStore(Protocol):
    """Store methods that write and read the audit log."""

    async def add_audit(self, audit: Sequence[AuditEntry]) -> None:
        """Store audit entries for actions that change no stored data."""

    async def list_audit(self, query: AuditQuery) -> Page[AuditEntry]:
        """Return matching audit entries, newest first, from a bounded number of rows.

        A page may be short or empty. Its cursor is ``(id,)``, the next query's ``before``.
        """

    async def list_actions(self, query: ActionQuery) -> Sequence[AuditEntry]:
        """Return the newest matching audit entries first, reading none about other subjects."""

    async def list_pauses(
        self, namespace: str, *, until: Millis, limit: int
    ) -> Sequence[AuditEntry]:
        """Return the last ``limit`` audit entries of job pauses and resumes, oldest first."""


class KeyReader(Protocol):
    """The list of API keys."""

    async def list_keys(self, namespace: str | None = None) -> Sequence[ApiKey]:
        """List keys in creation order, including revoked and expired keys."""


class AccessStore(AuditStore, KeyReader, Protocol):
    """Storage for API keys, login sessions and the audit log.

    Each write method stores its ``audit`` entries in the same transaction, unless nothing changes.
    """

    async def add_key(self, key: ApiKey, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Store a new API key, and return whether it was stored.

        The bootstrap key (origin ``first``) is stored only if no other key exists, even if several
        nodes try at once.
        """

    async def find_key(self, hashed: str) -> ApiKey | None:
        """Return the key, valid or not, whose current or previous secret has this hash."""

    async def get_key(self, key_id: str) -> ApiKey | None:
        """Return an API key by id, even if it is revoked or expired."""

    async def count_keys(self, now: Millis) -> KeyCount:
        """Count the keys that are valid and invalid at ``now``."""

    async def delete_invalid_keys(self, now: Millis, *, keep: int) -> int:
        """Delete revoked and expired keys except the newest ``keep``; return the count."""

    async def replace_key(
        self,
        key: ApiKey,
        *,
        if_hash: str,
        if_other_admin: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        """Replace an API key if it is not revoked and its hash is still ``if_hash``.

        With ``if_other_admin``, another unrestricted, non-expiring key must exist, even under
        concurrent replacements. Returns whether the key was replaced. ``last_used_at`` is
        unchanged. A new hash deletes the password links that the key has issued.
        """

    async def record_key_use(self, used: Mapping[str, Millis]) -> None:
        """Store when API keys were last used, ignoring unknown keys and outdated times."""

    async def add_session(self, session: Session, *, audit: Sequence[AuditEntry] = ()) -> None:
        """Store a new login session, and delete all expired sessions."""

    async def find_session(self, hashed: str) -> Session | None:
        """Return the session with this token hash, even if it has expired."""

    async def list_user_sessions(self, now: Millis) -> Sequence[Session]:
        """List the sessions of people that have not expired, oldest first."""

    async def delete_session(self, hashed: str, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Delete a session; return whether it existed."""

    async def delete_audit(self, *, before: Millis, limit: int, entry: AuditEntry) -> int:
        """Delete up to ``limit`` audit entries older than ``before``; return the count.

        The oldest go first. A non-empty deletion is itself audited: ``entry`` is stored in the same
        transaction, with the count added. No other method deletes audit entries.
        """

    async def namespaces(self) -> Sequence[str]:
        """Return the sorted namespaces that have keys, non-deleted jobs, monitors or documents."""
