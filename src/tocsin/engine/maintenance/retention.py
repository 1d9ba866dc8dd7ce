"""Batched deletion of expired history and audit entries."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import partial
from itertools import repeat
from typing import Protocol

from tocsin.domain.access.audit import SYSTEM, AuditEntry, AuditSubject
from tocsin.domain.access.permissions import ALL_NAMESPACES
from tocsin.domain.alerts.policy.codec import silence_from_json
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import DAY, HOUR, Millis, format_instant
from tocsin.store.port import (
    AccessStore,
    AlertStore,
    DeferredStore,
    DocumentStore,
    MaintenanceStore,
    MonitorStore,
)
from tocsin.store.port.documents import DocumentKind

BATCH = 500
"""Rows deleted in one transaction, which blocks other writes for a few milliseconds."""

MAX_BATCH = 5_000
"""The largest batch of a busy node that is behind with deleting executions."""

BATCH_SECONDS = 0.5
"""Seconds that an enlarged batch may take. Claims wait for it, and are made only a second ahead."""

STEP_BATCHES = 100
"""Batches after which a step ends, so that new results are counted for reports in between."""

RUN_BATCH = 200
"""Rows of output, which are large, deleted in one transaction at most."""

PAUSE = 0.05
"""Seconds between two batches, in which claims and results go first."""


class _ExecutionRetentionStore(DeferredStore, MaintenanceStore, Protocol): ...


class _MonitorRetentionStore(AlertStore, DocumentStore, MonitorStore, Protocol): ...


class ExecutionRetention:
    """Deletes ended executions that are older than their retention.

    Each step applies the server's retention. Once in ``visit_interval`` it also *visits* every job,
    to apply that job's own retention and the retention of successes. After a step that left work, a
    batch grows to twice the number of results that the node stored during the previous batch. With
    a fixed size, a busy node would store faster than it deletes. A batch that takes over
    ``BATCH_SECONDS`` delays claims, so the next one is smaller.
    """

    def __init__(
        self,
        *,
        store: _ExecutionRetentionStore,
        keep: Millis,
        trusts: Callable[[Millis], bool],
        keep_successes: Millis | None = None,
        visit_interval: Millis = HOUR,
        stored: Callable[[], int] = lambda: 0,
    ) -> None:
        """``stored`` returns how many results this node has stored so far."""
        self._stored = stored
        self._store = store
        self._default = Retention(executions=keep, successes=keep_successes)
        self._trusts = trusts
        """Whether a clock reading is plausible."""
        self._visit_interval = visit_interval
        self._visited_at: Millis | None = None
        self._next_job: str | None = None
        """The id of the job at which an unfinished visit continues."""
        self.is_behind = False
        """Whether the last step left work, so that the next should follow soon."""

    async def step(self, now: Millis) -> int:
        """Delete expired executions; return how many the server's retention has examined."""
        largest = MAX_BATCH if self.is_behind else BATCH
        # Reset this before the work, so that the step after a failure begins with small batches
        # again.
        self.is_behind = False
        if not self._trusts(now):
            return 0
        before = now - self._default.executions
        delete = partial(self._store.delete_history, before=before)
        count, has_more = await _delete_in_batches(delete, self._batch_sizes(largest))
        if self._visited_at is None:
            delete = partial(self._store.delete_run_history, before=before)
            await _delete_in_batches(delete, repeat(RUN_BATCH))
        await self._visit_jobs(now, largest)
        self.is_behind = has_more or self._next_job is not None
        return count

    async def _visit_jobs(self, now: Millis, largest: int) -> None:
        """Continue the visit to all jobs, or begin one if it is due."""
        last = self._visited_at
        if self._next_job is None and last is not None and abs(now - last) < self._visit_interval:
            return
        for limit in self._batch_sizes(largest):
            start = self._next_job
            self._next_job = await self._store.trim_job_histories(
                now=now, default=self._default, start=start, limit=limit
            )
            if start is None:
                self._visited_at = now
            if self._next_job is None:
                return
            await asyncio.sleep(PAUSE)

    def _batch_sizes(self, largest: int) -> Iterator[int]:
        """Yield the sizes of one step's batches, each after the previous one has ended."""
        size, clock = BATCH, asyncio.get_running_loop().time
        for _ in range(STEP_BATCHES):
            stored, began = self._stored(), clock()
            yield size
            in_time = int(size * BATCH_SECONDS / max(clock() - began, 0.001))
            size = max(BATCH, min(2 * (self._stored() - stored), in_time, largest))


class MonitorRetention:
    """Deletes expired reports, closed incidents, delivery records and silences."""

    def __init__(
        self, *, store: _MonitorRetentionStore, keep: Millis, trusts: Callable[[Millis], bool]
    ) -> None:
        self._store = store
        self._keep = keep
        self._trusts = trusts
        self._after: str | None = None
        """The last monitor processed in this pass."""

    async def step(self, now: Millis) -> int:
        """Delete expired monitor history and incidents; return the number of deleted incidents."""
        if not self._trusts(now):
            return 0
        before = now - self._keep
        self._after = await self._store.purge_reports(
            after=self._after, now=now, keep=self._keep, limit=BATCH
        )
        await self._delete_silences(before)
        delete = partial(self._store.purge_incidents, before=before)
        count, _ = await _delete_in_batches(delete, repeat(BATCH))
        return count

    async def _delete_silences(self, before: Millis) -> None:
        for document in await self._store.list_documents(None, DocumentKind.SILENCE):
            ends_at = silence_from_json(document.name, document.data).ends_at
            if ends_at is not None and ends_at < before:
                await self._store.delete_document(
                    DocumentKind.SILENCE, document.namespace, document.name
                )


class AuditRetention:
    """Deletes expired audit entries, and records each deletion in the audit log.

    Deletes whole UTC days at a time, so that the deletion records do not fill the log.
    """

    def __init__(
        self,
        *,
        store: AccessStore,
        keep: Millis,
        new_id: Callable[[], str],
        trusts: Callable[[Millis], bool],
    ) -> None:
        self._store = store
        self._keep = keep
        self._trusts = trusts
        self._new_id = new_id

    async def step(self, now: Millis) -> int:
        """Delete expired audit entries; return the number deleted."""
        if not self._trusts(now):
            return 0
        before = (now - self._keep) // DAY * DAY

        async def delete(*, limit: int) -> int:
            entry = AuditEntry(
                id=self._new_id(),
                at=now,
                actor=SYSTEM,
                action="audit.expire",
                subject=AuditSubject(type="audit"),
                namespace=ALL_NAMESPACES,
                before={"until": format_instant(before)},
            )
            return await self._store.delete_audit(before=before, limit=limit, entry=entry)

        count, _ = await _delete_in_batches(delete, repeat(BATCH))
        return count


async def _delete_in_batches(
    delete: Callable[..., Awaitable[int]], sizes: Iterable[int]
) -> tuple[int, bool]:
    """Return the number of rows in all batches, and whether the last one was full."""
    count = 0
    for limit in sizes:
        deleted = await delete(limit=limit)
        count += deleted
        if deleted < limit:
            return count, False
        await asyncio.sleep(PAUSE)
    return count, True


async def repeat_until_done(batch: Callable[[], Awaitable[bool]]) -> None:
    """Run batches, with pauses between them, until one returns ``False``."""
    while True:
        if not await batch():
            return
        await asyncio.sleep(PAUSE)
