"""The store contract for restores. ``domain.restores`` explains the terms."""

from collections.abc import Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.credentials import Credential
from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import AffectedJob, Restore, RestoreKind, UpcomingJob

MIGRATED_WITHOUT_BACKUP = "migrated_without_backup"
"""The metadata key of the last migration whose backup failed: its time, a space and the reason."""


class RestoreStore(Protocol):
    """Storage for the latest restore, and the review of the work that it affects."""

    async def get_restore(self) -> Restore | None:
        """Return the latest restore, if the database has had one."""

    async def has_backup_mark(self) -> bool:
        """Return whether the database is a marked backup on which no node has run."""

    async def begin_restore(
        self, kind: RestoreKind, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> None:
        """Record a restore and begin its first review. No node may be running.

        This ends sessions and unused links, forgets the backup's nodes and its mark, and raises
        the format, because an older node would ignore the hold. With ``BY_HAND``, nothing happens
        unless ``has_backup_mark``, and a backup that was made during a hold keeps its kind.
        """

    async def release_restore(self, *, now: Millis, audit: Sequence[AuditEntry] = ()) -> bool:
        """Begin the last review; return ``False`` unless the restore was waiting for that."""

    async def review_restore(self, *, now: Millis) -> bool:
        """Review the next jobs, and return whether more follow. Nodes may do this concurrently."""

    async def list_affected_jobs(
        self, restore: Restore, *, after: str, now: Millis
    ) -> tuple[Sequence[AffectedJob], str | None]:
        """Return some of the jobs that a release would affect, and the ``after`` of the next."""

    async def list_upcoming_jobs(
        self, restore: Restore, *, after: str, now: Millis
    ) -> tuple[Sequence[UpcomingJob], str | None]:
        """Like ``list_affected_jobs``, for the protected and one-off runs within ``LOOK_AHEAD``."""

    async def list_credentials(self, now: Millis) -> Sequence[Credential]:
        """List the valid credentials of all namespaces, except the kinds that a restore ends."""
