"""Steps grow with a sustained load, and with nothing else."""

import pytest

from tocsin.engine.pace import Pace


def steps_after(*runs_per_second):
    seconds = [0]
    pace = Pace(lambda: seconds[0])
    for runs in runs_per_second:
        pace.count(runs)
        seconds[0] += 1
    return pace.dispatch_step, pace.store_step


@pytest.mark.parametrize(
    "load", [(), (200, 200, 200), (0, 0, 10_000), (0, 10_000, 0), (5_000, 5_000, 0)], ids=str
)
def test_a_quiet_node_and_a_burst_have_the_shortest_steps(load):
    assert steps_after(*load) == (1, 2)


def test_steps_grow_with_the_load_up_to_a_limit():
    steps = [steps_after(rate, rate) for rate in (200, 400, 1_500, 7_000, 100_000)]
    assert steps == [(1, 2), (2, 6), (3, 25), (12, 25), (25, 25)]
