"""The unfinished executions whose work has not begun."""

from collections.abc import Sequence

from sqlalchemy import Connection, func, or_, select, text

from tocsin.domain.deferred.attempts import Phase
from tocsin.domain.executions.model import Execution, State
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import execution_from_row
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.tables import CLAIMED, LIVE, executions

_PHASE = (
    select(deferred_attempts.c.phase)
    .where(
        deferred_attempts.c.execution_id == executions.c.id,
        deferred_attempts.c.number == executions.c.attempt_count + 1,
    )
    .scalar_subquery()
)


HAS_STARTED = (
    text(f"{LIVE} AND {CLAIMED}"),
    or_(executions.c.owner.is_not(None), func.coalesce(_PHASE, "") != Phase.WAITING.value),
)


_STARTED_AMONG = select(executions.c.id).where(in_ids(executions.c.id), *HAS_STARTED)


_LOCK_BY_ID = (
    select(executions)
    .where(in_ids(executions.c.id), text(LIVE))
    .order_by(executions.c.id)
    .with_for_update()
)


def lock_waiting_executions(conn: Connection, ids: Sequence[str]) -> list[Execution]:
    """Lock the given executions; return the pending ones, and those that no worker has accepted."""
    rows = [row for part in sorted_chunks(ids) for row in conn.execute(_LOCK_BY_ID, {"ids": part})]
    return omit_started(conn, [execution_from_row(row) for row in rows])


def omit_started(conn: Connection, runs: Sequence[Execution]) -> list[Execution]:
    """Leave out the locked runs that a node has claimed, or a worker has accepted."""
    claimed = sorted_chunks(run.id for run in runs if run.state is State.CLAIMED)
    started = {
        execution_id
        for ids in claimed
        for execution_id in conn.scalars(_STARTED_AMONG, {"ids": ids})
    }
    return [run for run in runs if run.id not in started]
