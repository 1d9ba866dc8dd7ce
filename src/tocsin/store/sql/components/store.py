"""The SQL implementation of ``ComponentStore``."""

from collections.abc import Sequence
from typing import override

from sqlalchemy import Connection, delete, select

from tocsin.domain.access.keys import ApiKey
from tocsin.domain.components.lost_nodes import LostNode
from tocsin.domain.components.tracking import ProblemChanges
from tocsin.domain.instant import Millis
from tocsin.store.port.components import ComponentStore, StoredProblems
from tocsin.store.sql.access.rows import key_from_row
from tocsin.store.sql.access.tables import api_keys
from tocsin.store.sql.alerts.misfires import find_alerted_jobs, list_drops
from tocsin.store.sql.alerts.monitor_problems import find_monitors_by_name
from tocsin.store.sql.alerts.rows import PROBLEM
from tocsin.store.sql.alerts.signals import add_signals, lock_incidents
from tocsin.store.sql.alerts.sweep import last_incident_end
from tocsin.store.sql.common.base import (
    StoreBase,
    engine_transaction,
    read_method,
    read_transaction,
)
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.components.tables import component_problems
from tocsin.store.sql.nodes import lost_nodes

_ALL = select(component_problems, last_incident_end(component_problems.c.id).label("left_at"))


class SqlComponents(StoreBase, ComponentStore):
    """The SQL implementation of ``ComponentStore``."""

    find_alerted_jobs = read_method(find_alerted_jobs)
    list_drops = read_method(list_drops)
    find_monitors_by_name = read_method(find_monitors_by_name)
    list_lost_nodes = read_method(lost_nodes.list_lost_nodes)

    @override
    @read_transaction
    def list_expiring_keys(
        self, conn: Connection, *, until: Millis, used_since: Millis
    ) -> Sequence[ApiKey]:
        query = select(api_keys).where(
            api_keys.c.revoked_at.is_(None),
            api_keys.c.expires_at <= until,
            api_keys.c.last_used_at >= used_since,
        )
        return [key_from_row(row._asdict()) for row in conn.execute(query.order_by(api_keys.c.id))]

    @override
    @engine_transaction
    def update_lost_nodes(
        self, tx: Transaction, listed: Sequence[LostNode], kept: Sequence[LostNode]
    ) -> None:
        lost_nodes.update_lost_nodes(tx.conn, listed, kept)

    @override
    @read_transaction
    def list_problems(self, conn: Connection) -> StoredProblems:
        rows = conn.execute(_ALL).all()
        problems = PROBLEM.load_readable(row.data for row in rows)
        problems.sort(
            key=lambda tracked: (tracked.problem.kind, tracked.problem.name, tracked.namespace)
        )
        return StoredProblems(
            problems=problems, incident_ends={row.id: row.left_at for row in rows}
        )

    @override
    @engine_transaction
    def change_problems(self, tx: Transaction, changes: ProblemChanges, *, now: Millis) -> None:
        lock_incidents(tx.conn)
        for part in sorted_chunks(changes.deleted):
            tx.conn.execute(delete(component_problems).where(component_problems.c.id.in_(part)))
        rows = [
            {"id": tracked.problem.id, "data": PROBLEM.dump(tracked)} for tracked in changes.saved
        ]
        upsert_rows(tx.conn, component_problems, rows)
        add_signals(tx, changes.signals, now=now)
