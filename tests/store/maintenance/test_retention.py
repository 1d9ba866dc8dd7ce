"""Deletion of expired history."""

import pytest

from tests.store.rows import FAR, history_at
from tests.support.build import (
    DAY,
    HOUR,
    NO_LIMITS,
    NOW,
    every,
    job,
    new_job,
    request,
    succeed,
    triggered,
)
from tests.support.store.drive import (
    add,
    claim_one,
    delete,
    executions,
    ids,
    jobs,
    join,
    record,
    trigger,
    view,
)
from tocsin.domain.executions.model import State
from tocsin.domain.executions.retention import Retention
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import IdempotentRequest, Store


async def delete_all(store: Store, before: Millis) -> int:
    """Delete until nothing is left to delete; how many executions went."""
    count = 0
    while deleted := await store.delete_history(before=before, limit=100):
        count += deleted
    return count


# --- retention ----------------------------------------------------------------------------------


async def test_ended_executions_with_an_older_fire_time_are_deleted(store: Store) -> None:
    rows = await history_at(store, job(), NOW, NOW + 1, NOW + 2)
    assert await store.delete_history(before=NOW + 2, limit=100) == 2
    assert ids(await executions(store)) == {rows[2].id}
    assert await store.get_execution(rows[0].id) is None
    assert await store.delete_history(before=NOW + 2, limit=100) == 0


@pytest.mark.parametrize("state", [State.SUCCEEDED, State.FAILED, State.CANCELLED, State.SKIPPED])
async def test_executions_that_ended_in_any_way_are_deleted(store: Store, state: State) -> None:
    await history_at(store, job(), NOW, state=state)
    assert await store.delete_history(before=NOW + 1, limit=100) == 1
    assert await executions(store) == []


async def test_no_more_than_the_limit_are_deleted_the_oldest_first(store: Store) -> None:
    await history_at(store, job(), *(NOW + n * 7 % 10 for n in range(10)))
    assert await store.delete_history(before=NOW + 9, limit=4) == 4
    left = [one.fire_time - NOW for one in await executions(store, ascending=True)]
    assert left == [4, 5, 6, 7, 8, 9]
    deleted = [await store.delete_history(before=NOW + 9, limit=4) for _ in range(3)]
    assert deleted == [4, 1, 0]


async def test_a_large_batch_deletes_as_many_as_its_limit(store: Store) -> None:
    rows = await history_at(store, job(), *range(NOW, NOW + 1_210))
    assert await store.delete_history(before=FAR, limit=1_200) == 1_200
    assert ids(await executions(store)) == ids(rows[1_200:])


async def test_live_executions_are_never_deleted(store: Store) -> None:
    of = job(schedule=every(HOUR))
    await add(store, of)
    await join(store)
    claimed = await claim_one(store)
    await trigger(store, triggered(of))
    await delete_all(store, FAR)
    assert ids(await executions(store)) == {claimed.execution.id, triggered(of).id}


async def test_old_live_executions_do_not_hide_younger_ended_ones(store: Store) -> None:
    of = job()
    await history_at(store, of, NOW + 5)
    for n in range(5):
        await trigger(store, triggered(of, NOW + n))
    assert await store.delete_history(before=NOW + 6, limit=1) == 1


async def test_a_job_outlives_its_history(store: Store) -> None:
    of = job()
    await history_at(store, of, NOW)
    before = await view(store, of, now=FAR)
    await delete_all(store, FAR)
    after = await view(store, of, now=FAR)
    assert (after.job, after.next_fire_at) == (before.job, before.next_fire_at)
    assert after.last_execution is None


async def test_a_tombstone_goes_with_its_last_execution(store: Store) -> None:
    of = job("report")
    await history_at(store, of, NOW, NOW + 9)
    gone = await delete(store, (await view(store, of)).job)
    await delete_all(store, NOW + 5)
    assert (await view(store, gone)).job == gone
    await delete_all(store, FAR)
    assert await store.get_job("default", gone.id, now=FAR) is None
    assert await store.get_jobs([gone.id]) == {}
    assert await jobs(store, statuses=tuple(JobStatus)) == []


async def test_a_tombstone_waits_for_a_call_under_way(store: Store) -> None:
    of = job(schedule=every(HOUR))
    await add(store, of)
    await join(store)
    claimed = await claim_one(store)
    gone = await delete(store, of)
    await delete_all(store, FAR)
    assert (await view(store, gone)).job == gone
    await record(store, succeed(claimed, NOW))
    await store.trim_job_histories(now=FAR, default=Retention(executions=DAY), start=None, limit=9)
    assert await store.get_job("default", gone.id, now=FAR) is None


@pytest.mark.parametrize("status", [s for s in JobStatus if s is not JobStatus.DELETED])
async def test_a_job_that_was_not_deleted_stays_without_any_history(
    store: Store, status: JobStatus
) -> None:
    of = job(status=status)
    await add(store, of)
    await delete_all(store, FAR)
    assert (await view(store, of)).job == of


async def test_a_name_stays_with_its_new_owner_when_the_tombstone_goes(store: Store) -> None:
    old = job("report")
    await history_at(store, old, NOW)
    await delete(store, (await view(store, old)).job)
    new = job("report", id=job().id, tags=("x",))
    await add(store, new)
    await delete_all(store, FAR)
    assert [one.job for one in await jobs(store, tags=("x",), text="report")] == [new]


async def test_old_tallies_are_deleted(store: Store) -> None:
    await history_at(store, job(), NOW, NOW + 2 * HOUR)
    await delete_all(store, NOW + HOUR)
    stats = await store.stats(since=NOW, now=NOW + 3 * HOUR)
    assert [minute for minute, _ in stats.minutes] == [NOW + 2 * HOUR]
    assert stats.totals.succeeded == 1


async def test_idempotency_keys_are_kept_for_a_day(store: Store) -> None:
    await store.create_jobs([new_job(job())], limits=NO_LIMITS, request=request("k"))

    async def repeat(key: str) -> IdempotentRequest | None:
        return await store.create_jobs(
            [new_job(job())], limits=NO_LIMITS, request=request(key, created_at=NOW)
        )

    await delete_all(store, NOW)
    assert await repeat("k") == request("k")
    await delete_all(store, NOW + 40 * DAY)
    assert await repeat("k") is None


async def test_with_nothing_to_delete_nothing_is_deleted(store: Store) -> None:
    assert await store.delete_history(before=FAR, limit=100) == 0
