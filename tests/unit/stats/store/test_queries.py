"""The counts of executions in ``/stats``."""

import pytest

from tests.store.rows import ended, history
from tests.support.build import MINUTE, NOW, job, triggered
from tests.support.store.drive import add, claim_all, delete, join, trigger
from tocsin.domain.executions.model import Reason, State


@pytest.mark.parametrize(("namespace", "count"), [(None, 3), ("a", 1), ("z", 2), ("empty", 0)])
async def test_unfinished_runs_are_counted_in_their_namespace(store, namespace, count):
    await join(store)
    await add(store, *(known := [job(namespace=name) for name in "azz"]))
    await claim_all(store)
    for of in known:
        await trigger(store, triggered(of))

    stats = await store.stats(since=NOW, now=NOW, namespace=namespace)

    assert (stats.pending, stats.claimed) == (count, count)


async def test_the_run_of_a_deleted_job_does_not_count_for_the_only_other_namespace(store):
    await join(store)
    await add(store, job(), gone := job(namespace="ops"))
    await claim_all(store)
    await delete(store, gone, now=NOW + 1)

    assert (await store.stats(since=NOW, now=NOW, namespace="default")).claimed == 1


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({}, [(0, 1), (1, 3), (2, 1)]),
        ({"since": NOW + 2 * MINUTE - 1}, [(1, 3), (2, 1)]),
        ({"until": NOW + MINUTE}, [(0, 1)]),
        ({"until": NOW + MINUTE + 1}, [(0, 1), (1, 3)]),
        ({"namespace": "ops"}, [(0, 1), (1, 2)]),
        ({"namespace": "default"}, [(1, 1), (2, 1)]),
    ],
)
async def test_finished_runs_are_summed_by_whole_minutes(store, query, expected):
    for namespace, minutes in [("default", [1, 2]), ("ops", [0, 1]), ("ops", [1])]:
        of, times = job(namespace=namespace), [NOW + minute * MINUTE for minute in minutes]
        await history(store, of, *(ended(of, time, finished_at=time) for time in times))

    stats = await store.stats(**{"since": NOW, "now": NOW + 3 * MINUTE, **query})

    assert [((at - NOW) // MINUTE, counts.succeeded) for at, counts in stats.minutes] == expected


async def test_both_cancelled_and_skipped_runs_can_be_excused(store):
    of = job(namespace="ops")
    await history(
        store,
        of,
        ended(of, NOW - 2, State.CANCELLED, reason=Reason.PAUSED),
        ended(of, NOW - 1, State.SKIPPED, reason=Reason.NOT_NEEDED),
        ended(of, NOW, State.SKIPPED, reason=Reason.OVERLAP),
    )

    totals = (await store.stats(since=NOW - MINUTE, now=NOW, namespace="ops")).totals

    assert (totals.excused, totals.missed) == (2, 1)
