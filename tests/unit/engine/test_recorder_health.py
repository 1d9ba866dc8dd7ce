"""Telling when results are not being stored."""

import pytest

from tests.support.build import MINUTE, NOW, SECOND, job, node, succeed
from tests.support.engine.engine_lab import Bench, claim
from tests.support.store.drive import add, claim_one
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


@pytest.mark.parametrize(
    ("jobs", "seconds", "stuck", "stalled"),
    [
        ("", 60, False, False),
        ("a", 9, False, False),
        ("a", 10, True, False),
        ("aa", 60, True, False),
        ("ab", 59, True, False),
        ("ab", 60, True, True),
    ],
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
