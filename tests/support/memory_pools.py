"""Pools in the model of the store."""

from dataclasses import dataclass, replace

from tocsin.domain.execution import State, execution_id
from tocsin.domain.pools import Pool, PoolLoad, WaitReason
from tocsin.store.port import Claim
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.pools import SHOWN_HOLDERS, PoolEntry, PoolUsage, PoolWait


@dataclass(frozen=True, kw_only=True)
class Entry:
    """An execution's place in a pool."""

    key: tuple[str, str]
    due: int
    since: int
    admitted: bool = False


def members(state, key, *, waiting):
    """The executions that wait for a pool or hold its slots, in order."""
    found = [
        (one, entry)
        for one in state.all_live()
        if (entry := state.pool_entries.get(one.id)) and entry.key == key
        if (one.waits_for_pool if waiting else entry.admitted and one.state is State.CLAIMED)
    ]
    found.sort(key=lambda pair: (0 if waiting else pair[1].since, pair[1].due, pair[0].id))
    return [one for one, _ in found]


def load(state, key, now):
    """A pool's load, or ``None`` if it is missing."""
    document = state.documents.get((DocumentKind.POOL, *key))
    return document and PoolLoad(
        pool=Pool.from_json(document.data),
        running=len(members(state, key, waiting=False)),
        bucket=state.pool_buckets.get(key),
        paused=key in state.paused_pools,
        held_until=state.pool_holds.get(key),
        now=now,
    )


def queues(state):
    """The pools that executions wait for, the one with the oldest first."""
    entries = [state.pool_entries[one.id] for one in state.all_live() if one.waits_for_pool]
    return list(dict.fromkeys(one.key for one in sorted(entries, key=lambda one: one.due)))


def best_place(state, replaced):
    """The place that a replacement inherits, if any."""
    entries = [state.pool_entries[one.id] for one in replaced if one.waits_for_pool]
    return min(entries, key=lambda one: one.due, default=None)


def join_queue(state, execution, pool, now, place=None):
    """Make a due execution wait for a pool, and return it."""
    due = execution.available_at if execution.attempts else execution.due
    entry = place or Entry(key=(execution.namespace, pool), due=due, since=now)
    state.put(state.pool_entries, execution.id, entry)
    waiter = replace(execution, available_at=None, queued=False, exact=True)
    state.put_execution(waiter)
    return waiter


def expired(state, now):
    """The waiting executions that have expired."""
    return [
        one
        for key in queues(state)
        if (pool := load(state, key, now)) and pool.pool.expire_after
        for one in members(state, key, waiting=True)
        if now - max(one.due, state.pool_entries[one.id].since) >= pool.pool.expire_after
    ]


def admit(state, request, limit):
    """Claim waiting executions; return the claims, and the times at which to claim again."""
    now, claims, again = request.now, [], []
    own = {None, *request.capabilities}
    offered = own.union(
        *(node.capabilities or () for node in state.nodes.values() if node.lease_until >= now)
    )
    loads = {key: pool for key in queues(state) if (pool := load(state, key, now))}
    ready = [key for key, pool in loads.items() if pool.free_slots(1)]
    for index, key in enumerate(ready):
        share = -((len(claims) - limit) // (len(ready) - index))
        waiting = [
            (one, job)
            for one in members(state, key, waiting=True)
            if one.lane not in request.busy_lanes and one.job_id not in request.busy_jobs
            if (job := state.jobs[one.job_id]).spec.target.required_capability in offered
        ]
        head = waiting[: loads[key].free_slots(share)]
        taken = [(one, job) for one, job in head if job.spec.target.required_capability in own]
        for one, job in taken:
            claimed = replace(one, state=State.CLAIMED, owner=request.incarnation, available_at=now)
            state.put_execution(claimed)
            entry = replace(state.pool_entries[one.id], admitted=True, since=now)
            state.put(state.pool_entries, one.id, entry)
            claims.append(Claim(execution=claimed, job=job))
        after = loads[key] = loads[key].with_started_attempts(len(taken))
        if taken and after.bucket is not None:
            state.put(state.pool_buckets, key, after.bucket)
        if len(waiting) > len(taken) and (taken or not share) and after.free_slots(1):
            again.append(now + 1)
    again += [loads[key].wait_ends_at for key in queues(state) if key in loads]
    return claims, [at for at in again if at is not None]


def without_waiting(state, timers, now):
    """The timers whose fires need not wait for a pool, even if no attempt ends."""
    loads, kept = {}, []
    for timer in sorted(timers, key=lambda one: execution_id(one.job_id, one.due_at)):
        job = state.jobs[timer.job_id]
        if job.spec.pool:
            key = (job.namespace, job.spec.pool)
            pool = loads.get(key) or load(state, key, now)
            pool = pool and replace(pool, now=timer.due_at)
            if not pool or key in queues(state) or not pool.free_slots(1):
                continue
            loads[key] = pool.with_started_attempts(1)
        kept.append(timer)
    return kept


def hold(state, result):
    """Hold back an execution's pool, if its last response asked for that."""
    until = result.attempts[-1].holds_pool_until if result.attempts else None
    if until and (entry := state.pool_entries.get(result.id)):
        state.put(state.pool_holds, entry.key, max(until, state.pool_holds.get(entry.key, 0)))


def move_job(state, job, now):
    """Take a job's unfinished executions along to its new pool, or to none."""
    for one in state.live_of(job.id):
        entry = state.pool_entries.get(one.id)
        state.put_execution(
            replace(
                one,
                available_at=now if one.waits_for_pool else one.available_at,
                exact=one.exact or job.spec.pool is not None,
            )
        )
        if one.state is State.CLAIMED and job.spec.pool and entry is None:
            entry = Entry(key=(job.namespace, job.spec.pool), due=one.due, since=now, admitted=True)
            state.put(state.pool_entries, one.id, entry)


def backlog(state, key, since):
    """The executions that a purge cancels."""
    waiting = members(state, key, waiting=True)
    waiting = [one for one in waiting if state.pool_entries[one.id].since <= since]
    job_ids = {one.job_id for one in waiting}
    return waiting + [one for one in state.all_live() if one.queued and one.job_id in job_ids]


def date_back(state, now):
    """Forget the times that a clock which was ahead has left."""
    for key, bucket in list(state.pool_buckets.items()):
        state.put(state.pool_buckets, key, replace(bucket, at=min(bucket.at, now)))
    for key, entry in list(state.pool_entries.items()):
        if entry.since > now:
            state.put(state.pool_entries, key, replace(entry, since=now, due=now))
    for key in list(state.pool_holds):
        state.drop(state.pool_holds, key)


def _listed(state, key, *, waiting):
    return [
        PoolEntry(
            execution_id=one.id,
            job_id=one.job_id,
            job_name=one.job_name,
            since=state.pool_entries[one.id].since,
        )
        for one in members(state, key, waiting=waiting)
    ]


class MemoryPools:
    """The methods of ``MemoryStore`` for documents and pools."""

    async def list_documents(self, namespace, *kinds):
        return [
            document
            for (kind, space, _), document in sorted(self.state.documents.items())
            if kind in kinds and namespace in {None, space}
        ]

    async def put_document(self, document, *, if_version, audit=()):
        async with self._transaction("put_document") as state:
            key = (document.kind, document.namespace, document.name)
            old = state.documents.get(key)
            if (old and old.version) != if_version:
                return False
            state.put(state.documents, key, document)
            state.note(audit)
            return True

    async def delete_document(self, kind, namespace, name, *, audit=()):
        async with self._transaction("delete_document") as state:
            if (kind, namespace, name) not in state.documents:
                return False
            state.drop(state.documents, (kind, namespace, name))
            if kind is DocumentKind.POOL:
                for table in (state.pool_buckets, state.pool_holds, state.paused_pools):
                    state.drop(table, (namespace, name))
            state.note(audit)
            return True

    async def set_pool_paused(self, namespace, name, *, paused, now, audit=()):
        async with self._transaction("set_pool_paused") as state:
            key = (namespace, name)
            if (DocumentKind.POOL, *key) not in state.documents:
                return
            if paused and key not in state.paused_pools:
                state.put(state.paused_pools, key, None)
                state.note(audit)
            elif not paused and (key in state.paused_pools or state.pool_holds.get(key, 0) > now):
                state.drop(state.paused_pools, key)
                state.drop(state.pool_holds, key)
                state.note(audit)

    async def pool_usage(self, namespace, *, now):
        async with self._transaction("pool_usage") as state:
            keys = {one.key for one in state.pool_entries.values()}
            usage = {}
            for key in keys.union(state.paused_pools, state.pool_holds):
                waiting, until = _listed(state, key, waiting=True), state.pool_holds.get(key, 0)
                usage[key] = PoolUsage(
                    running=len(members(state, key, waiting=False)),
                    waiting=len(waiting),
                    waiting_since=min((one.since for one in waiting), default=None),
                    paused=key in state.paused_pools,
                    held_until=until if until > now else None,
                )
            return {name: one for (space, name), one in usage.items() if space == namespace}

    async def pool_entries(self, namespace, name, *, limit):
        async with self._transaction("pool_entries") as state:
            key = (namespace, name)
            return tuple(_listed(state, key, waiting=one)[:limit] for one in (False, True))

    async def pool_wait(self, execution_id, *, now):
        async with self._transaction("pool_wait") as state:
            execution = state.executions.get(execution_id)
            if execution is None or not execution.waits_for_pool:
                return None
            entry = state.pool_entries[execution_id]
            pool = load(state, entry.key, now)
            reason = pool.wait_reason if pool else WaitReason.MISSING
            return PoolWait(
                pool=entry.key[1],
                reason=reason,
                since=entry.since,
                held_until=pool.held_until if reason is WaitReason.RETRY_AFTER else None,
                position=1 + members(state, entry.key, waiting=True).index(execution),
                holders=_listed(state, entry.key, waiting=False)[:SHOWN_HOLDERS],
            )

    async def jobs_using_pool(self, namespace, name, *, limit):
        async with self._transaction("jobs_using_pool") as state:
            return sorted(
                job.name
                for job in state.jobs.values()
                if (job.namespace, job.spec.pool) == (namespace, name) and job.status != "deleted"
                if job.status in {"active", "paused"} or state.live_of(job.id)
            )[:limit]
