"""Handing attempts over to workers, and finding them again."""

import pytest

from tests.support.build import HOUR, NOW, at, fail, job, succeed
from tests.support.store.drive import add, claim_one, join, record
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.deferred.settings import Deferral


@pytest.fixture(autouse=True)
async def node(store):
    await join(store)


async def claimed(store, time=NOW, **fields):
    await add(store, job(schedule=at(time), **fields))
    return await claim_one(store, time)


async def defer(store, claim, incarnation="inc-a", **fields):
    attempt = DeferredAttempt(
        execution_id=claim.execution.id,
        namespace=claim.job.namespace,
        job_id=claim.job.id,
        deferral=Deferral(pickup_timeout=HOUR),
        node="node-a",
        started_at=NOW,
        start_by=NOW + HOUR,
        **{"number": 1, "phase": Phase.WAITING, "review_at": NOW + HOUR, **fields},
    )
    return (await store.defer_attempts(incarnation, [(attempt, claim.job.version)])).executions[0]


@pytest.mark.parametrize(
    ("incarnation", "number", "accepted"),
    [("inc-a", 2, True), ("inc-b", 2, False), ("inc-a", 1, False), ("inc-a", 3, False)],
)
async def test_only_the_owner_defers_and_only_the_next_attempt(
    store, incarnation, number, accepted
):
    await record(store, retry := fail(await claimed(store), NOW))
    claim = await claim_one(store, retry.available_at)

    assert bool(await defer(store, claim, incarnation, number=number)) is accepted


async def test_a_finished_run_cannot_be_deferred(store):
    claim = await claimed(store)
    await record(store, succeed(claim, NOW))

    assert await defer(store, claim, number=2) is None


async def test_a_hand_over_can_be_repeated_only_with_its_token(store):
    claim = await claimed(store)

    accepted = [bool(await defer(store, claim, token_hash=token)) for token in "aba"]

    assert accepted == [True, False, True]


@pytest.mark.parametrize(
    ("query", "expected"), [({}, [2, 3, 4]), ({"worker": "a"}, [2, 4]), ({"limit": 2}, [2, 3])]
)
async def test_runs_are_listed_by_namespace_phase_and_worker_oldest_first(store, query, expected):
    await defer(store, await claimed(store, namespace="ops"), phase=Phase.RUNNING, worker="a")
    await defer(store, await claimed(store, NOW + 1))
    for time, worker in enumerate("aba", NOW + 2):
        await defer(store, await claimed(store, time), phase=Phase.RUNNING, worker=worker)

    runs = await store.list_runs("default", Phase.RUNNING, **query)

    assert [run.execution.fire_time - NOW for run in runs] == expected


@pytest.mark.parametrize(("namespace", "count"), [(None, 3), ("a", 1), ("b", 2)])
async def test_stats_count_the_attempts_that_no_runner_has_taken(store, namespace, count):
    for name in "abb":
        await defer(store, await claimed(store, namespace=name))
    await defer(store, await claimed(store, namespace="a"), phase=Phase.RUNNING)

    assert (await store.stats(since=NOW, now=NOW, namespace=namespace)).waiting_for_runner == count


@pytest.mark.parametrize(("limit", "expected"), [(1, [1]), (9, [0, 1])])
async def test_the_attempts_that_are_longest_due_are_checked_first(store, limit, expected):
    for time, review_after in enumerate([10, 9, 11], NOW):
        await defer(store, await claimed(store, time), review_at=NOW + review_after)

    checked = await store.check_run_timeouts(now=NOW + 10, limit=limit)

    assert [update.run.execution.fire_time - NOW for update in checked] == expected


@pytest.mark.parametrize(("limit", "expected"), [(9, [1, 1, 2, 2]), (2, [1, 1])])
async def test_upcoming_attempts_merge_claims_and_timers_within_the_period(store, limit, expected):
    claims = [await claimed(store, NOW + offset) for offset in range(4)]
    await add(store, *(job(schedule=at(NOW + offset)) for offset in range(4)))
    lane, period = claims[0].job.spec.lane, {"after": NOW, "until": NOW + 2, "limit": limit}

    found = await store.upcoming_attempts(lane, **period)

    assert [attempt.due_at - NOW for attempt in found] == expected
    assert not await store.upcoming_attempts(lane + 1, **period)


async def test_a_claimed_retry_is_upcoming_with_its_own_time_and_number(store):
    await record(store, retry := fail(await claimed(store), NOW))
    await claim_one(store, retry.available_at)

    (found,) = await store.upcoming_attempts(retry.lane, after=NOW, until=NOW + HOUR, limit=9)

    assert (found.number, found.due_at) == (2, retry.available_at)
