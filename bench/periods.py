"""The grid of a chain of 20 jobs by 60 periods, in a new and an old database; and undone work."""

import contextlib
import shutil
import sqlite3
import statistics
import time

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench import aged
from bench.context import Bench
from bench.nodes import Cluster
from bench.report import Figure, Figures
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import DAY, MINUTE

JOBS = 20
PERIODS = 60
EVERY = 15 * MINUTE
REQUESTS = 15
LIMIT = 200
"""Milliseconds."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Time the requests for the newest and the oldest periods."""
    figures = Figures("periods" + ", PostgreSQL" * postgres)
    for days in (1, 20 if bench.quick else aged.DAYS):
        past = _build(bench, JOBS, days * DAY // EVERY, failing_each=49)
        template = aged.copy_to_postgres(bench, past) if postgres else past.file
        env = {"TOCSIN_RETENTION": f"{days + 2}d"}
        with bench.cluster(postgres=postgres, template=template, env=env) as cluster:
            node = cluster.first
            oldest = rfc3339(past.start + (PERIODS + 1) * EVERY)
            cursor = node.get("/jobs/step-0/periods", to=oldest, limit=1)["next_cursor"]
            for _ in range(bench.runs):
                for which, page in (("newest", {}), ("oldest", {"cursor": cursor})):
                    measure = f"{which} grid, {days} day{'s' * (days > 1)}"
                    used = cluster.cpu_seconds() + cluster.database_cpu_seconds()
                    took = _time_grid(cluster, page)
                    used = cluster.cpu_seconds() + cluster.database_cpu_seconds() - used
                    figures.add(measure, "ms", took, baseline_name="limit", baseline=LIMIT)
                    figures.add(f"{measure}, CPU", "ms", 1_000 * used / REQUESTS)
    return figures.all()


def run_undone(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Time the first page of undone work, where each of 100 jobs has 1,000 entries."""
    figures = Figures("undone work" + ", PostgreSQL" * postgres)
    jobs, count = (JOBS, 50) if bench.quick else (100, 1_000)
    past = _build(bench, jobs, count, failing_each=1)
    template = aged.copy_to_postgres(bench, past) if postgres else past.file
    with bench.cluster(postgres=postgres, template=template) as cluster:
        for _ in range(bench.runs):
            times = []
            for _ in range(REQUESTS):
                began = time.perf_counter()
                page = cluster.first.get("/undone")
                times.append(1_000 * (time.perf_counter() - began))
            if {entry["period"]["status"] for entry in page["items"]} != {"not_done"}:
                raise RuntimeError("the page does not show the failed periods")
            measure, took = f"first page of {page['total']:,} entries", statistics.median(times)
            figures.add(measure, "ms", took, baseline_name="limit", baseline=LIMIT)
    return figures.all()


def _time_grid(cluster: Cluster, page: dict[str, str]) -> float:
    times = []
    for _ in range(REQUESTS):
        began = time.perf_counter()
        grid = cluster.first.get("/jobs/step-0/periods:grid", limit=PERIODS, **page)
        times.append(1_000 * (time.perf_counter() - began))
        with_runs = sum(bool(cell["executions"]) for row in grid["rows"] for cell in row["cells"])
        if with_runs < JOBS * (PERIODS - 1):  # The newest period may be due this moment.
            raise RuntimeError(f"only {with_runs} cells have a run")
    return statistics.median(times)


def _build(bench: Bench, jobs: int, count: int, *, failing_each: int) -> aged.History:
    """Run the chain once, and copy its runs to ``count`` scheduled times."""
    bench.say(f"periods: writing {jobs * count:,} executions")
    with bench.cluster() as seeded, bench.slow_receiver() as receiver:
        node, last = seeded.first, now_ms() // 1_000 * 1_000 + 4_000
        start, target = last - count * EVERY, {"url": receiver.url()}
        schedule = {"every": f"{EVERY // MINUTE}m", "anchor": rfc3339(start)}
        failing = {
            "target": {"url": receiver.url("/status?code=503")},
            "retry": {"max_attempts": 1},
        }
        seeded.create([{"name": "step-0", "schedule": schedule, "target": target}])
        seeded.create(
            [
                {"name": f"step-{number}", "after": [f"step-{number - 1}"], "target": target}
                for number in range(1, jobs)
            ]
        )
        seeded.create([{"name": "failing", "after": ["step-0"], **failing}])
        ended = "SELECT count(*) FROM executions WHERE finished_at IS NOT NULL"
        wait_until(lambda: seeded.query(ended) == [(jobs + 1,)], "the chain has run")
        node.client.delete("/api/v1/jobs/failing").raise_for_status()
        node.terminate()
        with contextlib.closing(sqlite3.connect(node.database)) as db:
            _copy_runs(db, start, count, failing_each)
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        past = aged.History(file=bench.home / f"chain-{count}.db", start=start)
        shutil.move(node.database, past.file)
    return past


def _copy_runs(db: sqlite3.Connection, start: int, count: int, failing_each: int) -> None:
    db.create_function("execution_id", 2, execution_id)
    db.execute("PRAGMA synchronous = OFF")
    rows = db.execute(
        "SELECT * FROM executions WHERE job_name IN ('failing', 'step-1') ORDER BY state"
    )
    columns = [column[0] for column in rows.description]
    failed, succeeded = (aged.shifted(dict(zip(columns, row, strict=True))) for row in rows)
    is_success = f"(n + length(jobs.name) + unicode(substr(jobs.name, -1))) % {failing_each}"
    values = {name: f"iif({is_success}, {succeeded[name]}, {failed[name]})" for name in columns}
    values |= {"id": "execution_id(jobs.id, at)", "job_id": "jobs.id", "job_name": "jobs.name"}
    db.execute(
        f"{aged.numbers(count)} INSERT INTO executions SELECT {', '.join(values.values())} "
        f"FROM (SELECT n, {start} + n * {EVERY} AS at FROM numbers) "
        "CROSS JOIN jobs WHERE jobs.name LIKE 'step-%'"
    )
    db.execute(
        "INSERT INTO undone_periods (job_id, fire_time, trigger_id, variant, namespace, listed_at) "
        "SELECT job_id, fire_time, '', '', namespace, finished_at FROM executions "
        "WHERE state = 'failed' AND job_name LIKE 'step-%'"
    )
    db.execute(f"UPDATE jobs SET created_at = {start}")
    db.commit()
