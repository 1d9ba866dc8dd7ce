"""A change of a job reaches any number of waiting runs, in steps of a bounded size."""

import random

import pytest

from tests.store.rows import sql
from tests.support.build import HOUR, NOW, SECOND, at, failed_attempt, job, triggered
from tests.support.scale import scaled
from tests.support.store import drive
from tests.support.store.drive import add, change, claim, claim_all, join, pause, resume, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.lifecycle import plan_delete
from tocsin.domain.jobs.model import DeliveryMode, Overlap
from tocsin.store.sql.changes import job_changes
from tocsin.store.sql.executions import store as executions_store
from tocsin.store.sql.pools import expiry_and_purge

LONG = RunContext(params={f"p{number}": "é" * 1_000 for number in range(20)})


@pytest.fixture(autouse=True)
async def _prepared(store, monkeypatch):
    monkeypatch.setattr(job_changes, "MAX_REVISED", 3)
    monkeypatch.setattr(job_changes, "MIN_REVISED", 1)
    await join(store)
    await put_pool(store, concurrency=0)


async def queue_up(store, count, name="job", each=lambda _: {}, **fields):
    target = job(name, at(NOW + HOUR), **fields)
    await add(store, target)
    runs = [triggered(target, NOW - count + number, **each(number)) for number in range(count)]
    for run in runs:
        await trigger(store, run)
    return target, runs


async def finish(store, target):
    """Return how many runs each remaining step ends."""
    counts = []
    while (ended := await store.continue_change(target.id, now=NOW)) is not None:
        counts.append(len(ended))
    assert not await store.list_operations()
    return counts


async def reasons(store, runs):
    return [(await drive.stored(store, run)).reason for run in runs]


async def test_a_pause_cancels_the_oldest_runs_at_once_and_the_others_in_steps(store):
    target, runs = await queue_up(store, 8)
    await pause(store, target)
    assert await reasons(store, runs) == [Reason.PAUSED] * 3 + [None] * 5
    assert [operation.subject for operation in await store.list_operations()] == [target.id]
    assert await finish(store, target) == [3, 2]
    assert await reasons(store, runs) == [Reason.PAUSED] * 8
    assert (await store.stats(since=0, now=NOW)).totals.cancelled == 8


async def test_a_step_takes_fewer_runs_with_long_parameters(store, monkeypatch):
    monkeypatch.setattr(job_changes, "MAX_REVISED", 50)
    target, runs = await queue_up(store, 7, each=lambda _: {"context": LONG})
    await pause(store, target)
    assert await finish(store, target) == [2, 2, 1]
    assert [(await drive.stored(store, run)).context for run in runs] == [LONG] * 7


@pytest.mark.slow(except_for=["sqlite-replace-None"])
@pytest.mark.parametrize("pool", [None, "open"])
@pytest.mark.parametrize("overlap", [Overlap.QUEUE, Overlap.SKIP, Overlap.REPLACE])
async def test_no_run_starts_between_the_steps(store, overlap, pool):
    await put_pool(store, "open", concurrency=0)
    target, _ = await queue_up(store, 8, pool=pool)
    if pool:
        await claim_all(store)
    await put_pool(store, "open", concurrency=10)
    await change(store, target, overlap=overlap)
    _, (other,) = await queue_up(store, 1, "other")
    claimed = await claim(store)
    assert [each.execution.id for each in claimed.claims] == [other.id]
    assert claimed.wake_at < NOW + SECOND
    await finish(store, target)
    assert len(await claim_all(store)) == 1


@pytest.mark.parametrize("position", [0, 5])
async def test_a_damaged_run_does_not_stop_a_change(store, position):
    target, runs = await queue_up(store, 8)
    damaged = runs.pop(position).fire_time
    await sql(store, f"UPDATE executions SET attempts = '[' WHERE fire_time = {damaged}")
    await pause(store, target)
    await finish(store, target)
    assert await reasons(store, runs) == [Reason.PAUSED] * 7


async def test_a_damaged_revision_does_not_hold_its_job(store):
    target, runs = await queue_up(store, 8)
    await change(store, target, overlap=Overlap.QUEUE)
    await sql(store, "UPDATE unfinished_operations SET state = '['")
    await finish(store, target)
    # The first claim queues the runs that the revision has not reached.
    claims = [*await claim_all(store), *await claim_all(store)]
    assert [claim.execution.id for claim in claims] == [runs[0].id]


async def test_a_later_change_completes_the_pause_and_spares_new_runs(store):
    target, runs = await queue_up(store, 8)
    target = await resume(store, await pause(store, target))
    await trigger(store, new := triggered(target))
    assert not await claim_all(store)
    target = await change(store, target, pool="db")
    await finish(store, target)
    assert await reasons(store, [*runs, new]) == [Reason.PAUSED] * 8 + [None]


async def test_all_runs_leave_a_closed_pool_with_their_job(store):
    target, runs = await queue_up(store, 8, pool="db")
    assert not await claim_all(store)
    await finish(store, await change(store, target, pool=None))
    assert [each.execution.id for each in await claim_all(store)] == [run.id for run in runs]


async def test_replace_keeps_only_the_newest_run(store):
    target, runs = await queue_up(store, 8, overlap=Overlap.QUEUE)
    await finish(store, await change(store, target, overlap=Overlap.REPLACE))
    assert await reasons(store, runs) == [Reason.REPLACED] * 7 + [None]
    assert [each.execution.id for each in await claim_all(store)] == [runs[-1].id]


@pytest.mark.slow(except_for=["sqlite-0"])
@pytest.mark.parametrize("seed", range(scaled(12)))
async def test_steps_have_the_result_of_one_transaction(store, monkeypatch, seed):
    outcomes = []
    for size in (500, 2):
        monkeypatch.setattr(job_changes, "MAX_REVISED", size)
        rng = random.Random(seed)

        def each(_number, rng=rng):
            return {"attempts": (failed_attempt(),)} if rng.random() < 0.3 else {}

        old = rng.choice([Overlap.ALLOW, Overlap.QUEUE])
        target, runs = await queue_up(store, 7, f"size-{size}", each, overlap=old)
        await claim(store, limit=seed % 2, exact_limit=seed % 2)
        new = rng.choice([overlap for overlap in Overlap if overlap is not old])
        delivery = rng.choice(list(DeliveryMode))
        target = await change(store, target, overlap=new, delivery=delivery)
        await finish(store, target)
        stored = [await drive.stored(store, run) for run in runs]
        # `replace` may queue its last run, which starts as soon as none is running.
        outcomes.append(
            [(run.state, run.reason, run.queued or new is Overlap.REPLACE) for run in stored]
        )
        await finish(store, await drive.delete(store, target))
    assert outcomes[0] == outcomes[1]


async def test_a_transaction_that_changes_several_jobs_has_one_limit(store):
    queues = [await queue_up(store, 2, name) for name in "abc"]
    views = [await store.get_job("default", target.id, now=NOW) for target, _ in queues]
    deletions = [plan_delete(view, now=NOW) for view in views]
    ended = await store.delete_runner("default", "host", deletions=deletions)
    assert sum(map(len, ended.values())) == 2 + 1 + 1
    for operation in await store.list_operations():
        await store.continue_operation(operation, now=NOW)
    for _, runs in queues:
        assert await reasons(store, runs) == [Reason.DELETED] * 2


async def test_a_new_run_waits_for_those_that_it_could_not_replace(store, monkeypatch):
    monkeypatch.setattr(executions_store, "MAX_REPLACED", 2)
    target, _ = await queue_up(store, 9)
    target = await change(store, target, overlap=Overlap.REPLACE)
    new, replaced = await trigger(store, triggered(target))
    assert (len(replaced), new.state, new.queued) == (2, State.PENDING, True)


async def test_a_purge_cancels_a_long_queue_in_steps_and_starts_none(store, monkeypatch):
    monkeypatch.setattr(expiry_and_purge, "CHUNK", 3)
    _, runs = await queue_up(store, 8, pool="db", overlap=Overlap.QUEUE)
    counts = []
    while not await claim_all(store) and (
        purged := await store.purge_pool("default", "db", since=NOW + SECOND, now=NOW)
    ):
        counts.append(len(purged))
    assert counts == [3, 3, 2]
    assert await reasons(store, runs) == [Reason.PURGED] * 8
