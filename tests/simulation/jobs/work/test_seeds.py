"""Replay a seed with ``python -m tests.simulation.jobs.work SEED --trace``."""

import pytest

from tests.simulation.jobs.work.oracle import judge
from tests.simulation.jobs.work.scenario import run_seed
from tests.support.scale import seeds


def check(seed, store):
    broken = judge(run_seed(seed, store).records.values())
    replay = f"python -m tests.simulation.jobs.work {seed} --store {store} --trace"
    assert not broken, "\n".join(map(str, [*broken, replay]))


@pytest.mark.slow(except_for=["0", "1", "2"])
@pytest.mark.parametrize("seed", seeds(200, one_in=12))
def test_no_work_is_lost_or_done_twice_on_sqlite(seed):
    check(seed, "sqlite")


@pytest.mark.slow
def test_a_trigger_after_a_crash_takes_the_retry_that_the_dead_node_had_claimed():
    check(166, "sqlite")


@pytest.mark.parametrize("seed", seeds(20, first=200, one_in=20))
@pytest.mark.parametrize("store", ["postgres"])
def test_no_work_is_lost_or_done_twice_on(store, seed):
    check(seed, store)


@pytest.mark.exhaustive
def test_a_seed_replays_exactly():
    assert run_seed(5).trace == run_seed(5).trace
