"""Changing, pruning and recovering many jobs, each beside the cheapest like work in the same run.

The figures are the CPU time of the node, its workers and the database.
"""

import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench.context import Bench
from bench.create import definitions
from bench.jobs import target
from bench.nodes import Cluster
from bench.report import Figure, Figures
from tocsin.client._sync.saving import BATCH

type Definition = dict[str, Any]

FILE_JOBS = 300
BATCH_JOBS = 1_000
FAILED_JOBS = 1_000
SMALL_INCIDENT, LARGE_INCIDENT = 500, 2_000
PLANNED_JOBS = 100
CHILDREN = 10
"""Of each parent."""

_ENV = {"TOCSIN_RATE_LIMIT": "off"}


def run_changes(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure files and batches of changed, pruned and unchanged jobs."""
    figures = Figures("many changes" + ", PostgreSQL" * postgres)
    scale = 5 if bench.quick else 1
    with bench.cluster(postgres=postgres, env=_ENV) as cluster:
        before = _count_children(cluster)
        planned = [
            job | {"target": target("http://127.0.0.1:9", number)}
            for number, job in enumerate(_jobs(PLANNED_JOBS, "planned"))
        ]
        _send(cluster, "POST", "/plan", {"resources": {"jobs": planned}})
        started = _count_children(cluster) - before
        figures.add(f"plan of {PLANNED_JOBS} jobs", "new processes", started)
        # The first round starts a worker and compiles statements.
        for number, noted in enumerate([Figures("warm-up"), *[figures] * bench.runs]):
            _change_file(cluster, noted, _jobs(FILE_JOBS // scale, f"file-{number}"))
            _change_batch(cluster, noted, _jobs(BATCH_JOBS // scale, f"batch-{number}"))
            _keep_files(cluster, noted, FILE_JOBS // scale)
    return figures.all()


def _change_file(cluster: Cluster, figures: Figures, jobs: list[Definition]) -> None:
    def apply(wanted: list[Definition], action: str) -> float:
        return _apply(cluster, "file", {"jobs": wanted}, {action: len(jobs)})

    add = partial(figures.add, unit="ms", baseline_name="creation", baseline=apply(jobs, "create"))
    add(f"apply: new URL for {len(jobs):,} jobs", value=apply(jobs := _move(jobs), "update"))
    add(f"apply: new schedule for {len(jobs):,}", value=apply(_reschedule(jobs), "update"))
    add(f"apply: pruning {len(jobs):,}", value=apply([], "delete"))


def _change_batch(cluster: Cluster, figures: Figures, jobs: list[Definition]) -> None:
    def put(wanted: list[Definition], result: str) -> float:
        used, answer = _measure(
            cluster, lambda: _send(cluster, "PUT", "/jobs:batch", {"jobs": wanted})
        )
        _require(Counter(item["result"] for item in answer["items"]), {result: len(jobs)})
        return used

    add = partial(figures.add, unit="ms", baseline_name="creation", baseline=put(jobs, "created"))
    add(f"put_many: new URL for {len(jobs):,} jobs", value=put(jobs := _move(jobs), "updated"))
    add(f"put_many: new schedule for {len(jobs):,}", value=put(_reschedule(jobs), "updated"))
    for action in ("pause", "resume", "update", "delete"):
        fields = {"patch": {"target": {"timeout": "2m"}}} if action == "update" else {}
        change = partial(_change_list, cluster, action, [job["name"] for job in jobs], **fields)
        add(f"list: {action} {len(jobs):,} jobs", value=_measure(cluster, change)[0])


def _keep_files(cluster: Cluster, figures: Figures, count: int) -> None:
    def keep(owner: str, resources: dict[str, list[Definition]]) -> float:
        _send(cluster, "POST", "/apply", {"owner": owner, "resources": resources})
        return _apply(cluster, owner, resources, {"keep": count})

    family = _jobs(count, "family")
    for index, job in enumerate(family):
        if place := index % (CHILDREN + 1):
            del job["schedule"]
            job["after"] = [family[index - place]["name"]]
    monitors = [{"name": job["name"], "schedule": job["schedule"]} for job in _jobs(count, "seen")]
    plain = keep("plain", {"jobs": _jobs(count, "plain")})
    add = partial(figures.add, unit="ms", baseline_name="plain jobs", baseline=plain)
    add(f"apply: {count} unchanged, with parents", value=keep("family", {"jobs": family}))
    add(f"apply: {count} unchanged monitors", value=keep("monitors", {"monitors": monitors}))


def run_outage(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the previews after many jobs have failed, and pausing all jobs of an incident."""
    figures = Figures("large outage" + ", PostgreSQL" * postgres)
    scale = 5 if bench.quick else 1
    with bench.cluster(postgres=postgres, env=_ENV) as cluster:
        _fail(bench, cluster, count := FAILED_JOBS // scale)
        for noted in (Figures("warm-up"), *[figures] * bench.runs):
            _preview_recovery(cluster, noted, count)
    small, large = SMALL_INCIDENT // scale, LARGE_INCIDENT // scale
    # A ratio of 1 is linear growth, and one of 4 quadratic.
    figures.add(
        f"pausing an incident of {large:,} jobs",
        "ms a job",
        _pause_incident(bench, large, postgres=postgres),
        baseline_name=f"of {small}",
        baseline=_pause_incident(bench, small, postgres=postgres),
    )
    return figures.all()


def _preview_recovery(cluster: Cluster, figures: Figures, count: int) -> None:
    (incident,) = cluster.first.get("/incidents")["items"]

    def list_runs() -> int:
        pages = _read_pages(cluster, "GET", "/executions", state="failed", limit=1_000)
        return sum(len(page["items"]) for page in pages)

    def retry() -> int:
        path = f"/incidents/{incident['number']}/retry"
        return int(_send(cluster, "POST", path, {"dry_run": True})["found"])

    def settle(action: str, **fields: str) -> int:
        body = {"tags": ["bench"], **fields}
        pages = _read_pages(cluster, "POST", f"/undone/{action}:preview", body)
        return sum(len(page["items"]) for page in pages)

    def measure(work: Callable[[], int]) -> float:
        used, found = _measure(cluster, work)
        _require(found, count)
        return used

    add = partial(figures.add, unit="ms", baseline_name="list of runs", baseline=measure(list_runs))
    add(f"preview: retry of {count:,} jobs", value=measure(retry))
    add("preview: their repair", value=measure(partial(settle, "repairs")))
    add("preview: marking them", value=measure(partial(settle, "marks", status="done")))


def _pause_incident(bench: Bench, count: int, *, postgres: bool) -> float:
    with bench.cluster(postgres=postgres, env=_ENV) as cluster:
        names = _fail(bench, cluster, count)
        return _measure(cluster, partial(_change_list, cluster, "pause", names))[0] / count


def _change_list(cluster: Cluster, action: str, names: Sequence[str], **fields: object) -> None:
    """Send the batches of the command line."""
    for start in range(0, len(names), BATCH):
        body = {"jobs": names[start : start + BATCH], **fields}
        items = _send(cluster, "POST", f"/jobs:{action}", body)["items"]
        _require({item.get("changed") for item in items}, {True})


def _fail(bench: Bench, cluster: Cluster, count: int) -> list[str]:
    """Let daily jobs fail once, which opens one incident; return their names."""
    bench.say(f"large outage: failing {count:,} jobs")
    with bench.slow_receiver() as receiver:
        failing = {
            "schedule": {"every": "1d", "anchor": rfc3339(now_ms() + 3_000)},
            "target": {"url": receiver.url("/status?code=400")},
            "retry": {"max_attempts": 1},
            "track": "every",
        }
        cluster.create(jobs := [job | failing for job in _jobs(count, "failing")])
        down = "SELECT count(*), count(DISTINCT incident_id) FROM incident_subjects"
        wait_until(lambda: cluster.query(down) == [(count, 1)], "all are down", timeout=300, poll=1)
    cluster.settle()
    return [job["name"] for job in jobs]


def _jobs(count: int, prefix: str) -> list[Definition]:
    """Daily jobs, which are due in half a day."""
    hour = (time.gmtime().tm_hour + 12) % 24
    return [
        job | {"schedule": {"cron": f"{number % 60} {hour} * * *", "timezone": "UTC"}}
        for number, job in enumerate(definitions(count, prefix))
    ]


def _move(jobs: Sequence[Definition]) -> list[Definition]:
    return [job | {"target": job["target"] | {"url": "http://127.0.0.1:9/new"}} for job in jobs]


def _reschedule(jobs: Sequence[Definition]) -> list[Definition]:
    return [job | {"schedule": job["schedule"] | {"timezone": "Europe/Berlin"}} for job in jobs]


def _apply(
    cluster: Cluster, owner: str, resources: dict[str, list[Definition]], expected: dict[str, int]
) -> float:
    body = {"owner": owner, "prune": True, "resources": resources}
    used, plan = _measure(cluster, lambda: _send(cluster, "POST", "/apply", body))
    _require(Counter(step["action"] for step in plan["steps"] if "error" not in step), expected)
    return used


def _measure[T](cluster: Cluster, work: Callable[[], T]) -> tuple[float, T]:
    """Return the milliseconds of CPU time that some work takes, and its result."""
    before = cluster.cpu_seconds() + cluster.database_cpu_seconds()
    result = work()
    return 1_000 * (cluster.cpu_seconds() + cluster.database_cpu_seconds() - before), result


def _count_children(cluster: Cluster) -> int:
    parents = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):  # The process has ended.
            parents.append(int(path.read_text().rpartition(")")[2].split()[1]))
    return parents.count(cluster.first.pid)


def _read_pages(
    cluster: Cluster, method: str, path: str, body: object = None, **params: str | int
) -> list[Any]:
    pages = [_send(cluster, method, path, body, **params)]
    while cursor := pages[-1]["next_cursor"]:
        pages.append(_send(cluster, method, path, body, **params, cursor=cursor))
    return pages


def _send(cluster: Cluster, method: str, path: str, body: object, **params: str | int) -> Any:
    client = cluster.first.client
    answer = client.request(method, f"/api/v1{path}", json=body, params=params, timeout=300)
    return answer.raise_for_status().json()


def _require(found: object, expected: object) -> None:
    if found != expected:
        raise RuntimeError(f"the result is {found} instead of {expected}")
