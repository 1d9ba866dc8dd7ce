"""Nodes, leases and the rescue of orphaned executions."""

from collections.abc import Sequence
from dataclasses import replace
from typing import override

from sqlalchemy import Connection, bindparam, delete, insert, select

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.store.port import Node, NodeStore, Rescuer
from tocsin.store.sql.common.base import (
    StoreBase,
    engine_transaction,
    read_method,
)
from tocsin.store.sql.common.idle_times import find_idle_times
from tocsin.store.sql.common.rows import (
    EXECUTION_WIDTH,
    Row,
    encode_node_load,
    node_from_row,
    node_row,
    try_decode_execution,
)
from tocsin.store.sql.common.statements import ExecutionUpdate, WriteOutcome
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.claimed_executions import load_claimed_rows, load_jobs_for_rows
from tocsin.store.sql.maintenance.pending_work import list_claim_owners
from tocsin.store.sql.nodes import formats
from tocsin.store.sql.nodes.heartbeats import list_nodes, renew_lease, store_idle_times
from tocsin.store.sql.nodes.lost_nodes import record_lost_nodes
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.results.finished_runs import record_outcomes

# Nodes locked by a renewal or another transaction are skipped until next time.
_EXPIRED = (
    select(nodes)
    .where(nodes.c.lease_until < bindparam("now"), nodes.c.incarnation != bindparam("by"))
    .order_by(nodes.c.incarnation)
    .with_for_update(skip_locked=True)
)


class SqlNodes(StoreBase, NodeStore):
    """The SQL implementation of ``NodeStore``, using the database's clock if any."""

    @override
    async def register(self, node: Node) -> None:
        def work(conn: Connection) -> None:
            now = self._statements.time(conn)
            row = node
            if now is not None:
                ttl = node.lease_until - node.heartbeat_at
                row = replace(node, heartbeat_at=now, lease_until=now + ttl)
            store_idle_times(conn)
            conn.execute(delete(nodes).where(nodes.c.incarnation == node.incarnation))
            conn.execute(insert(nodes).values(node_row(row)))

        await self._db.write(work, "lease")

    stored_format = read_method(formats.load_format)

    @override
    @engine_transaction
    def raise_format(self, tx: Transaction, now: Millis) -> bool:
        return formats.raise_format(tx.conn, now)

    @override
    async def renew(
        self, incarnation: str, *, now: Millis, ttl: Millis, load: Json = None
    ) -> Millis | None:
        def work(conn: Connection) -> Millis | None:
            at = self._statements.time(conn) or now
            renewed = renew_lease(conn, incarnation, now=at, ttl=ttl, load=encode_node_load(load))
            return at + ttl if renewed else None

        return await self._db.write(work, "lease")

    @override
    @engine_transaction
    def leave(self, tx: Transaction, incarnation: str) -> None:
        store_idle_times(tx.conn)
        tx.conn.execute(delete(nodes).where(nodes.c.incarnation == incarnation))
        if times := find_idle_times(tx.conn):
            times.discard()

    nodes = read_method(list_nodes)

    @override
    @engine_transaction
    def revoke_expired_leases(self, tx: Transaction, *, now: Millis, by: str) -> Sequence[Node]:
        now = self._statements.time(tx.conn) or now
        rows = tx.conn.execute(_EXPIRED, {"now": now, "by": by})
        lapsed = [node_from_row(row._asdict()) for row in rows]
        record_lost_nodes(tx.conn, lapsed)
        for node in lapsed:
            tx.conn.execute(delete(nodes).where(nodes.c.incarnation == node.incarnation))
        self._statements.terminate_stalled_sessions(tx.conn, now)
        return lapsed

    @override
    @engine_transaction
    def rescue(
        self, tx: Transaction, *, now: Millis, decide: Rescuer, limit: int = 1_000
    ) -> Sequence[Execution]:
        conn = tx.conn
        del now  # `decide` already has the time
        rows: list[Row] = []
        for owner in list_claim_owners(conn):
            if not self._statements.node_exists(conn, owner):
                rows += load_claimed_rows(conn, owner, limit, lock=True)
        rows = sorted(rows, key=lambda row: str(row[0]))[:limit]
        found = load_jobs_for_rows(conn, self._statements, self._cache, rows)
        results: list[ExecutionUpdate] = []
        for row in rows:
            execution = try_decode_execution(row)
            version = row[EXECUTION_WIDTH]
            job = found.get(row[1])
            if execution is None or (job is None and version is not None):
                # The execution or its job is unreadable, so it stays claimed and visible.
                continue
            count = len(execution.attempts)
            after = decide(execution, job)
            results.append(ExecutionUpdate(execution.owner or "", count, count, after))
        outcomes = self._statements.store_results(conn, results)
        rescued = [
            result.after
            for result, outcome in zip(results, outcomes, strict=True)
            if outcome is WriteOutcome.STORED
        ]
        record_outcomes(tx, [after for after in rescued if after.state.final])
        return rescued
