"""The periodic check that raises alerts for executions that wait too long for a pool."""

from collections.abc import Sequence

from sqlalchemy import Connection, select

from tocsin.domain.alerts.job_signals import long_wait_signal
from tocsin.domain.execution import State
from tocsin.domain.instant import Millis
from tocsin.domain.pools import DEFAULT_MAX_WAIT, describe_wait
from tocsin.store.port.pools import SHOWN_HOLDERS
from tocsin.store.sql.pool_entries import (
    NOT_ADMITTED,
    OF_POOL,
    QUEUE_ORDER,
    WAITS,
    PoolKey,
    entry,
    list_entries,
    load_pools_in_use,
    load_wait_reason,
)
from tocsin.store.sql.pool_tables import pool_entries
from tocsin.store.sql.signals import add_signals
from tocsin.store.sql.sweep import has_caught_up_after_outage, job_is_active, last_incident_end
from tocsin.store.sql.tables import executions

_QUEUES = select(entry.namespace, entry.pool).where(NOT_ADMITTED).distinct()


def find_long_waits(conn: Connection, now: Millis) -> Sequence[str]:
    """Find executions that have waited too long for a pool slot, at most one per job.

    Skips jobs with an open incident. After an incident ends, the wait counts from that end.
    """
    queues = conn.execute(_QUEUES).all()
    if not queues or not has_caught_up_after_outage(conn, now):
        return ()
    states = load_pools_in_use(conn, now)
    first: dict[str, str] = {}
    for namespace, name in queues:
        state = states.get((namespace, name))
        by = now - (DEFAULT_MAX_WAIT if state is None else state.load.pool.max_wait)
        query = select(entry.job_id, entry.execution_id).where(
            OF_POOL,
            entry.since <= by,
            WAITS,
            job_is_active(entry.job_id),
            last_incident_end(entry.job_id) <= by,
        )
        for row in conn.execute(query.order_by(*QUEUE_ORDER), {"space": namespace, "name": name}):
            first.setdefault(row.job_id, row.execution_id)
    return list(first.values())


def report_long_waits(conn: Connection, ids: Sequence[str], now: Millis) -> None:
    """Raise an alert for each of these executions that is still waiting."""
    # Locked, so that the transaction of its result sees the alert and reports the recovery.
    pending = conn.scalars(
        select(executions.c.id)
        .where(executions.c.id.in_(ids), executions.c.state == State.PENDING.value)
        .with_for_update(skip_locked=True)
    ).all()
    waiting = select(pool_entries).where(entry.execution_id.in_(pending), NOT_ADMITTED)
    explanations: dict[PoolKey, str] = {}
    for row in conn.execute(waiting.order_by(*QUEUE_ORDER)).all():
        key = (row.namespace, row.pool)
        if key not in explanations:
            holders = [
                one.job_name for one in list_entries(conn, key, SHOWN_HOLDERS, waiting=False)
            ]
            explanations[key] = describe_wait(load_wait_reason(conn, key, now), holders)
        signal = long_wait_signal(
            row.job_id, row.execution_id, row.pool, explanations[key], since=row.since, now=now
        )
        add_signals(conn, [signal])
