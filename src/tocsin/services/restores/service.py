"""Holding a restored database, and releasing it."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.errors import Conflict
from tocsin.domain.restores.model import ReleasePreview, Restore, RestoreKind
from tocsin.services.common.scope import AuditedService
from tocsin.store.port import AuditStore, RestoreStore
from tocsin.store.port.operations import OperationKind, OperationStore

_CHANGE_RUNS = {OperationKind.JOB_BATCH, OperationKind.JOB_CHANGE, OperationKind.FOLLOWER_START}
"""The operations that create or end runs, which a review must see."""


class _Store(AuditStore, OperationStore, RestoreStore, Protocol): ...


class RestoreService(AuditedService[_Store]):
    """Records a restore, previews its release, and releases it."""

    async def get(self) -> Restore | None:
        """Return the latest restore, if there was one."""
        return await self._store.get_restore()

    async def begin(self, kind: RestoreKind) -> None:
        """Record a restore. ``finish_review`` must follow."""
        audit = [self._entry("database.restore", kind)]
        await self._store.begin_restore(kind, now=self._now(), audit=audit)

    async def finish_review(self) -> None:
        """Do what remains of a review."""
        store = self._store
        while found := [op for op in await store.list_operations() if op.kind in _CHANGE_RUNS]:
            for operation in found:
                await store.continue_operation(operation, now=self._now())
        while await store.review_restore(now=self._now()):
            pass

    async def preview(self) -> ReleasePreview:
        """Return what a release would do now, which is nothing unless the database is held."""
        restore, now = await self.get(), self._now()
        if restore is None or not restore.is_held:
            return ReleasePreview(restore, (), ())
        jobs = await _read_all(partial(self._store.list_affected_jobs, restore, now=now))
        upcoming = await _read_all(partial(self._store.list_upcoming_jobs, restore, now=now))
        credentials = await self._store.list_credentials(now)
        return ReleasePreview(restore, sorted(jobs), credentials, sorted(upcoming))

    async def release(self) -> Restore | None:
        """End the hold, if there is one, and return the restore; raises ``Conflict`` in a drill."""
        if (restore := await self.get()) is not None and restore.is_held:
            if restore.kind is RestoreKind.DRILL:
                raise Conflict(restore.remedy, code="drill")
            await self.finish_review()  # A command may have been interrupted.
            audit = [self._entry("database.release", restore.kind)]
            await self._store.release_restore(now=self._now(), audit=audit)
            await self.finish_review()
        return await self.get()

    def _entry(self, action: str, how: str) -> AuditEntry:
        subject = AuditSubject(type="database")
        return self._new_audit_entry(action, subject, None, {"how": how}, namespace=ALL_NAMESPACES)


async def _read_all[T](
    read_page: Callable[..., Awaitable[tuple[Sequence[T], str | None]]],
) -> list[T]:
    found: list[T] = []
    after: str | None = ""
    while after is not None:
        page, after = await read_page(after=after)
        found += page
    return found
