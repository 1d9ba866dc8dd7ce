"""The period report for a weekend of 10,000 hourly jobs, of whose runs one in 500 has failed."""

import contextlib
import shutil
import sqlite3
import time

from tests.support.processes.process import now_ms, rfc3339, wait_until

from bench import aged
from bench.context import Bench
from bench.report import Figure, Figures
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import HOUR, MINUTE

HOURS = 46
FAILING_EACH = 500
MINUTES = 15
"""The jobs are spread over this many minutes of the hour, in which no measurement falls."""
LIMIT = 1_000
"""Milliseconds of CPU time."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Time the report in the server and its database. Each has another range, so none is reused."""
    figures = Figures("period report" + ", PostgreSQL" * postgres)
    jobs = 200 if bench.quick else 10_000
    past = _build(bench, jobs)
    template = aged.copy_to_postgres(bench, past) if postgres else past.file
    with bench.cluster(postgres=postgres, template=template) as cluster:
        for number in range(bench.runs):
            used, began = cluster.cpu_seconds() + cluster.database_cpu_seconds(), time.monotonic()
            since = rfc3339(past.start - number - 1)
            totals = cluster.first.get("/timeline/report", since=since)["totals"]
            took = time.monotonic() - began
            used = cluster.cpu_seconds() + cluster.database_cpu_seconds() - used
            failed = jobs * HOURS // FAILING_EACH
            if (totals["due"], totals["not_done"]) != (jobs * HOURS, failed):
                raise RuntimeError(f"the report has other totals: {totals}")
            measure = f"{jobs * HOURS:,} runs"
            figures.add(measure, "ms", 1_000 * took)
            figures.add(
                f"{measure}, CPU", "ms", 1_000 * used, baseline_name="limit", baseline=LIMIT
            )
    return figures.all()


def _build(bench: Bench, jobs: int) -> aged.History:
    """Let one run succeed and one fail, and copy them to each job's times."""
    bench.say(f"period report: writing {jobs * HOURS:,} executions")
    start = now_ms() // MINUTE * MINUTE - HOURS * HOUR + 30 * MINUTE
    with bench.cluster() as seeded, bench.slow_receiver() as receiver:
        node, once = seeded.first, {"schedule": {"at": rfc3339(now_ms())}}
        failing = {"url": receiver.url("/status?code=503")}
        seeded.create(
            [
                {"name": "failed", "target": failing, "retry": {"max_attempts": 1}, **once},
                {"name": "succeeded", "target": {"url": receiver.url()}, **once},
            ]
        )
        ended = "SELECT count(*) FROM executions WHERE finished_at IS NOT NULL"
        wait_until(lambda: seeded.query(ended) == [(2,)], "both have run")
        seeded.create(
            [
                {
                    "name": f"job-{number}",
                    "schedule": {"cron": f"{(start // MINUTE + number % MINUTES) % 60} * * * *"},
                    "target": {"url": receiver.url()},
                }
                for number in range(jobs)
            ]
        )
        node.terminate()
        with contextlib.closing(sqlite3.connect(node.database)) as db:
            _copy_runs(db, start)
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        past = aged.History(file=bench.home / "weekend.db", start=start)
        shutil.move(node.database, past.file)
    return past


def _copy_runs(db: sqlite3.Connection, start: int) -> None:
    db.create_function("execution_id", 2, execution_id)
    db.execute("PRAGMA synchronous = OFF")
    rows = db.execute("DELETE FROM executions RETURNING *")
    columns = [column[0] for column in rows.description]
    found = sorted((dict(zip(columns, row, strict=True)) for row in rows), key=lambda r: r["state"])
    failed, succeeded = map(aged.shifted, found)
    is_success = f"(number * {HOURS} + n + 1) % {FAILING_EACH}"
    values = {name: f"iif({is_success}, {succeeded[name]}, {failed[name]})" for name in columns}
    values |= {"id": "execution_id(id, at)", "job_id": "id", "job_name": "name"}
    db.execute(
        f"{aged.numbers(HOURS)} INSERT INTO executions SELECT {', '.join(values.values())} FROM ("
        f"SELECT *, {start} + n * {HOUR} + number % {MINUTES} * {MINUTE} AS at FROM numbers "
        "CROSS JOIN (SELECT id, name, CAST(substr(name, 5) AS INTEGER) AS number FROM jobs "
        "WHERE name LIKE 'job-%'))"
    )
    db.execute(f"UPDATE jobs SET created_at = {start - MINUTE}, updated_at = {start - MINUTE}")
    db.commit()
