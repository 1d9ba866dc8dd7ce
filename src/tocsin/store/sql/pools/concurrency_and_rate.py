"""The part of a claim that starts the waiting executions of pools.

Only the holder of a pool's row lock admits executions, and it counts the running ones after taking
the lock. Locks are skipped rather than awaited, so a stalled node delays no job outside the pool.
"""

from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, or_, select, update

from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Execution, State, close_execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.pools.model import PoolLoad
from tocsin.store.port import Claim, ClaimRequest
from tocsin.store.sql.claims.held_executions import try_decode_execution
from tocsin.store.sql.common.ids import CHUNK
from tocsin.store.sql.common.rows import node_from_row
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import write_execution_states
from tocsin.store.sql.jobs.cache import JobCache
from tocsin.store.sql.jobs.tables import job_capabilities, jobs
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.pools.entries import (
    ADMITTED,
    AMONG_POOLS,
    IDS,
    IS_CLAIMED,
    IS_PENDING,
    IS_POOL,
    NOT_ADMITTED,
    OF_POOL,
    QUEUE_ORDER,
    PoolKey,
    PoolState,
    delete_entries,
    entry,
    load_pools_in_use,
)
from tocsin.store.sql.pools.expiry_and_purge import expire_waiters, find_expired
from tocsin.store.sql.pools.tables import pool_buckets, pool_entries
from tocsin.store.sql.resources.tables import documents

LOCKED_RETRY: Millis = 20
"""The delay before another try if a pool or the head of its queue was locked."""

MAX_POOLS = 50
"""Pools served per claim, so that it stays short."""

EXTRA_ENTRIES = 100
"""Entries read beyond the limit, since those of cancelled executions use no slot."""

# Prebuilt: building these statements takes longer than running them.
_LOCK_POOLS = (
    select(documents.c.namespace, documents.c.name)
    .where(IS_POOL, AMONG_POOLS)
    .with_for_update(skip_locked=True)
)
_DELETE_RELEASED = delete(pool_entries).where(
    entry.execution_id.in_(
        select(entry.execution_id)
        .where(OF_POOL, ADMITTED, ~IS_CLAIMED)
        .with_for_update(skip_locked=True)
        .correlate(None)
    )
)
_CAPABILITY = (
    select(job_capabilities.c.capability)
    .where(job_capabilities.c.job_id == entry.job_id)
    .scalar_subquery()
)
_HEAD = (
    select(
        entry.execution_id, entry.job_id, IS_PENDING.label("waits"), _CAPABILITY.label("capability")
    )
    .where(OF_POOL, NOT_ADMITTED)
    .order_by(*QUEUE_ORDER)
    .limit(bindparam("limit"))
)
_LOCK_WAITERS = (
    select(executions)
    .where(executions.c.id.in_(IDS), executions.c.state == State.PENDING.value)
    .with_for_update(skip_locked=True)
)
_LOCK_JOBS = (
    select(jobs.c.id, jobs.c.version)
    .where(jobs.c.id.in_(IDS))
    .with_for_update(read=True, key_share=True, skip_locked=True)
)
_CLAIM = (
    update(executions)
    .where(executions.c.id.in_(IDS))
    .values(state=State.CLAIMED.value, owner=bindparam("by"), available_at=bindparam("now"))
)
_ADMIT = (
    update(pool_entries)
    .where(entry.execution_id.in_(IDS))
    .values(admitted=True, since=bindparam("now"))
)


class PoolAdmission:
    """Claims waiting executions in queue order, as far as their pools' limits allow."""

    def __init__(
        self, conn: Connection, statements: Statements, cache: JobCache, request: ClaimRequest
    ) -> None:
        self._conn = conn
        self._statements = statements
        self._cache = cache
        self._request = request
        self._expiries_left = CHUNK
        self.claims: list[Claim] = []
        self.cancelled: list[Execution] = []
        self.has_waiters = False
        self.wake_at: Millis | None = None
        """When to claim again; ``None`` if only the end of an attempt can free a slot."""

    def admit(self, limit: int) -> None:
        """Cancel expired executions, and claim up to ``limit`` others, shared between the pools."""
        conn, now = self._conn, self._request.now
        ready: list[tuple[Millis, PoolKey]] = []
        for key, state in load_pools_in_use(conn, now).items():
            if not self._expire_waiters(key, state):
                self.has_waiters = True
                self._schedule_next_claim(now + LOCKED_RETRY)
                continue
            if state.first_due is not None:
                self.has_waiters = True
                self._schedule_next_claim(state.load.wait_ends_at)
            if state.first_due is not None and state.load.free_slots(1):
                ready.append((state.first_due, key))
            elif state.has_ended_entries:
                ready.append((now, key))
        if not ready:
            return
        keys = [key for _, key in sorted(ready)[:MAX_POOLS]]
        locked = [(row[0], row[1]) for row in conn.execute(_LOCK_POOLS, {"keys": keys})]
        if len(locked) < len(ready):
            self._schedule_next_claim(now + LOCKED_RETRY)
        states = load_pools_in_use(conn, now, locked) if locked else {}
        keys = [key for key in keys if key in states]
        for index, key in enumerate(keys):
            state = states[key]
            if state.has_ended_entries:
                conn.execute(_DELETE_RELEASED, {"space": key[0], "name": key[1]})
            if state.first_due is not None:
                share = -((len(self.claims) - limit) // (len(keys) - index))
                self._admit_from_pool(key, state.load, min(share, CHUNK))

    def _expire_waiters(self, key: PoolKey, state: PoolState) -> bool:
        """Cancel a batch of a pool's expired executions; return whether none is left."""
        cutoff = state.load.expiry_cutoff
        if cutoff is None or state.first_due is None or state.first_due > cutoff:
            return True
        if self._expiries_left <= 0:
            return False
        ids = find_expired(self._conn, key, cutoff)
        expired = expire_waiters(self._conn, ids, self._request.now) if ids else []
        self.cancelled += expired
        self._expiries_left -= len(expired)
        return len(expired) == len(ids) < CHUNK

    def _schedule_next_claim(self, at: Millis | None) -> None:
        if at is not None and (self.wake_at is None or at < self.wake_at):
            self.wake_at = at

    def _admit_from_pool(self, key: PoolKey, load: PoolLoad, limit: int) -> None:
        conn, request = self._conn, self._request
        capacity = load.free_slots(limit)
        head = self._read_queue_head(key, capacity + EXTRA_ENTRIES)
        waiting = [row for row in head if row.waits]
        delete_entries(conn, [row.execution_id for row in head if not row.waits])
        # Executions that only other nodes can run keep their slots, or they would starve.
        runnable = [
            row for row in waiting[:capacity] if row.capability in {None, *request.capabilities}
        ]
        claims = self._claim_waiting_executions(key[1], runnable) if runnable else []
        if claims:
            self.claims += claims
            load = load.with_started_attempts(len(claims))
            if (bucket := load.bucket) is not None:
                row = {"namespace": key[0], "pool": key[1], "level": bucket.level, "at": bucket.at}
                upsert_rows(conn, pool_buckets, [row])
        if len(waiting) > len(claims) or len(head) == capacity + EXTRA_ENTRIES:
            progressed = bool(claims) or len(waiting) < len(head) or not capacity
            self._schedule_next_claim(
                request.now + 1 if progressed and load.free_slots(1) else load.wait_ends_at
            )

    def _read_queue_head(self, key: PoolKey, limit: int) -> Sequence[Any]:
        """Read the first entries of a pool's queue, skipping those that no node can start now."""
        conn, request = self._conn, self._request
        query, parameters = _HEAD, {"space": key[0], "name": key[1], "limit": limit}
        if request.busy_lanes:
            query = query.where(entry.lane.not_in(sorted(request.busy_lanes)))
        if request.busy_jobs:
            query = query.where(entry.job_id.not_in(sorted(request.busy_jobs)))
        head = conn.execute(query, parameters).all()
        if {row.capability for row in head} <= {None, *request.capabilities}:
            return head
        offered = set(request.capabilities)
        for row in conn.execute(select(nodes).where(nodes.c.lease_until >= request.now)):
            offered.update(node_from_row(row._asdict()).capabilities or ())
        runnable = or_(_CAPABILITY.is_(None), _CAPABILITY.in_(sorted(offered)))
        return conn.execute(query.where(runnable), parameters).all()

    def _claim_waiting_executions(self, pool: str, waiters: Sequence[Any]) -> list[Claim]:
        conn, now, owner = self._conn, self._request.now, self._request.incarnation
        rows = conn.execute(_LOCK_WAITERS, {"ids": [one.execution_id for one in waiters]})
        by_id = {row.id: row for row in rows}
        # A job that is being edited is skipped, so that its old definition does not run.
        job_ids = sorted({one.job_id for one in waiters})
        versions = {row.id: row.version for row in conn.execute(_LOCK_JOBS, {"ids": job_ids})}
        definitions: dict[str, Job] = self._cache.load(
            conn, self._statements, list(versions.items())
        )
        claims: list[Claim] = []
        cancelled: list[Execution] = []
        released: list[str] = []
        for waiter in waiters:
            if waiter.execution_id not in by_id or waiter.job_id not in versions:
                self._schedule_next_claim(now + LOCKED_RETRY)
                continue
            execution = try_decode_execution(by_id[waiter.execution_id])
            job = definitions.get(waiter.job_id)
            if execution is None or job is None or job.spec.pool != pool:
                released.append(waiter.execution_id)
            elif (reason := cancellation_reason(execution, job)) is not None:
                cancelled.append(close_execution(execution, State.CANCELLED, reason, now))
            else:
                taken = replace(execution, state=State.CLAIMED, owner=owner, available_at=now)
                claims.append(Claim(execution=taken, job=job))
        if claims:
            ids = [claim.execution.id for claim in claims]
            conn.execute(_CLAIM, {"ids": ids, "by": owner, "now": now})
            conn.execute(_ADMIT, {"ids": ids, "now": now})
        if released:
            # Unreadable, or moved since the queue was read: the ordinary claim deals with them.
            delete_entries(conn, released)
            conn.execute(
                update(executions).where(executions.c.id.in_(released)).values(available_at=now)
            )
        write_execution_states(conn, cancelled)
        self.cancelled += cancelled
        return claims
