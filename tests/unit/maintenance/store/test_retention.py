"""Which executions outlast their retention."""

import pytest

from tests.store.rows import ended, history
from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NOW,
    job,
)
from tests.support.store.drive import (
    add,
    change,
)
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.retention import LATE_END, Retention
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.jobs.model import JobStatus

LATER = NOW + 2 * DAY
SHORT_SUCCESSES = Retention(executions=30 * DAY, successes=DAY)


async def trim(store, default=SHORT_SUCCESSES, *, now=LATER, limit=100):
    start = None
    while start := await store.trim_job_histories(
        now=now, default=default, start=start, limit=limit
    ):
        pass


def kept(store):
    return sorted(run.fire_time - NOW for run in store.executions.values())


async def deleted_job_with(store, of, *runs):
    """Such a job's newest executions are not spared."""
    await add(store, of)
    await change(store, of, closing=runs, status=JobStatus.DELETED)


async def test_a_run_that_ended_late_counts_from_its_end(store):
    of, late = job(), LATER + LATE_END
    await history(
        store, of, ended(of, NOW, finished_at=late - 1), ended(of, NOW + 1, finished_at=late)
    )

    await store.delete_history(before=LATER, limit=9)

    assert kept(store) == [1]


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (State.FAILED, [0, 1]),
        (State.CANCELLED, [0, 1]),
        (State.SKIPPED, [0, 1]),
        (State.SUCCEEDED, [0]),
    ],
)
async def test_a_rerun_stays_as_long_as_an_earlier_unsuccessful_run_of_its_job(
    store, state, expected
):
    of, other = job(), job()
    await history(
        store,
        of,
        ended(of, NOW, state, finished_at=LATER + DAY),
        ended(of, NOW + 1, original_fire_time=NOW),
    )
    await history(store, other, ended(other, NOW + 2, original_fire_time=NOW))

    await store.delete_history(before=LATER, limit=9)

    assert kept(store) == expected


@pytest.mark.parametrize("limit", [1, 2, 100])
async def test_each_job_gets_its_own_retention_in_batches_of_any_size(store, limit):
    for of in (job(retention=HOUR), job(), job(retention=3 * DAY)):
        await history(store, of, ended(of, NOW), ended(of, NOW + DAY - 1), ended(of, NOW + DAY))

    await trim(store, Retention(executions=DAY), limit=limit)

    assert kept(store) == [0, DAY - 1, DAY, DAY]


async def test_the_retention_of_successes_spares_other_results_retries_and_backfills(store):
    of = job()
    await deleted_job_with(
        store,
        of,
        failed := ended(of, NOW, State.FAILED),
        ended(of, NOW + 1, State.CANCELLED),
        ended(of, NOW + 2, State.SKIPPED),
        ended(of, NOW + 3, retry_of=failed.id),
        ended(of, NOW + 4, trigger=TriggerKind.BACKFILL),
        ended(of, NOW + 5, trigger=TriggerKind.MANUAL),
        ended(of, NOW + DAY - 1),
        ended(of, NOW + DAY),
    )

    await trim(store)

    assert kept(store) == [0, 1, 2, 3, 4, DAY]


@pytest.mark.parametrize(("minute", "stays"), [(-1, False), (0, True), (2, True), (3, False)])
async def test_a_success_stays_with_a_skipped_range_that_has_its_period(store, minute, stays):
    of = job()
    skipped = ended(
        of,
        NOW,
        State.SKIPPED,
        reason=Reason.MISFIRE,
        skipped_count=3,
        skipped_until=NOW + 2 * MINUTE,
    )
    await deleted_job_with(
        store, of, skipped, ended(of, NOW + HOUR, original_fire_time=NOW + minute * MINUTE)
    )

    await trim(store)

    assert (HOUR in kept(store)) is stays


@pytest.mark.parametrize(("since", "expected"), [(NOW - 1, [0, HOUR]), (NOW, [0])])
async def test_a_window_stays_only_with_a_failure_after_its_start(store, since, expected):
    of = job()
    await deleted_job_with(
        store,
        of,
        ended(of, NOW, State.FAILED),
        ended(of, NOW + HOUR, context=RunContext(since=since)),
    )

    await trim(store)

    assert kept(store) == expected


async def test_a_failure_that_ended_late_does_not_keep_later_successes(store):
    of = job()
    await deleted_job_with(
        store, of, ended(of, NOW, State.FAILED, finished_at=LATER), ended(of, NOW + 1)
    )

    await trim(store)

    assert kept(store) == [0]


async def test_successes_are_complete_after_the_newest_deleted_one(store):
    of = job(retention=DAY)
    await history(store, of, ended(of, NOW), ended(of, NOW + 5), ended(of, NOW + 9, State.SKIPPED))

    await trim(store)

    assert await store.successes_complete_since(of.id) == NOW + 6
    assert await store.find_deleted_successes([of.id], NOW + 5) == {of.id: NOW + 6}
    assert await store.find_deleted_successes([of.id], NOW + 6) == {}
