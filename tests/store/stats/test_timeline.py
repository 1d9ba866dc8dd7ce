"""The queries behind the timeline."""

from dataclasses import replace

import pytest

from tests.store.rows import ended, history
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, at, every, execution, job, triggered
from tests.support.store.drive import add, change, claim_one, delete, join, pause, trigger
from tocsin.domain.executions.model import State
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobQuery, Store


async def test_a_survey_has_the_next_to_fire_first_then_the_newest_of_the_others(
    store: Store,
) -> None:
    late, soon = job("late", at(NOW + HOUR)), job("soon", at(NOW + MINUTE))
    first, second = job("first"), job("second")
    await add(store, late, soon, first, second, job("elsewhere", namespace="other"))
    await pause(store, first)
    await delete(store, second)
    query = JobQuery(statuses=tuple(JobStatus), limit=10)
    found = await store.list_scheduled_jobs(query)
    idle = sorted((first, second), key=lambda one: one.id, reverse=True)
    assert [(one.name, fire_at) for one, fire_at in found.jobs] == [
        ("soon", NOW + MINUTE),
        ("late", NOW + HOUR),
        *((one.name, None) for one in idle),
    ]
    assert found.total == 4


async def test_a_survey_says_how_many_it_left_out(store: Store) -> None:
    await add(store, *(job(f"{name}-report", tags=(name,)) for name in "abc"))
    found = await store.list_scheduled_jobs(JobQuery(limit=2))
    assert (len(found.jobs), found.total) == (2, 3)
    found = await store.list_scheduled_jobs(JobQuery(limit=2, text="B-rep"))
    assert ([one.name for one, _ in found.jobs], found.total) == (["b-report"], 1)
    found = await store.list_scheduled_jobs(JobQuery(limit=1, any_tags=("a", "c")))
    assert (len(found.jobs), found.total) == (1, 2)


async def test_executions_are_counted_step_by_step(store: Store) -> None:
    often, once, never = job("often", every(SECOND)), job("once"), job("never")
    rows = [ended(often, NOW + n * 10 * SECOND) for n in range(12)]
    rows[3] = ended(often, NOW + 30 * SECOND, State.FAILED)
    await history(store, often, *rows)
    await history(store, once, ended(once, NOW + 2 * MINUTE), ended(once, NOW + 3 * MINUTE))
    await add(store, never)
    ids, starts = [often.id, once.id, never.id], [NOW + 5 * SECOND, NOW + MINUTE, NOW + 2 * MINUTE]
    steps = await store.count_by_bucket(ids, starts, until=NOW + 3 * MINUTE, limit=4)
    # What is before the first step or from `until` on is in none.
    assert sorted((one.job_id, one.start, one.count, one.first_id) for one in steps) == sorted(
        [
            (often.id, starts[0], 4, rows[1].id),
            (often.id, starts[1], 4, rows[6].id),
            (once.id, starts[2], 1, execution(once, NOW + 2 * MINUTE).id),
        ]
    )
    (bad,) = await store.count_by_bucket(ids, starts, until=NOW + HOUR, limit=4, state=State.FAILED)
    assert (bad.job_id, bad.start, bad.count, bad.first_id) == (often.id, starts[0], 1, rows[3].id)
    assert await store.count_by_bucket([], starts, until=NOW + HOUR, limit=4) == []


async def test_the_newest_executions_of_each_bucket_are_counted_by_state(store: Store) -> None:
    own, other = job("own"), job("other")
    starts = [NOW + n * MINUTE for n in range(4)]
    await history(
        store,
        own,
        ended(own, NOW - 1),
        ended(own, NOW, State.FAILED),
        *(ended(own, NOW + n) for n in (1, 2, 3)),
        replace(ended(own, starts[1], State.SKIPPED), skipped_count=7),
        ended(own, starts[1] + 1, State.SKIPPED),
        ended(own, starts[2] - 1),
        ended(own, starts[3], State.CANCELLED),
        ended(own, NOW + HOUR, State.FAILED),
    )
    await history(store, other, *(ended(other, start, State.FAILED) for start in starts))
    samples = await store.sample_buckets(own.id, starts, until=NOW + HOUR, limit=3)
    zeros = dict.fromkeys(State, 0)
    assert [(one.counts, one.more, one.failed) for one in samples] == [
        (zeros | {State.SUCCEEDED: 3}, True, True),
        (zeros | {State.SUCCEEDED: 1, State.SKIPPED: 8}, False, False),
        (zeros, False, False),
        (zeros | {State.CANCELLED: 1}, False, False),
    ]
    assert await store.sample_buckets(own.id, [], until=NOW, limit=3) == []


@pytest.mark.parametrize("state", list(State))
async def test_jobs_that_ran_in_a_period_are_found_by_state(store: Store, state: State) -> None:
    one, other = job("one", at(NOW + DAY)), job("other", at(NOW + DAY))
    await add(store, one, other)
    if state.final:
        await change(store, one, closing=[ended(one, NOW, state)])
    else:
        await trigger(store, triggered(one))
    if state is State.CLAIMED:
        await join(store)
        await claim_one(store)
    ids = [one.id, other.id]
    assert await store.jobs_with_executions(ids, since=NOW, until=NOW + 1) == {one.id}
    assert await store.jobs_with_executions(ids, since=NOW + 1, until=NOW + HOUR) == set()
    assert await store.jobs_with_executions(ids, since=NOW - HOUR, until=NOW) == set()
    for asked in State:
        found = await store.jobs_with_executions(ids, since=NOW, until=NOW + 1, state=asked)
        assert found == ({one.id} if asked is state else set())
    (sample,) = await store.sample_buckets(one.id, [NOW], until=NOW + 1, limit=1)
    assert sample.counts == dict.fromkeys(State, 0) | {state: 1}
