"""Cancelling executions that wait for a pool, because they have expired or a user purges them.

The caller passes the cancelled executions to ``record_outcomes``.
"""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.executions.model import Execution, Reason, State, close_execution
from tocsin.domain.instant import Millis
from tocsin.store.sql.common.ids import CHUNK
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.executions.large_rows import LIGHT_COLUMNS, take_rows
from tocsin.store.sql.executions.tables import QUEUED, executions
from tocsin.store.sql.executions.unfinished import write_execution_states
from tocsin.store.sql.pools.entries import (
    IDS,
    OF_POOL,
    QUEUE_ORDER,
    WAITS,
    PoolKey,
    delete_entries,
    entry,
    execution_column,
)

_BY = bindparam("by", type_=entry.since.type)

# Prebuilt: building these statements takes longer than running them.
_WAITING_SINCE = (
    select(entry.execution_id)
    .where(OF_POOL, WAITS, entry.since <= _BY)
    .order_by(*QUEUE_ORDER)
    .limit(CHUNK)
)
# The first condition ends the index range. The second is for a replacement, which has the times of
# the entry that it inherited.
_EXPIRED = _WAITING_SINCE.where(entry.due <= _BY, execution_column(executions.c.due) <= _BY)
_STILL_WAITING = (
    select(*LIGHT_COLUMNS)
    .where(
        executions.c.id.in_(IDS),
        executions.c.state == State.PENDING.value,
        executions.c.available_at.is_(None),
    )
    .order_by(executions.c.id)
)
_LOCK_WAITING = _STILL_WAITING.with_for_update()
_TRY_LOCK_WAITING = _STILL_WAITING.with_for_update(skip_locked=True)
_LOCK_QUEUED = (
    select(*LIGHT_COLUMNS)
    .where(executions.c.job_id.in_(IDS), text(QUEUED))
    .order_by(executions.c.job_id, executions.c.id)
    .limit(CHUNK + 1)
    .with_for_update()
)


def find_expired(conn: Connection, key: PoolKey, cutoff: Millis) -> Sequence[str]:
    """Find up to ``CHUNK`` executions that have waited for a pool since ``cutoff`` or longer."""
    return conn.scalars(_EXPIRED, {"space": key[0], "name": key[1], "by": cutoff}).all()


def expire_waiters(conn: Connection, ids: Sequence[str], now: Millis) -> list[Execution]:
    """Cancel waiting executions as expired, except locked ones and those beyond ``take_rows``."""
    rows, _, _ = take_rows(conn, conn.execute(_TRY_LOCK_WAITING, {"ids": ids}), CHUNK)
    return _cancel(conn, rows, Reason.EXPIRED, now)


def purge_waiters(conn: Connection, key: PoolKey, since: Millis, now: Millis) -> list[Execution]:
    """Cancel the next executions that have waited since ``since`` or longer, as purged.

    Executions that are queued behind them are cancelled first, or they would refill the queue.
    """
    ids = conn.scalars(_WAITING_SINCE, {"space": key[0], "name": key[1], "by": since}).all()
    rows, _, _ = take_rows(conn, conn.execute(_LOCK_WAITING, {"ids": ids}), CHUNK)
    behind = conn.execute(_LOCK_QUEUED, {"ids": sorted({row[1] for row in rows})})
    queued, _, more = take_rows(conn, behind, CHUNK)
    return _cancel(conn, queued if more else [*rows, *queued], Reason.PURGED, now)


def _cancel(conn: Connection, rows: Sequence[Any], reason: Reason, now: Millis) -> list[Execution]:
    cancelled = [
        close_execution(execution, State.CANCELLED, reason, now)
        for execution in map(try_decode_execution, rows)
        if execution is not None
    ]
    write_execution_states(conn, cancelled)
    delete_entries(conn, [execution.id for execution in cancelled])
    return cancelled
