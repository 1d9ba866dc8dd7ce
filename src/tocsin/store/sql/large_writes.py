"""Writes that take several transactions, so that others need not wait for all of it."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

import structlog
from sqlalchemy import Connection

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import HOUR, Millis
from tocsin.store.port import IdempotentRequest, NewJob, StorageLimits
from tocsin.store.port.write_cost import MAX_WRITE_COST, write_cost
from tocsin.store.sql.common import text_parts
from tocsin.store.sql.common.base import StoreBase
from tocsin.store.sql.common.idempotency_keys import find_duplicate_request
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.batch_lock import find_unfinished_batch, list_unfinished_namespaces
from tocsin.store.sql.jobs.bookkeeping import count_by_namespace
from tocsin.store.sql.jobs.staged_batches import StagedBatch, insert_next_section
from tocsin.store.sql.resources.large_documents import list_text_keys

log = structlog.stdlib.get_logger("tocsin.store")

ABANDONED_AFTER: Millis = HOUR
"""The age at which a text that nothing refers to is deleted: its writer has crashed."""


class SqlLargeWrites(StoreBase):
    """Stages, publishes and deletes texts in parts."""

    _stages_batches = False
    """Whether a large batch of jobs would make all other writes wait."""

    _finishing: asyncio.Lock
    """Lets one task at a time queue a section of a batch, so that a ping waits for at most one."""

    async def finish_large_writes(self, now: Millis) -> None:
        """Implement ``MaintenanceStore.finish_large_writes``."""
        await self._finish_batches()
        for key in await self._db.read(lambda conn: _find_unused(conn, now - ABANDONED_AFTER)):
            await self._delete_unused_text(key)

    async def list_unfinished_batches(self) -> Sequence[str]:
        """Implement ``JobStore.list_unfinished_batches``."""
        return await self._db.read(list_unfinished_namespaces) if self._stages_batches else ()

    async def finish_batch(self, namespace: str) -> None:
        """Implement ``JobStore.finish_batch``."""
        if namespace in await self.list_unfinished_batches():
            await self._finish_batch(namespace)

    async def _should_stage(self, jobs: Sequence[NewJob]) -> bool:
        return (
            self._stages_batches
            and len(jobs) > 1
            and sum(map(write_cost, jobs)) > MAX_WRITE_COST
            and len(count_by_namespace(jobs)) == 1
            and await self._db.read(text_parts.can_store_parts)
        )

    async def _create_in_stages(
        self,
        jobs: Sequence[NewJob],
        limits: StorageLimits,
        request: IdempotentRequest | None,
        audit: Sequence[AuditEntry],
    ) -> IdempotentRequest | None:
        if taken := await self._db.read(lambda conn: find_duplicate_request(conn, request)):
            return taken
        batch = await self._db.read(lambda _: StagedBatch(jobs))  # Not on the event loop.
        async with self._staged_text(batch.key, batch.encode_sections(), jobs[0].job.created_at):
            taken = await self._write(lambda tx: batch.commit(tx, limits, request, audit))
        if taken is None:
            try:
                await self._finish_batch(batch.namespace, batch)
            except StoreError as error:  # The caller must not take the batch for refused.
                log.warning("batch.unfinished", namespace=batch.namespace, error=str(error))
        return taken

    async def _finish_batches(self) -> None:
        for namespace in await self._db.read(list_unfinished_namespaces):
            await self._finish_batch(namespace)

    async def _finish_batch(self, namespace: str, known: StagedBatch | None = None) -> None:
        async with self._finishing:
            while await self._write(lambda tx: insert_next_section(tx, namespace, known)):
                pass

    @asynccontextmanager
    async def _staged_text(
        self, key: str, sections: Iterable[Sequence[str]], now: Millis
    ) -> AsyncIterator[None]:
        """Store a text, and delete it after the block unless that has stored a reference to it."""
        try:
            for number, parts in enumerate(sections):
                await self._db.write(
                    partial(text_parts.write_section, key=key, section=number, parts=parts, now=now)
                )
            yield
        except Exception:
            await self._delete_unused_text(key)
            raise
        await self._delete_unused_text(key)

    async def _delete_unused_text(self, key: str) -> None:
        def delete_section(tx: Transaction) -> bool:
            number = text_parts.lock_first_section(tx.conn, key)
            if number is None or _is_used(tx.conn, key):
                return False
            text_parts.delete_section(tx.conn, key, number)
            return True

        with suppress(StoreError):  # `finish_large_writes` deletes the rest.
            while await self._write(delete_section):
                pass


def _find_unused(conn: Connection, before: Millis) -> list[str]:
    texts = text_parts.list_texts(conn)
    return [key for key, written_at in texts if written_at < before and not _is_used(conn, key)]


def _is_used(conn: Connection, key: str) -> bool:
    namespace = key.rpartition("/")[0]
    return key == find_unfinished_batch(conn, namespace) or key in list_text_keys(conn, namespace)
