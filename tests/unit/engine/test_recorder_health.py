"""Telling when results are not being stored."""

import pytest

from tests.support.build import MINUTE, NOW, SECOND, job, node, succeed
from tests.support.engine.engine_lab import Bench, claim
from tests.support.store.drive import add, claim_one
from tests.support.tables import table
from tocsin.engine.recorder_health import RecorderHealth


@pytest.fixture
def bench():
    return Bench()


@pytest.fixture
async def recorder(store, bench):
    bench.begin()
    await store.register(node())
    return bench.make_recorder(store)


def finish(bench, names):
    for number, name in enumerate(names):
        bench.queue.put(succeed(claim(job(name), NOW + number), NOW))


@table(
    ("jobs", "seconds", "stuck", "stalled"),
    {
        "nothing waits to be stored": ("", 60, False, False),
        "a short wait is normal": ("a", 9, False, False),
        "ten seconds make a result stuck": ("a", 10, True, False),
        "one job's results are no stall": ("aa", 60, True, False),
        "several jobs have a minute": ("ab", 59, True, False),
        "several jobs for a minute are a stall": ("ab", 60, True, True),
    },
)
async def test_one_result_can_be_stuck_but_a_stall_takes_several_jobs(
    bench, recorder, jobs, seconds, stuck, stalled
):
    health = RecorderHealth(recorder, bench.clock)
    finish(bench, jobs)
    assert not health.stuck
    bench.clock.pass_by(seconds * SECOND)
    assert (health.stuck, health.stalled) == (stuck, stalled)


async def test_a_recorder_that_makes_progress_is_healthy_though_never_idle(store, bench, recorder):
    await add(store, job())
    bench.queue.put(succeed(await claim_one(store), NOW))
    health = RecorderHealth(recorder, bench.clock)
    finish(bench, "ab")
    assert not health.stuck
    await recorder.step()
    finish(bench, "cd")
    bench.clock.pass_by(MINUTE)
    assert (health.stuck, health.stalled) == (False, False)
