"""The part of a claim that starts the waiting executions of pools.

Only the holder of a pool's row lock admits executions, and it counts the running ones after taking
the lock. Locks are skipped rather than awaited, so a stalled node delays no job outside the pool.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, or_, select, update

from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Execution, State, close_execution, unread_body_size
from tocsin.domain.instant import Millis
from tocsin.domain.pools.model import PoolLoad
from tocsin.store.port import Claim, ClaimRequest
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import CHUNK
from tocsin.store.sql.common.rows import node_from_row, try_decode_execution
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.large_rows import LIGHT_COLUMNS
from tocsin.store.sql.executions.payload_budget import PayloadBudget
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import write_execution_states
from tocsin.store.sql.jobs.tables import job_capabilities, jobs
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.pools.entries import (
    ADMITTED,
    AMONG_POOLS,
    IS_CLAIMED,
    IS_PENDING,
    IS_POOL,
    NOT_ADMITTED,
    OF_POOL,
    OF_POOLS,
    QUEUE_ORDER,
    PoolKey,
    PoolState,
    add_admitted,
    delete_entries,
    entry,
    load_pools_in_use,
    queue_due,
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
        .where(OF_POOLS, ADMITTED, ~IS_CLAIMED)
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
    select(*LIGHT_COLUMNS)
    .where(in_ids(executions.c.id), executions.c.state == State.PENDING.value)
    .with_for_update(skip_locked=True)
)
_LOCK_JOBS = (
    select(jobs.c.id, jobs.c.version)
    .where(in_ids(jobs.c.id))
    .with_for_update(read=True, key_share=True, skip_locked=True)
)
_CLAIM = (
    update(executions)
    .where(in_ids(executions.c.id))
    .values(
        state=State.CLAIMED.value,
        owner=bindparam("by"),
        available_at=bindparam("now"),
        queued=False,
        exact=True,
    )
)
_ADMIT = (
    update(pool_entries)
    .where(in_ids(entry.execution_id))
    .values(admitted=True, since=bindparam("now"))
)


class _Head(NamedTuple):
    """The first entries of a pool's queue."""

    capacity: int
    """How many executions may start."""
    runnable: Sequence[Any]
    waiting: int
    ended: Sequence[str]
    """The ids of executions that no longer wait."""
    has_more: bool


class PoolAdmission:
    """Claims waiting executions in queue order, as far as their pools' limits allow."""

    def __init__(self, conn: Connection, request: ClaimRequest, budget: PayloadBudget) -> None:
        self._conn = conn
        self._request = request
        self._budget = budget
        self._expiries_left = CHUNK
        self._uncleared: list[PoolKey] = []
        """The locked pools whose ended entries have yet to be deleted."""
        self.claims: list[Claim] = []
        self.cancelled: list[Execution] = []
        self.has_waiters = False
        self.wake_at: Millis | None = None
        """When to claim again; ``None`` if only the end of an attempt can free a slot."""

    def admit_arrivals(self, arrivals: Sequence[Claim], limit: int) -> list[Claim]:
        """Claim the locked, pending executions whose pools have a slot and no queue.

        Returns the others, which must join the queues. If ``limit`` is scarce, all must, so that
        the pools share it. Likewise if one has a long body, which the budget has to admit.
        """
        if not 0 < 2 * len(arrivals) <= limit or any(
            unread_body_size(arrival.execution.input) for arrival in arrivals
        ):
            return list(arrivals)
        now, by_pool = self._request.now, defaultdict(list)
        for arrival in sorted(
            arrivals, key=lambda new: (queue_due(new.execution, now), new.execution.id)
        ):
            by_pool[arrival.job.namespace, arrival.job.spec.pool or ""].append(arrival)
        states = self._lock_pools(list(by_pool)[:MAX_POOLS])
        admitted: dict[PoolKey, list[Claim]] = {}
        for key, state in states.items():
            cutoff, own = state.load.expiry_cutoff, by_pool[key]
            if state.first_due is None and (
                cutoff is None or queue_due(own[0].execution, now) > cutoff
            ):
                count = state.load.free_slots(len(own))
                admitted[key], by_pool[key] = own[:count], own[count:]
        starting = [arrival for own in admitted.values() for arrival in own]
        add_admitted(self._conn, starting, now)
        self._start(admitted, states)
        return [arrival for own in by_pool.values() for arrival in own]

    def admit(self, limit: int) -> None:
        """Cancel expired executions, and claim up to ``limit`` others, shared between the pools."""
        conn, now = self._conn, self._request.now
        self._clear_ended_entries()
        ready: list[tuple[Millis, PoolKey]] = []
        scope = self._request.scope
        for key, state in load_pools_in_use(conn, now).items():
            if scope is not None and key[0] in scope.skipped_namespaces:
                continue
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
        states = self._lock_pools(keys)
        self._clear_ended_entries()
        if len(states) < len(ready):
            self._schedule_next_claim(now + LOCKED_RETRY)
        keys = [key for key in keys if key in states and states[key].first_due is not None]
        heads: dict[PoolKey, _Head] = {}
        for index, key in enumerate(keys):
            share = -(-limit // (len(keys) - index))
            heads[key] = self._read_head(key, states[key].load.free_slots(min(share, CHUNK)))
            limit -= len(heads[key].runnable)
        delete_entries(conn, [run_id for head in heads.values() for run_id in head.ended])
        admitted = self._lock_waiters({key: head.runnable for key, head in heads.items()})
        if ids := [claim.execution.id for own in admitted.values() for claim in own]:
            conn.execute(_ADMIT, {"ids": ids, "now": now})
        loads = self._start(admitted, states)
        for key, head in heads.items():
            count, load = len(admitted.get(key, ())), loads[key]
            if head.waiting > count or head.has_more:
                progressed = count or head.ended or not head.capacity
                self._schedule_next_claim(
                    now + 1 if progressed and load.free_slots(1) else load.wait_ends_at
                )

    def _lock_pools(self, keys: Sequence[PoolKey]) -> dict[PoolKey, PoolState]:
        """Lock and load the pools that nobody else has locked."""
        locked = [(row[0], row[1]) for row in self._conn.execute(_LOCK_POOLS, {"keys": keys})]
        states = load_pools_in_use(self._conn, self._request.now, locked) if locked else {}
        self._uncleared += [key for key, state in states.items() if state.has_ended_entries]
        return states

    def _clear_ended_entries(self) -> None:
        """Call this after adding entries: a retry's entry waits for another node's deletion."""
        if self._uncleared:
            self._conn.execute(_DELETE_RELEASED, {"keys": self._uncleared})
            self._uncleared = []

    def _start(
        self, admitted: Mapping[PoolKey, Sequence[Claim]], states: Mapping[PoolKey, PoolState]
    ) -> dict[PoolKey, PoolLoad]:
        """Claim locked executions and charge their pools' rates; return the pools' new loads."""
        now, owner = self._request.now, self._request.incarnation
        loads = {key: state.load for key, state in states.items()}
        ids, buckets = [], []
        for key, own in admitted.items():
            for claim in own:
                run = replace(
                    claim.execution,
                    state=State.CLAIMED,
                    owner=owner,
                    available_at=now,
                    queued=False,
                    exact=True,
                )
                self.claims.append(Claim(execution=run, job=claim.job))
                ids.append(run.id)
            loads[key] = loads[key].with_started_attempts(len(own))
            if own and (bucket := loads[key].bucket) is not None:
                buckets.append(
                    {"namespace": key[0], "pool": key[1], "level": bucket.level, "at": bucket.at}
                )
        if ids:
            self._conn.execute(_CLAIM, {"ids": ids, "by": owner, "now": now})
        upsert_rows(self._conn, pool_buckets, buckets)
        return loads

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

    def _read_head(self, key: PoolKey, capacity: int) -> _Head:
        rows = self._read_queue_head(key, capacity + EXTRA_ENTRIES)
        waiting, offered = [row for row in rows if row.waits], {None, *self._request.capabilities}
        return _Head(
            capacity=capacity,
            # Executions that only other nodes can run keep their slots, or they would starve.
            runnable=[row for row in waiting[:capacity] if row.capability in offered],
            waiting=len(waiting),
            ended=[row.execution_id for row in rows if not row.waits],
            has_more=len(rows) == capacity + EXTRA_ENTRIES,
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
            offered.update(node_from_row(row._asdict()).capabilities)
        runnable = or_(_CAPABILITY.is_(None), _CAPABILITY.in_(sorted(offered)))
        return conn.execute(query.where(runnable), parameters).all()

    def _lock_waiters(self, heads: Mapping[PoolKey, Sequence[Any]]) -> dict[PoolKey, list[Claim]]:
        """Lock the executions of queue entries, and return those that may start."""
        conn, now = self._conn, self._request.now
        pools = {row.execution_id: key for key, rows in heads.items() for row in rows}
        if not (waiters := [row for rows in heads.values() for row in rows]):
            return {}
        rows = conn.execute(_LOCK_WAITERS, {"ids": [waiter.execution_id for waiter in waiters]})
        locked = {row.id: row for row in rows}
        queued = [
            locked[waiter.execution_id] for waiter in waiters if waiter.execution_id in locked
        ]
        # A job that is being edited is skipped, so that its old definition does not run.
        job_ids = sorted({waiter.job_id for waiter in waiters})
        versions = {row.id: row.version for row in conn.execute(_LOCK_JOBS, {"ids": job_ids})}
        definitions, whole, _ = self._budget.load(versions, queued, from_pools=True)
        by_id = {row[0]: row for row in whole}
        claims: dict[PoolKey, list[Claim]] = defaultdict(list)
        cancelled: list[Execution] = []
        released: list[str] = []
        for waiter in waiters:
            row = by_id.get(waiter.execution_id)
            if row is None or waiter.job_id not in versions:
                self._schedule_next_claim(now + LOCKED_RETRY)
                continue
            execution = try_decode_execution(row)
            job, key = definitions.get(waiter.job_id), pools[waiter.execution_id]
            if execution is None or job is None or job.spec.pool != key[1]:
                released.append(waiter.execution_id)
            elif (reason := cancellation_reason(execution, job)) is not None:
                cancelled.append(close_execution(execution, State.CANCELLED, reason, now))
            else:
                claims[key].append(Claim(execution=execution, job=job))
        if released:
            # Unreadable, or moved since the queue was read: the ordinary claim deals with them.
            delete_entries(conn, released)
            conn.execute(
                update(executions).where(executions.c.id.in_(released)).values(available_at=now)
            )
        write_execution_states(conn, cancelled)
        self.cancelled += cancelled
        return claims
