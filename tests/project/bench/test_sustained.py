"""How the sustained benchmark judges a run, and how it finds the highest rate."""

from collections.abc import Callable

import pytest

from bench.jobs import Steady
from bench.peers.program import PeerError
from bench.peers.results import PeerResult, Results, report
from bench.sustained import Trial, highest, judge

START = 1_764_276_000_000
LOAD = Steady(rate=100, start=START, seconds=30)

Call = tuple[int, int, int]


def delayed(delay: Callable[[int], int]) -> list[Call]:
    return [(n % 1_000, START + 10 * n + delay(n), START + 10 * n) for n in range(3_000)]


def test_recurring_jobs_are_compared_with_their_fire_times() -> None:
    fires = [(job, START + 10 * job + 10_000 * turn) for job in range(1_000) for turn in range(3)]
    calls = [(job, fire + 7, fire) for job, fire in fires]
    assert judge(LOAD, calls) == (None, {"p50": 7, "p99": 7})
    assert judge(LOAD, calls[1:])[0] == "1 calls did not arrive in time"
    with pytest.raises(PeerError, match="twice"):
        judge(LOAD, [*calls, calls[0]])


@pytest.mark.parametrize(
    ("delay", "failure"),
    [
        (lambda n: 900, None),
        (lambda n: 3_000 * (n < 1_000), None),
        (lambda n: 1_000 * (n % 200 == 0), None),
        (lambda n: 1_000 * (n % 50 == 0), "the start delay is 1,000 ms at p99"),
        (lambda n: n // 5, "the start delay grew by 360 ms"),
    ],
    ids=["steady", "while warming up", "one in 200", "one in 50", "growing"],
)
def test_a_rate_holds_while_calls_are_on_time(delay: Callable[[int], int], failure: str) -> None:
    assert judge(LOAD, delayed(delay))[0] == failure


def test_a_longer_warm_up_excludes_a_slow_start() -> None:
    calls = delayed(lambda n: 3_000 * (n < 2_000))
    assert judge(LOAD, calls, warm_up=19)[0] == "the start delay is 3,000 ms at p99"
    assert judge(LOAD, calls, warm_up=20)[0] is None


@pytest.mark.parametrize("capacity", [400, 3_000, 8_100, 30_000])
@pytest.mark.parametrize("lasting", [1, 0.85])
def test_the_search_ends_just_below_the_highest_sustained_rate(
    capacity: int, lasting: float
) -> None:
    runs = []

    def attempt(rate: int, seconds: int) -> Trial:
        runs.append(seconds)
        limit = capacity * (lasting if seconds == 300 else 1)
        failure = "late" if rate > limit else None
        return Trial(failure=failure, achieved=min(rate, limit), values={"rate": rate})

    found = highest(attempt, probe=15, seconds=300).values["rate"]
    assert 0.89 * capacity * lasting <= found <= capacity * lasting
    assert runs[-1] == 300
    assert len(runs) <= 11


def test_the_search_gives_up_if_no_rate_is_sustained() -> None:
    with pytest.raises(PeerError, match="not even"):
        highest(lambda *_: Trial(failure="late", achieved=0, values={}), probe=15, seconds=300)


def test_each_figure_is_compared_with_the_peer_that_is_best_at_it() -> None:
    machine = dict.fromkeys(("at", "cpus", "system", "python", "receiver"), "")
    results = Results(machine=machine, quick=False)
    for name, rate, cpu in (("tocsin", 9_000, 70), ("fast", 6_000, 200), ("thrifty", 100, 140)):
        results.peers[name] = PeerResult(name=name, title=name, against="tocsin")
        results.peers[name].add({"sustained_rate": rate, "sustained_cpu_us": cpu})
    table = report(results).partition("### Sustained")[2]
    row = next(line for line in table.splitlines() if line.startswith("| tocsin"))
    assert [cell.strip() for cell in row.split("|")[2:6]] == ["9,000", "1.50", "70.0", "0.50"]
