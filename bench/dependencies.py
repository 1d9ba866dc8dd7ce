"""How soon a child starts after its last parent, and what waiting children cost."""

import time
from datetime import datetime

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench.context import Bench
from bench.nodes import Cluster, sleep_until
from bench.report import Figure, Figures, percentile

FAMILIES = 10
"""Each has two parents and a child, which run once a second."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure both, on PostgreSQL with two nodes."""
    figures = Figures("dependencies" + ", PostgreSQL" * postgres)
    with bench.cluster(postgres=postgres, nodes=1 + postgres) as cluster:
        _measure_delay(bench, cluster, figures)
    with bench.cluster(postgres=postgres) as cluster:
        _measure_idle(bench, cluster, figures)
    return figures.all()


def _measure_delay(bench: Bench, cluster: Cluster, figures: Figures) -> None:
    """Time each child from the end of its last parent's call, so storing that result counts too."""
    seconds, start = 5 if bench.quick else 60, now_ms() + 3_000
    bench.say(f"dependencies: {FAMILIES} children a second")
    with bench.slow_receiver() as receiver:
        for number in range(FAMILIES):
            first = start + number * 1_000 // FAMILIES
            ends_at = rfc3339(first + (seconds - 1) * 1_000)
            schedule = {"every": "1s", "anchor": rfc3339(first), "ends_at": ends_at}
            parents = {f"parent-{number}-{ms}": receiver.url(f"/slow?ms={ms}") for ms in (60, 120)}
            child = {"after": list(parents), "wait": "1m", "target": {"url": receiver.url()}}
            cluster.create(
                [
                    *(
                        {"name": name, "schedule": schedule, "target": {"url": url}}
                        for name, url in parents.items()
                    ),
                    {"name": f"child-{number}", **child},
                ]
            )
        sleep_until(start + seconds * 1_000)
        receiver.wait_for(3 * FAMILIES * seconds)
        arrivals = {one.execution_id: one.at_ns / 1e6 for one in receiver.arrivals()}
    delays: dict[str, list[float]] = {"": [], ", on another node": []}
    for number in range(FAMILIES):
        parents_of = zip(
            *(
                _runs(cluster, name)
                for name in (f"child-{number}", f"parent-{number}-60", f"parent-{number}-120")
            ),
            strict=True,
        )
        for run, *others in parents_of:
            last = max(others, key=lambda one: _ms(one["finished_at"]))
            delay = arrivals[run["id"]] - _ms(last["finished_at"])
            delays[""].append(delay)
            if run["node"] not in {None, last["node"]}:
                delays[", on another node"].append(delay)
    for which, values in delays.items():
        for name, part in (("p50", 0.5), ("p99", 0.99)) if values else ():
            figures.add(f"from parent to child{which}, {name}", "ms", percentile(values, part))
        figures.add(f"children{which}", "", len(values))


def _runs(cluster: Cluster, job: str) -> list[dict[str, str]]:
    runs: list[dict[str, str]] = cluster.first.get("/executions", job=job, limit=100)["items"]
    return runs


def _ms(instant: str) -> float:
    return datetime.fromisoformat(instant).timestamp() * 1_000


def _measure_idle(bench: Bench, cluster: Cluster, figures: Figures) -> None:
    """Compare the same jobs before their runs wait, and while they do."""
    count, seconds = (1_000, 5) if bench.quick else (10_000, 60)
    node, target = cluster.first, {"log": "-"}
    cluster.create([{"name": "parent", "schedule": {"cron": "0 0 29 2 *"}, "target": target}])
    at = now_ms() + (seconds + count // 200 + 10) * 1_000
    child = {"schedule": {"at": rfc3339(at)}, "after": ["parent"], "target": target}
    bench.say(f"dependencies: {count:,} waiting children")
    cluster.create([{"name": f"child-{number}", **child} for number in range(count)])
    sleep_until(at - (seconds + 2) * 1_000)
    before = _cpu_percent(cluster, seconds)
    sleep_until(at)
    wait_until(lambda: node.get("/stats")["executions"]["pending"] == count, "all wait", poll=1)
    cluster.settle()
    time.sleep(2)
    figures.add(
        f"idle CPU with {count:,} waiting children",
        "%",
        _cpu_percent(cluster, seconds),
        baseline_name="none waiting",
        baseline=before,
    )


def _cpu_percent(cluster: Cluster, seconds: int) -> float:
    """The CPU of the node and its database, in percent of one core."""
    used, began = cluster.cpu_seconds() + cluster.database_cpu_seconds(), time.monotonic()
    time.sleep(seconds)
    used = cluster.cpu_seconds() + cluster.database_cpu_seconds() - used
    return 100 * used / (time.monotonic() - began)
