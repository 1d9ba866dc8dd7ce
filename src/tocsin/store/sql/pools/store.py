"""The SQL implementation of ``PoolStore``."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import override

from sqlalchemy import Connection, func, select, tuple_

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.pools.model import WaitReason
from tocsin.store.port.documents import Document
from tocsin.store.port.pools import SHOWN_HOLDERS, PoolEntry, PoolStore, PoolUsage, PoolWait
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.ids import is_id
from tocsin.store.sql.common.rows import dump_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.pools.entries import (
    HOLDS_SLOT,
    OF_POOL,
    QUEUE_ORDER,
    WAITS,
    entry,
    list_entries,
    load_wait_reason,
)
from tocsin.store.sql.pools.expiry_and_purge import purge_waiters
from tocsin.store.sql.pools.pause_and_retry_after import set_paused
from tocsin.store.sql.pools.tables import pool_entries, pool_states
from tocsin.store.sql.resources.rows import put_row
from tocsin.store.sql.results.finished_runs import record_outcomes


class SqlPools(StoreBase, PoolStore):
    """The SQL implementation of ``PoolStore``."""

    @override
    @read_transaction
    def pool_usage(
        self, conn: Connection, namespace: str, *, now: Millis
    ) -> Mapping[str, PoolUsage]:
        counts = select(entry.pool, func.count(), func.min(entry.since))
        counts = counts.where(entry.namespace == namespace).group_by(entry.pool)
        running = {name: count for name, count, _ in conn.execute(counts.where(HOLDS_SLOT))}
        usage = {name: PoolUsage(running=count) for name, count in running.items()} | {
            name: PoolUsage(running=running.get(name, 0), waiting=count, waiting_since=since)
            for name, count, since in conn.execute(counts.where(WAITS))
        }
        for row in conn.execute(select(pool_states).filter_by(namespace=namespace)):
            usage[row.pool] = replace(
                usage.get(row.pool, PoolUsage()),
                paused=row.paused,
                throttled_until=row.held_until if (row.held_until or now) > now else None,
            )
        return usage

    @override
    @write_transaction
    def add_paused_pool(
        self, tx: Transaction, pool: Document, *, audit: Sequence[AuditEntry] = ()
    ) -> bool:
        if stored := put_row(tx.conn, pool, dump_json(dict(pool.data)), None):
            set_paused(tx.conn, (pool.namespace, pool.name), paused=True, now=pool.updated_at)
            write_audit(tx, audit, [pool.namespace])
        return stored

    @override
    @write_transaction
    def set_pool_paused(
        self,
        tx: Transaction,
        namespace: str,
        name: str,
        *,
        paused: bool,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        if set_paused(tx.conn, (namespace, name), paused=paused, now=now):
            write_audit(tx, audit, [namespace])

    @override
    @write_transaction
    def purge_pool(
        self,
        tx: Transaction,
        namespace: str,
        name: str,
        *,
        since: Millis,
        now: Millis,
        audit: Callable[[Sequence[Execution]], Sequence[AuditEntry]] = lambda _: (),
    ) -> Sequence[Execution]:
        purged = purge_waiters(tx.conn, (namespace, name), since, now)
        if purged:
            record_outcomes(tx, purged)
            write_audit(tx, audit(purged), [namespace])
        return purged

    @override
    @read_transaction
    def pool_entries(
        self, conn: Connection, namespace: str, name: str, *, limit: int
    ) -> tuple[Sequence[PoolEntry], Sequence[PoolEntry]]:
        return (
            list_entries(conn, (namespace, name), limit, waiting=False),
            list_entries(conn, (namespace, name), limit, waiting=True),
        )

    @override
    @read_transaction
    def pool_wait(self, conn: Connection, execution_id: str, *, now: Millis) -> PoolWait | None:
        query = select(pool_entries).where(entry.execution_id == execution_id, WAITS)
        row = conn.execute(query).first() if is_id(execution_id) else None
        if row is None:
            return None
        key = (row.namespace, row.pool)
        ahead = select(func.count()).where(
            OF_POOL, tuple_(*QUEUE_ORDER) < (row.due, execution_id), WAITS
        )
        reason = load_wait_reason(conn, key, now)
        hold = select(pool_states.c.held_until).filter_by(namespace=key[0], pool=key[1])
        return PoolWait(
            pool=row.pool,
            reason=reason,
            throttled_until=conn.scalar(hold) if reason is WaitReason.RETRY_AFTER else None,
            since=row.since,
            position=1 + conn.execute(ahead, {"space": key[0], "name": key[1]}).scalar_one(),
            holders=list_entries(conn, key, SHOWN_HOLDERS, waiting=False),
        )
