"""Which namespaces are behind, and when the node is saturated."""

import asyncio

import pytest

from tests.support.build import NOW, SECOND, job
from tests.support.engine.engine_lab import Bench, many, play
from tests.support.tables import table
from tocsin.store.port import ClaimResult

BULK = job(namespace="bulk")


async def find_overdue(bench, seconds, *, runs=50, late=SECOND, more=False):
    """Let a claim find overdue runs twice a second."""
    overdue = [(NOW - late, BULK)] * runs
    result = ClaimResult(
        claims=(), closed=(), completed=(), more=more, wake_at=None, exact_at=None, overdue=overdue
    )
    backlog = bench.dispatcher.backlog
    backlog.is_shared = False
    for _ in range(2 * seconds):
        bench.begin()
        backlog.note_claim("ahead", result, NOW)
        await asyncio.sleep(0.5)
    return backlog


@table(
    ("seconds", "runs", "late", "saturated"),
    {
        "all three limits are reached": (61, 50, 1_000, True),
        "less than a minute is a burst": (59, 50, 1_000, False),
        "fewer runs are no backlog": (61, 49, 1_000, False),
        "less than a second is not late": (61, 50, 999, False),
    },
)
def test_a_node_is_saturated_by_fifty_runs_a_second_late_for_a_minute(
    seconds, runs, late, saturated
):
    backlog = play(lambda: find_overdue(Bench(follows=True), seconds, runs=runs, late=late))
    assert backlog.saturation == ((late, {"bulk"}) if saturated else None)


def test_a_few_late_runs_saturate_a_node_if_the_claim_had_no_room_for_more():
    backlog = play(lambda: find_overdue(Bench(follows=True), 61, runs=3, more=True))
    assert backlog.saturation == (SECOND, {"bulk"})


def test_saturation_outlasts_a_brief_relief_and_ends_with_the_backlog():
    async def story():
        bench = Bench(follows=True)
        backlog = await find_overdue(bench, 70, late=5 * SECOND)
        await find_overdue(bench, 5, late=500)
        assert backlog.saturation.lag == 5 * SECOND
        await find_overdue(bench, 4, runs=0)
        assert (backlog.saturation, backlog.behind) == (None, set())

    play(story)


@pytest.mark.parametrize(
    ("limit", "behind", "lagging"),
    [
        ({}, {"bulk"}, True),
        ({"max_per_lane": 4}, {"bulk"}, False),
        ({"max_per_job": 3}, set(), False),
    ],
)
def test_a_slow_target_or_a_job_at_its_limit_is_not_blamed_on_the_node(limit, behind, lagging):
    async def story():
        bench = Bench(follows=True, express=True, **limit)
        bench.begin()
        await bench.hold(*many(BULK, 3))
        backlog = await find_overdue(bench, 1)
        assert (backlog.behind, backlog.is_lagging) == (behind, lagging)

    play(story)
