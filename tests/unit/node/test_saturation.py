"""The resource that a saturated node names, and its advice."""

from types import SimpleNamespace

import pytest

from tocsin.engine.backlog import Saturation
from tocsin.node import saturation
from tocsin.node.saturation import CpuTimes, SaturationCheck

# Cores in use, threads that wait for a core, and the share of the call slots in use.
LOADS = {
    "the one core that a process can use": (1.15, 0.2, 1.0),
    "the CPU of its machine or container": (0.4, 0.9, 1.0),
    "its number of concurrent calls": (0.2, 0.0, 0.94),
    "the database": (0.3, 0.1, 0.05),
}


def report(monkeypatch, *loads, scales_out):
    """Return the node's problem after a minute of each load, with a recovery before each."""
    backlog, state = SimpleNamespace(), SimpleNamespace(now=0, cpu=CpuTimes(500.0, 70.0))
    monkeypatch.setattr(saturation, "read_cpu_times", lambda: state.cpu)
    check = SaturationCheck(backlog, lambda: state.slots, node="a", scales_out=scales_out)
    for running, waiting, slots in loads:
        backlog.is_lagging, backlog.saturation, state.slots = False, None, slots
        for _ in range(60):
            assert check(state.now) == []
            backlog.is_lagging = True
            state.now += 1_000
            state.cpu = CpuTimes(state.cpu.running + running, state.cpu.waiting + waiting)
    backlog.saturation = Saturation(2_000, frozenset())
    (problem,) = check(state.now)
    return problem


@pytest.mark.parametrize("earlier", LOADS)
@pytest.mark.parametrize("limit", LOADS)
def test_the_limit_of_the_present_backlog_is_named(monkeypatch, earlier, limit):
    problem = report(monkeypatch, LOADS[earlier], LOADS[limit], scales_out=True)
    assert problem.cause.endswith(f"It is limited by {limit}")


@pytest.mark.parametrize("limit", LOADS)
@pytest.mark.parametrize("on_postgres", [True, False])
def test_more_processes_are_advised_only_where_they_help(monkeypatch, limit, on_postgres):
    remedy = report(monkeypatch, LOADS[limit], scales_out=on_postgres).remedy
    assert ("TOCSIN_PROCESSES" in remedy) == (on_postgres and "one core" in limit)
    assert ("add a node" in remedy) == (on_postgres and ("core" in limit or "CPU" in limit))
