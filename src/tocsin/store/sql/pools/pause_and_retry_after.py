"""Writing the state that stops a whole pool: a user's pause, or a target's ``Retry-After``."""

from collections.abc import Mapping

from sqlalchemy import Connection, func, select, update

from tocsin.domain.instant import Millis
from tocsin.store.sql.common.ids import id_chunks
from tocsin.store.sql.common.upsert import insert_new_rows
from tocsin.store.sql.pools.entries import AMONG_POOLS, IS_POOL, PoolKey, entry
from tocsin.store.sql.pools.tables import pool_states
from tocsin.store.sql.resources.tables import documents


def set_paused(conn: Connection, key: PoolKey, *, paused: bool, now: Millis) -> bool:
    """Pause a pool, or end its pause and its hold; return whether that changed anything."""
    # The lock of admission, so that nothing is admitted after a pause has been committed.
    pool = select(documents.c.name).where(IS_POOL, AMONG_POOLS).with_for_update()
    if conn.execute(pool, {"keys": [key]}).first() is None:
        return False
    _ensure_row(conn, key)
    change = update(pool_states).filter_by(namespace=key[0], pool=key[1])
    if paused:
        change = change.where(~pool_states.c.paused).values(paused=True)
    else:
        stopped = pool_states.c.paused | (pool_states.c.held_until > now)
        change = change.where(stopped).values(paused=False, held_until=None)
    return conn.execute(change).rowcount == 1


def hold_pools(conn: Connection, holds: Mapping[str, Millis]) -> None:
    """Hold back the pools of executions until the given times, which are by execution id.

    Call it in the transaction that frees their slots. A hold is never shortened.
    """
    ends: dict[PoolKey, Millis] = {}
    query = select(entry.execution_id, entry.namespace, entry.pool)
    for ids in id_chunks(holds):
        for execution_id, namespace, pool in conn.execute(query.where(entry.execution_id.in_(ids))):
            ends[namespace, pool] = max(holds[execution_id], ends.get((namespace, pool), 0))
    for key, until in sorted(ends.items()):
        _ensure_row(conn, key)
        conn.execute(
            update(pool_states)
            .filter_by(namespace=key[0], pool=key[1])
            .where(func.coalesce(pool_states.c.held_until, 0) < until)
            .values(held_until=until)
        )


def _ensure_row(conn: Connection, key: PoolKey) -> None:
    insert_new_rows(conn, pool_states, [{"namespace": key[0], "pool": key[1], "paused": False}])
