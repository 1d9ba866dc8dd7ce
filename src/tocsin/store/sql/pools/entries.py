"""Reading and maintaining the entries that assign executions to pools.

A waiting execution is pending without ``available_at``. It is therefore outside the index range
that claims read, so a pool's backlog costs other jobs nothing, and only ``PoolAdmission`` can start
it.
"""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, TypeAlias

import structlog
from msgspec.structs import replace
from sqlalchemy import (
    BindParameter,
    Connection,
    and_,
    bindparam,
    delete,
    func,
    select,
    tuple_,
    update,
)

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.pools.model import Pool, PoolLoad, TokenBucket, WaitReason
from tocsin.store.port import Claim
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.pools import PoolEntry
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import mark_exact
from tocsin.store.sql.pools.tables import pool_buckets, pool_entries, pool_states
from tocsin.store.sql.resources.tables import documents

log = structlog.stdlib.get_logger("tocsin.store")

PoolKey: TypeAlias = tuple[str, str]
"""A pool's namespace and name."""

entry = pool_entries.c


def execution_column(column: Any) -> Any:
    """Select a column of an entry's execution; a join could be planned as a scan of them all."""
    query = select(column).where(executions.c.id == entry.execution_id)
    return query.correlate(pool_entries).scalar_subquery()


_state = func.coalesce(execution_column(executions.c.state), "")
IS_CLAIMED = _state == State.CLAIMED.value
IS_PENDING = _state == State.PENDING.value
ADMITTED = entry.admitted == True  # noqa: E712  # SQLite uses the index only for a comparison
NOT_ADMITTED = entry.admitted == False  # noqa: E712
HOLDS_SLOT = and_(ADMITTED, IS_CLAIMED)
WAITS = and_(NOT_ADMITTED, IS_PENDING)
OF_POOL = and_(entry.namespace == bindparam("space"), entry.pool == bindparam("name"))
OF_POOLS = tuple_(entry.namespace, entry.pool).in_(bindparam("keys", expanding=True))
QUEUE_ORDER = (entry.due, entry.execution_id)

IDS: BindParameter[Any] = bindparam("ids", expanding=True)
IS_POOL = documents.c.kind == DocumentKind.POOL.value
_KEY = tuple_(documents.c.namespace, documents.c.name)
AMONG_POOLS = _KEY.in_(bindparam("keys", expanding=True))

# Prebuilt: building these statements takes longer than running them.
_OWN = and_(entry.namespace == documents.c.namespace, entry.pool == documents.c.name)
_BUCKET = and_(
    pool_buckets.c.namespace == documents.c.namespace, pool_buckets.c.pool == documents.c.name
)
_STATE = and_(
    pool_states.c.namespace == documents.c.namespace, pool_states.c.pool == documents.c.name
)
_POOLS = (
    select(
        documents.c.namespace,
        documents.c.name,
        documents.c.data,
        pool_buckets.c.level,
        pool_buckets.c.at,
        pool_states.c.paused,
        pool_states.c.held_until,
        select(func.count()).where(_OWN, HOLDS_SLOT).scalar_subquery().label("running"),
        select(func.count()).where(_OWN, ADMITTED).scalar_subquery().label("admitted"),
        select(func.min(entry.due)).where(_OWN, NOT_ADMITTED).scalar_subquery().label("first_due"),
    )
    .select_from(documents.outerjoin(pool_buckets, _BUCKET).outerjoin(pool_states, _STATE))
    .where(IS_POOL)
)
_IN_USE = _POOLS.where(select(func.min(entry.pool)).where(_OWN).scalar_subquery().is_not(None))
_SOME_POOLS = _POOLS.where(AMONG_POOLS)
_HOLD_BACK = (
    update(executions)
    .where(executions.c.id.in_(IDS), executions.c.state == State.PENDING.value)
    .values(available_at=None, queued=False, exact=True)
)
_DELETE = delete(pool_entries).where(entry.execution_id.in_(IDS))
_PLACES = select(entry.due, entry.since).where(entry.execution_id.in_(IDS))
_LISTED = (
    select(entry.execution_id, entry.job_id, execution_column(executions.c.job_name), entry.since)
    .where(OF_POOL)
    .limit(bindparam("limit"))
)
_HOLDERS = _LISTED.where(HOLDS_SLOT).order_by(entry.since, *QUEUE_ORDER)
_WAITERS = _LISTED.where(WAITS).order_by(*QUEUE_ORDER)
_ENDED = select(entry.execution_id).where(_state.not_in([State.PENDING.value, State.CLAIMED.value]))


class PoolState(NamedTuple):
    """The load and queue of a pool."""

    load: PoolLoad
    has_ended_entries: bool
    first_due: Millis | None
    """When the first waiting execution was due; ``None`` if the queue is empty."""


class QueuePlace(NamedTuple):
    """The times of an entry that decide its position in the queue and the length of its wait."""

    due: Millis
    since: Millis


def load_pools_in_use(
    conn: Connection, now: Millis, keys: Sequence[PoolKey] | None = None
) -> dict[PoolKey, PoolState]:
    """Load the pools with running or waiting executions, or else those in ``keys``."""
    found = {}
    for row in conn.execute(_IN_USE if keys is None else _SOME_POOLS, {"keys": keys}):
        try:
            pool = Pool.from_json(load_json(row.data))
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            log.error("document.unreadable", kind="pool", name=row.name, error=repr(error))  # noqa: TRY400
            continue
        bucket = None if row.level is None else TokenBucket(level=row.level, at=row.at)
        load = PoolLoad(
            pool=pool,
            running=row.running,
            bucket=bucket,
            paused=bool(row.paused),
            throttled_until=row.held_until,
            now=now,
        )
        found[row.namespace, row.name] = PoolState(load, row.admitted > row.running, row.first_due)
    return found


def load_wait_reason(conn: Connection, key: PoolKey, now: Millis) -> WaitReason:
    """Return why a pool's waiting executions do not start."""
    state = load_pools_in_use(conn, now, [key]).get(key)
    return WaitReason.MISSING if state is None else state.load.wait_reason


def list_entries(conn: Connection, key: PoolKey, limit: int, *, waiting: bool) -> list[PoolEntry]:
    """List the first executions that wait for a pool, or that hold its slots."""
    rows = conn.execute(
        _WAITERS if waiting else _HOLDERS, {"space": key[0], "name": key[1], "limit": limit}
    )
    return [
        PoolEntry(execution_id=execution_id, job_id=job_id, job_name=name, since=since)
        for execution_id, job_id, name, since in rows
    ]


def add_to_pool_queues(
    conn: Connection,
    waiters: Sequence[Claim],
    now: Millis,
    inherited: Mapping[str, QueuePlace],
) -> None:
    """Move locked, pending executions into the queues of their jobs' pools.

    ``inherited`` has the results of ``vacate_place`` by job id.
    """
    for ids in sorted_chunks(waiter.execution.id for waiter in waiters):
        conn.execute(_HOLD_BACK, {"ids": ids})
    rows = [_entry_row(new.execution, new.job, now, inherited.get(new.job.id)) for new in waiters]
    upsert_rows(conn, pool_entries, rows)


def add_admitted(conn: Connection, claims: Sequence[Claim], now: Millis) -> None:
    """Give executions that are not in a queue a slot in their jobs' pools."""
    rows = [_entry_row(claim.execution, claim.job, now) | {"admitted": True} for claim in claims]
    upsert_rows(conn, pool_entries, rows)


def queue_due(execution: Execution, now: Millis) -> Millis:
    """Return the time that orders a queue. A released first attempt regains its place."""
    return (execution.available_at or now) if execution.attempts else execution.due


def vacate_place(conn: Connection, replaced: Sequence[Execution]) -> QueuePlace | None:
    """Remove a job's executions from their queue; return the best place, for their replacement.

    A running execution has none. If it passed on its slot, the job could keep that for ever.
    """
    ids = [execution.id for execution in replaced if execution.waits_for_pool]
    places = [
        QueuePlace(due, since)
        for part in sorted_chunks(ids)
        for due, since in conn.execute(_PLACES, {"ids": part})
    ]
    delete_entries(conn, ids)
    return min(places, default=None)


def delete_entries(conn: Connection, execution_ids: Sequence[str]) -> None:
    """Remove executions from their pools."""
    for ids in sorted_chunks(execution_ids):
        conn.execute(_DELETE, {"ids": ids})


def move_to_pool(
    conn: Connection, job: Job, live: Sequence[Execution], now: Millis
) -> list[Execution]:
    """Update locked executions of a job that was moved to another pool or to none; return them.

    Waiting executions become due again. Running ones keep their slot, or take one in the new pool.
    """
    waiting = [execution.id for execution in live if execution.waits_for_pool]
    delete_entries(conn, waiting)
    for ids in sorted_chunks(waiting):
        conn.execute(update(executions).where(executions.c.id.in_(ids)).values(available_at=now))
    live = [replace(run, available_at=now) if run.waits_for_pool else run for run in live]
    if job.spec.pool is None:
        return live
    # Otherwise a retry would be claimed, and so enter the queue, before it is due.
    mark_exact(conn, (run.id for run in live if not run.exact))
    running = {execution.id: execution for execution in live if execution.state is State.CLAIMED}
    for ids in sorted_chunks(running):
        for stored_id in conn.scalars(
            select(entry.execution_id).where(entry.execution_id.in_(ids))
        ):
            del running[stored_id]
    add_admitted(conn, [Claim(execution=run, job=job) for run in running.values()], now)
    return [replace(run, exact=True) for run in live]


def find_ended_entries(conn: Connection, _now: Millis) -> Sequence[str]:
    """Find finished executions that still have a pool entry, as after a cancellation."""
    return conn.scalars(_ENDED).all()


def delete_ended_entries(tx: Transaction, ids: Sequence[str], _now: Millis) -> None:
    """Delete the pool entries of the given executions, if these are finished."""
    ended = _ENDED.where(entry.execution_id.in_(ids)).with_for_update(skip_locked=True)
    delete_entries(tx.conn, tx.conn.scalars(ended).all())


def _entry_row(
    execution: Execution, job: Job, now: Millis, place: QueuePlace | None = None
) -> dict[str, object]:
    place = place or QueuePlace(queue_due(execution, now), now)
    return {
        "execution_id": execution.id,
        "job_id": execution.job_id,
        "namespace": execution.namespace,
        "pool": job.spec.pool,
        "admitted": False,
        "due": place.due,
        "since": place.since,
        "lane": execution.lane,
    }
