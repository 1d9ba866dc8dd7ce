"""The store contract for keys, sessions and the audit log."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.audit import AuditEntry
from tocsin.domain.instant import Millis
from tocsin.domain.key import ApiKey, Session


@dataclass(frozen=True, kw_only=True, slots=True)
class AuditQuery:
    """Which entries, newest first."""

    namespace: str | None = None
    """``None``: of all namespaces."""
    actor: str | None = None
    """The actor's id or name."""
    action: str | None = None
    """As ``job.create``, or ``job`` for whatever was done to jobs."""
    subject: str | None = None
    """The id or the name of what it was done to."""
    since: Millis | None = None
    """The earliest instant, inclusive."""
    until: Millis | None = None
    """The latest instant, exclusive."""
    limit: int = 100
    before: str | None = None
    """The cursor: only entries with a lower id."""


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyCount:
    """How many keys there are."""

    working: int
    ended: int
    """Revoked or expired."""


class AccessStore(Protocol):
    """Keys, sessions and the audit log.

    Each write takes its audit entries and stores them in the same transaction. If nothing changes,
    no entry is stored.
    """

    async def add_key(self, key: ApiKey, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Store a new key, and return whether it was stored.

        A key with origin ``first`` is stored only if no key was ever stored, even if several nodes
        try at once.
        """

    async def find_key(self, hashed: str) -> ApiKey | None:
        """The key whose present or previous secret has this hash, whatever its status."""

    async def get_key(self, key_id: str) -> ApiKey | None:
        """One key, whatever its status."""

    async def list_keys(self, namespace: str | None = None) -> Sequence[ApiKey]:
        """All keys, or those of one namespace, revoked and expired ones too, by creation."""

    async def count_keys(self, now: Millis) -> KeyCount:
        """How many keys work at an instant, and how many do not any more."""

    async def delete_ended_keys(self, now: Millis, *, keep: int) -> int:
        """Delete keys that have ended at an instant, but for the last created ``keep`` of them.

        How many went.
        """

    async def replace_key(
        self,
        key: ApiKey,
        *,
        if_hash: str,
        if_another: bool = False,
        audit: Sequence[AuditEntry] = (),
    ) -> bool:
        """Replace a key if it is not revoked and its secret is unchanged.

        ``if_another`` also requires another ``lasting`` key, even under concurrent replacements.
        Returns whether it was replaced. ``last_used_at`` is unchanged.
        """

    async def note_key_use(self, used: Mapping[str, Millis]) -> None:
        """Move ``last_used_at`` of keys forward, never back; unknown ids are passed over."""

    async def add_session(self, session: Session, *, audit: Sequence[AuditEntry] = ()) -> None:
        """Store a new session, and delete those that had expired when it was created."""

    async def find_session(self, hashed: str) -> Session | None:
        """The session whose token has this hash, whether or not it has expired."""

    async def delete_session(self, hashed: str, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Delete a session; whether there was one."""

    async def add_audit(self, audit: Sequence[AuditEntry]) -> None:
        """Store audit entries for actions that change no stored data."""

    async def list_audit(self, query: AuditQuery) -> Sequence[AuditEntry]:
        """The newest entries that match, ``limit`` at most."""

    async def list_pauses(
        self, namespace: str, *, until: Millis, limit: int
    ) -> Sequence[AuditEntry]:
        """The newest entries from before an instant about pauses (``job.pause``) and their end.

        ``limit`` of them at most, oldest first.
        """

    async def delete_audit(self, *, before: Millis, limit: int, entry: AuditEntry) -> int:
        """Delete the oldest entries from before an instant; how many, ``limit`` at most.

        Where there were any, ``entry`` is stored in the same transaction, with their ``count``
        among what it says was there ``before``. Nothing else ever deletes one.
        """

    async def namespaces(self) -> Sequence[str]:
        """The namespaces that have jobs (that are not deleted) or keys, by name."""
