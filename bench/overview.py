"""The data of the web UI's overview, with 10,000 jobs and over 1,000 items that need attention."""

import contextlib
import shutil
import sqlite3
import statistics
from typing import Any

from tests.support.processes.process import Receiver, Tocsin, now_ms, rfc3339, wait_until

from bench import aged, browsing, load
from bench.context import Bench
from bench.jobs import target
from bench.nodes import Cluster
from bench.report import Figure, Figures
from tocsin.domain.instant import DAY

TEAMS = 20
"""Failures share an incident only if they have the same status, and the same team's rule."""

CONNECTIONS = 6
"""What a browser opens to one host."""

LOADS = 15
LIMIT = 200
"""Milliseconds."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Time the requests that a browser sends when it opens the overview, all at once."""
    figures = Figures("overview" + ", PostgreSQL" * postgres)
    if "overview" not in bench.built:
        bench.built["overview"] = build(bench)
    past = bench.built["overview"]
    template = aged.copy_to_postgres(bench, past) if postgres else past.file
    with bench.cluster(postgres=postgres, template=template) as cluster:
        summary = cluster.first.get("/attention:summary")
        measure = f"{sum(summary['jobs'].values()):,} jobs, {summary['total']:,} items"
        _load(cluster)  # The first one compiles statements and opens connections.
        for _ in range(bench.runs):
            used = cluster.cpu_seconds() + cluster.database_cpu_seconds()
            took = statistics.median(_load(cluster) for _ in range(LOADS))
            used = cluster.cpu_seconds() + cluster.database_cpu_seconds() - used
            figures.add(measure, "ms", took, baseline_name="limit", baseline=LIMIT)
            figures.add(f"{measure}, CPU", "ms", 1_000 * used / LOADS)
    return figures.all()


def _load(cluster: Cluster) -> float:
    """Return the milliseconds until the last response has arrived."""
    requests = [load.request("GET", path, cluster.port, b"") for path in browsing.FIRST_LOAD]
    result = load.run(lambda: load.send(cluster.port, requests, concurrency=CONNECTIONS))
    result.check(200)
    return 1_000 * result.seconds


def build(bench: Bench) -> aged.History:
    """Let daily jobs and monitors run once, and keep the database."""
    hundredth = 10 if bench.quick else 100
    bench.say(f"overview: running {100 * hundredth:,} jobs")
    with bench.cluster() as seeded, bench.slow_receiver() as receiver:
        node = seeded.first
        _send(
            node, "PUT", "/channels/chat", {"kind": "webhook", "settings": {"url": receiver.url()}}
        )
        for team in range(TEAMS):
            rule = {"when": {"tags": [f"team-{team}"]}, "remind": f"{team + 1}h"}
            _send(node, "PUT", f"/rules/team-{team}", rule)
        seeded.create(_define_jobs(receiver, hundredth))
        wait_until(lambda: not node.get("/jobs:count")["new"], "all have run", timeout=300, poll=2)
        _add_monitors(node, hundredth)
        for number in range(hundredth):
            _send(node, "POST", f"/jobs/plain-{number}/pause", {})
        # Without their incident, these jobs are listed for their undone work.
        for incident in _list_incidents(node, "undone-0", "child-0"):
            _send(node, "POST", f"/incidents/{incident}/close", {})
        items = 10 * hundredth
        wait_until(
            lambda: node.get("/attention:summary")["total"] >= items, "all are listed", poll=2
        )
        node.terminate()
        with contextlib.closing(sqlite3.connect(node.database)) as db:
            # A pause is listed after a week.
            db.execute(f"UPDATE jobs SET paused_at = paused_at - {8 * DAY}")
            db.commit()
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        past = aged.History(file=bench.home / "overview.db", start=now_ms())
        shutil.move(node.database, past.file)
    return past


def _define_jobs(receiver: Receiver, hundredth: int) -> list[dict[str, Any]]:
    """Of 100 jobs, 4 fail with an incident each, and 3 leave work undone, one after a parent."""
    # The jobs are first due when all of them have been created.
    daily = {"schedule": {"every": "1d", "anchor": rfc3339(now_ms() + 2_000 + 200 * hundredth)}}

    def failing(name: str, status: int, **fields: Any) -> dict[str, Any]:
        url = receiver.url(f"/status?code={status}")
        return {"name": name, "target": {"url": url}, "retry": {"max_attempts": 1}, **fields}

    jobs = [
        {"name": f"plain-{number}", "target": target(receiver.url(""), number), **daily}
        for number in range(93 * hundredth)
    ]
    for number in range(4 * hundredth):
        status, team = divmod(number, TEAMS)
        fields = {"tags": [f"team-{team}"], "track": "every" if number % 2 else "latest"}
        jobs.append(failing(f"failing-{number}", 430 + status, **fields, **daily))
    jobs += (failing(f"undone-{n}", 400, track="every", **daily) for n in range(2 * hundredth))
    jobs += (
        failing(f"child-{n}", 400, track="every", after=[f"plain-{n}"]) for n in range(hundredth)
    )
    return jobs


def _add_monitors(node: Tocsin, hundredth: int) -> None:
    """Of ten monitors, five fail, and one warns of a number that it cannot read."""
    for number in range(5 * hundredth):
        usual = {"usual": ["rows"]} if number % 10 == 0 else {}
        _send(node, "PUT", f"/monitors/watched-{number}", {"schedule": {"every": "1d"}, **usual})
        status = "failed" if number % 2 else "succeeded"
        _send(node, "POST", f"/monitors/watched-{number}/reports", {"status": status})


def _list_incidents(node: Tocsin, *names: str) -> set[int]:
    def find(name: str) -> int:
        found = wait_until(lambda: node.get("/incidents", subject=name)["items"], f"{name} alerts")
        return int(found[0]["number"])

    return set(map(find, names))


def _send(node: Tocsin, method: str, path: str, body: dict[str, Any]) -> None:
    node.client.request(method, f"/api/v1{path}", json=body).raise_for_status()
