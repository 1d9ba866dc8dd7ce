"""Databases with a long history: written once by SQL, and copied for each measurement.

The rows are copies of what a real node stored, with shifted times, and reach PostgreSQL through
``tocsin database copy``. So they follow changes of the schema.
"""

import contextlib
import re
import shutil
import sqlite3
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.processes.process import (
    clean_environment,
    now_ms,
    rfc3339,
    tocsin_command,
    wait_until,
)

from bench.context import MASTER_KEY, Bench
from bench.jobs import target
from bench.nodes import Cluster
from tocsin.domain.instant import DAY, MINUTE, parse_instant
from tocsin.store.sql.common.ids import min_id_at_time

DAYS = 400
JOBS = 500
"""The jobs that the history belongs to. They do not run during a measurement."""

EXPIRING = 0.04
EXPIRING_FOR = 10 * MINUTE
"""A further share of executions, and the span that they lie in, for retention to delete."""

_INSTANT = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z")
_FORMAT = "strftime('%Y-%m-%dT%H:%M:%fZ', {} / 1000.0, 'unixepoch')"


@dataclass(frozen=True, kw_only=True, slots=True)
class History:
    """A SQLite file with history."""

    file: Path
    start: int
    """When the history begins. The expiring executions lie before that."""

    def retention(self) -> str:
        """A retention under which executions expire from now on."""
        return f"{(now_ms() - self.start + EXPIRING_FOR - MINUTE) // 1_000}s"

    def expiring(self, cluster: Cluster) -> int:
        """How many of the expiring executions a copy still has."""
        bound = min_id_at_time(self.start)
        return int(cluster.query(f"SELECT count(*) FROM executions WHERE id < '{bound}'")[0][0])


def history(bench: Bench, days: int = DAYS) -> History:
    """The history of so many days, at ``bench.executions`` in 400 days."""
    if ("history", days) not in bench.built:
        bench.built["history", days] = _build(bench, days)
    return bench.built["history", days]


@contextlib.contextmanager
def cluster(
    bench: Bench, *, days: int = DAYS, postgres: bool = False, deleting: bool = True, **options: Any
) -> Iterator[Cluster]:
    """A ready node on a copy of the history; ``options`` are those of ``Bench.cluster``."""
    past = history(bench, days)
    template = copy_to_postgres(bench, past) if postgres else past.file
    env = {"TOCSIN_RETENTION": past.retention() if deleting else f"{days + 2}d"}
    with bench.cluster(postgres=postgres, template=template, env=env, **options) as started:
        yield started


def _build(bench: Bench, days: int) -> History:
    count = bench.executions * days // DAYS
    bench.say(f"writing {count:,} executions over {days} days")
    now = now_ms()
    first = now - days * DAY
    past = History(file=bench.home / f"history-{days}.db", start=first)
    with bench.cluster(env={"TOCSIN_RETENTION": f"{days + 2}d"}) as seeded:
        node = seeded.first
        _run_once(bench, seeded)
        node.terminate()
        with contextlib.closing(sqlite3.connect(node.database)) as db:
            db.executescript("PRAGMA synchronous = OFF; PRAGMA cache_size = -1000000")
            db.execute("CREATE TEMP TABLE owners AS SELECT id, name FROM jobs ORDER BY name")
            db.execute("CREATE TEMP TABLE seeds AS SELECT * FROM executions")
            _copy_executions(db, first - EXPIRING_FOR, EXPIRING_FOR, round(count * EXPIRING))
            _copy_executions(db, first, days * DAY - MINUTE, count)
            apart = MINUTE * max(1, days * DAY // MINUTE // count)
            db.execute(
                f"{numbers(days * DAY // apart)} INSERT INTO tallies SELECT "
                f"minute - (n + 1) * {apart}, node, data "
                "FROM numbers, (SELECT * FROM tallies ORDER BY minute LIMIT 1)"
            )
            # Without these, the node counts the whole history for its reliability reports.
            db.execute("DELETE FROM facts WHERE name = 'reliability'")
            db.execute("DELETE FROM reliability_journal")
            db.commit()
        bench.say("counting them for the reliability reports")
        node.start()
        wait_until(
            lambda: node.get("/reliability")["complete"], "all is counted", timeout=3_600, poll=3
        )
        node.terminate()
        with contextlib.closing(sqlite3.connect(node.database)) as db:
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        shutil.move(node.database, past.file)
    return past


def _run_once(bench: Bench, seeded: Cluster) -> None:
    """Create the jobs, and let one succeed and one fail."""
    schedule = {"every": "1h", "anchor": rfc3339(now_ms() + 30 * DAY)}
    with bench.slow_receiver() as receiver:
        jobs = [
            {"name": f"past-{number}", "target": target(receiver.url(""), number)}
            for number in range(JOBS)
        ]
        jobs[1] |= {
            "target": {"url": receiver.url("/status?code=503")},
            "retry": {"max_attempts": 1},
        }
        seeded.create([{**job, "schedule": schedule} for job in jobs])
        for name in ("past-0", "past-1"):
            seeded.first.client.post(f"/api/v1/jobs/{name}/trigger").raise_for_status()
        states = "SELECT state FROM executions ORDER BY state"
        wait_until(lambda: seeded.query(states) == [("failed",), ("succeeded",)], "both have run")


def _copy_executions(db: sqlite3.Connection, first: int, span: int, count: int) -> None:
    """Spread executions evenly over a span of time and over the jobs; every 49th has failed."""
    rows = db.execute("SELECT * FROM seeds ORDER BY state")
    columns = [column[0] for column in rows.description]
    failed, succeeded = (shifted(dict(zip(columns, row, strict=True))) for row in rows)
    values = {name: f"iif(n % 49, {succeeded[name]}, {failed[name]})" for name in columns} | {
        "id": "printf('%08x-%04x-8000-8000-%012x', at >> 16, at & 65535, n)",
        "job_id": "owners.id",
        "job_name": "owners.name",
        "trigger": "'schedule'",
    }
    db.execute(
        f"{numbers(count)} INSERT INTO executions SELECT {', '.join(values.values())} "
        f"FROM (SELECT n, {first} + n * {span} / {max(count, 1)} AS at FROM numbers) "
        f"CROSS JOIN owners ON owners.rowid = 1 + n % {JOBS}"
    )


def shifted(row: Mapping[str, Any]) -> dict[str, str]:
    """SQL for each value of a row, with all instants moved so that its fire time is ``at``."""

    def moved(instant: int) -> str:
        return f"(at + {instant - row['fire_time']})"

    def moved_text(found: re.Match[str]) -> str:
        return f"' || {_FORMAT.format(moved(parse_instant(found[0])))} || '"

    def sql(value: Any) -> str:
        if isinstance(value, str):
            quoted = "'" + value.replace("'", "''") + "'"
            return _INSTANT.sub(moved_text, quoted)
        if value is None:
            return "NULL"
        return moved(value) if value > 10**12 else str(value)

    return {name: sql(value) for name, value in row.items()}


def numbers(count: int) -> str:
    """SQL for a table ``numbers`` with so many rows."""
    rows = f"SELECT 0 UNION ALL SELECT n + 1 FROM numbers LIMIT {count}"
    return f"WITH RECURSIVE numbers(n) AS ({rows})"


def copy_to_postgres(bench: Bench, past: History) -> str:
    """The name of a template database with this history."""
    key = (past.file, bench.server.port)
    if key not in bench.built:
        bench.say("copying them to PostgreSQL")
        url = bench.server.create()
        tocsin = [bench.program] if bench.program else tocsin_command()
        subprocess.run(
            [*tocsin, "database", "copy", f"sqlite:///{past.file}", url],
            env=clean_environment({"TOCSIN_SECRET_KEY": MASTER_KEY}),
            stdout=subprocess.DEVNULL,
            check=True,
        )
        bench.built[key] = url.rpartition("/")[2]
        bench.server.execute("VACUUM (FREEZE, ANALYZE)", bench.built[key])
    return bench.built[key]
