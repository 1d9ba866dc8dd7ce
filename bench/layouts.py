"""What other layouts of the executions would save, as prototypes in plain SQL.

The jobs fire in random order, and each already has 50 runs. A step claims a batch of fires in one
transaction, and stores their results in another. Timers are left out: no layout changes them.
"""

import contextlib
import random
import sqlite3
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import psycopg

from bench.context import Bench
from bench.nodes import tree_cpu_seconds
from bench.report import Figure, Figures
from tocsin.store.sqlite.checkpoints import CHECKPOINT_PAGES
from tocsin.store.sqlite.engine import WRITER_CACHE_KIB

RATE = 3_000
BATCH = 250
EARLIER_RUNS = 50
RECENT_RUNS = 6
"""Runs of each job that are indexed together: a minute's, if it fires every 10 s."""

_RESULT = f"'{'x' * 300}'"
_BATCH = "FROM fires WHERE n >= {first} AND n < {end}"
_IDS = f"id IN (SELECT id {_BATCH})"


@dataclass(frozen=True, kw_only=True, slots=True)
class Layout:
    """The statements that differ between layouts."""

    tables: tuple[str, ...]
    """Run once the earlier runs exist."""
    claim: tuple[str, ...]
    record: tuple[str, ...]
    index: tuple[str, ...] = ()
    """Run after each job has had ``RECENT_RUNS``."""


def _claim(table: str, condition: str = "") -> str:
    return (
        f"INSERT INTO {table} (id, job_id, state, owner, due) "
        f"SELECT id, job_id, 'claimed', 'node', n {_BATCH} {condition}"
    )


def _live_indexes(table: str) -> tuple[str, ...]:
    return (
        f"CREATE INDEX by_live_job ON {table} (job_id, id, finished_at) WHERE finished_at IS NULL",
        f"CREATE INDEX by_owner ON {table} (owner, state) WHERE state = 'claimed'",
    )


_BY_JOB = "CREATE INDEX by_job ON runs (job_id, id)"
_UPDATE = f"UPDATE runs SET state = 'succeeded', finished_at = 1, attempts = {_RESULT} WHERE {_IDS}"

_LIVE_TABLE = ("CREATE TABLE live ({columns})", *_live_indexes("live"))
_CLAIM_LIVE = _claim("live", "AND NOT EXISTS (SELECT 1 FROM runs WHERE runs.id = fires.id)")
_MOVE = (
    f"INSERT INTO runs SELECT id, job_id, 'succeeded', 1, owner, due, {_RESULT} "
    f"FROM live WHERE {_IDS}",
    f"DELETE FROM live WHERE {_IDS}",
)

_INDEX_TABLES = (
    # By job alone, a minute's runs would fill so many pages that each fire again wrote one.
    "CREATE TABLE recent (second integer, job_id {id}, id {id}, "
    "PRIMARY KEY (second, job_id, id)) {clustered}",
    "CREATE TABLE older (job_id {id}, id {id}, PRIMARY KEY (job_id, id)) {clustered}",
    "INSERT INTO older SELECT job_id, id FROM runs ORDER BY job_id, id",
)
_NOTE = f"INSERT INTO recent SELECT n / {RATE}, job_id, id {_BATCH}"
_MERGE = (
    "INSERT INTO older SELECT job_id, id FROM recent ORDER BY job_id, id",
    "DELETE FROM recent",
)

LAYOUTS = {
    "today": Layout(
        tables=(_BY_JOB, *_live_indexes("runs")), claim=(_claim("runs"),), record=(_UPDATE,)
    ),
    "history inserted once": Layout(
        tables=(_BY_JOB, *_LIVE_TABLE), claim=(_CLAIM_LIVE,), record=_MOVE
    ),
    "indexed in sorted batches": Layout(
        tables=(*_INDEX_TABLES, *_live_indexes("runs")),
        claim=(_claim("runs"), _NOTE),
        record=(_UPDATE,),
        index=_MERGE,
    ),
    "both": Layout(
        tables=(*_INDEX_TABLES, *_LIVE_TABLE),
        claim=(_CLAIM_LIVE,),
        record=(*_MOVE, _NOTE),
        index=_MERGE,
    ),
    "no index by job (the floor)": Layout(
        tables=_live_indexes("runs"), claim=(_claim("runs"),), record=(_UPDATE,)
    ),
}


@dataclass(frozen=True, kw_only=True, slots=True)
class Database:
    """An empty, durable database."""

    connection: sqlite3.Connection | psycopg.Connection
    words: dict[str, str]
    """What the dialects spell differently."""
    cpu_seconds: Callable[[], float]
    written: Callable[[], int]
    """Bytes so far: all writes of SQLite, the log of PostgreSQL."""

    def commit(self, *statements: str, **values: object) -> None:
        """Run statements in one transaction."""
        for statement in ("BEGIN", *statements, "COMMIT"):
            self.connection.execute(statement.format(**self.words, **values))


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the database's CPU time and its writes per fire, layout after layout."""
    jobs = 3_000 if bench.quick else 30_000
    figures = Figures(f"layouts, {jobs:,} jobs" + ", PostgreSQL" * postgres)
    for number in range(bench.runs):
        costs: dict[str, float] = {}
        for name, layout in LAYOUTS.items():
            bench.say(f"layouts {number + 1}/{bench.runs}: {name}")
            with _postgres(bench) if postgres else _sqlite(bench) as database:
                _fill(database, layout, jobs)
                costs[name], written = _measure(database, layout, jobs)
            against = "" if name == "today" else "today"
            figures.add(
                f"{name}: CPU",
                "µs",
                costs[name],
                baseline_name=against,
                baseline=costs.get(against),
            )
            figures.add(f"{name}: written", "kB", written / 1_000)
    return figures.all()


def _fill(database: Database, layout: Layout, jobs: int) -> None:
    """Store the earlier runs, and list the coming ones in ``fires``."""
    shuffled = random.Random(0).sample(range(jobs), jobs)
    rows = ", ".join(f"({n}, '{uuid.UUID(int=job)}')" for n, job in enumerate(shuffled))
    turns = ", ".join(f"({turn * jobs})" for turn in range(EARLIER_RUNS + RECENT_RUNS))
    columns = (
        "id {id} PRIMARY KEY, job_id {id}, state text, finished_at bigint, owner text, "
        "due bigint, attempts text"
    )
    database.words["columns"] = columns.format(**database.words)
    database.commit(
        "CREATE TABLE runs ({columns})",
        "CREATE TABLE fires (n integer PRIMARY KEY, id {id}, job_id {id})",
        f"WITH turns(start) AS (VALUES {turns}), jobs(place, job) AS (VALUES {rows}), "
        "numbered(n, job) AS (SELECT start + place, job FROM turns CROSS JOIN jobs) "
        "INSERT INTO fires SELECT n, {id_of_n}, CAST(job AS {id}) FROM numbered ORDER BY n",
        f"INSERT INTO runs SELECT id, job_id, 'succeeded', 1, 'node', n, {_RESULT} {_BATCH}",
        *layout.tables,
        first=0,
        end=jobs * EARLIER_RUNS,
    )
    database.connection.execute(database.words["settle"])


def _measure(database: Database, layout: Layout, jobs: int) -> tuple[float, float]:
    """Return the microseconds of CPU and the bytes written per fire."""
    cpu, written = database.cpu_seconds(), database.written()
    for first in range(jobs * EARLIER_RUNS, jobs * (EARLIER_RUNS + RECENT_RUNS), BATCH):
        database.commit(*layout.claim, first=first, end=first + BATCH)
        database.commit(*layout.record, first=first, end=first + BATCH)
    database.commit(*layout.index)
    database.connection.execute(database.words["settle"])
    fires = jobs * RECENT_RUNS
    return 1e6 * (database.cpu_seconds() - cpu) / fires, (database.written() - written) / fires


@contextlib.contextmanager
def _sqlite(bench: Bench) -> Iterator[Database]:
    words = {
        "id": "text",
        "id_of_n": "printf('%08x-0000-0000-0000-000000000000', n)",
        "clustered": "WITHOUT ROWID",
        "settle": "PRAGMA wal_checkpoint(TRUNCATE)",
    }
    with (
        bench.directory() as home,
        contextlib.closing(sqlite3.connect(home / "db", isolation_level=None)) as connection,
    ):
        connection.executescript(
            "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; "
            f"PRAGMA cache_size = -{WRITER_CACHE_KIB}; "
            f"PRAGMA wal_autocheckpoint = {CHECKPOINT_PAGES}"
        )
        yield Database(
            connection=connection,
            words=words,
            cpu_seconds=time.process_time,
            written=lambda: int(Path("/proc/self/io").read_text().split()[3]),
        )


@contextlib.contextmanager
def _postgres(bench: Bench) -> Iterator[Database]:
    words = {
        "id": "uuid",
        "id_of_n": "CAST(lpad(to_hex(n), 32, '0') AS uuid)",
        "clustered": "",
        "settle": "VACUUM",
    }
    url = bench.server.create()
    with psycopg.connect(url, autocommit=True) as connection:
        # Without statistics, the planner would scan whole tables for a batch.
        connection.execute("SET enable_seqscan = off; SET enable_mergejoin = off; SET jit = off")
        position = "SELECT pg_current_wal_lsn() - '0/0'"
        yield Database(
            connection=connection,
            words=words,
            cpu_seconds=lambda: tree_cpu_seconds(bench.server.pid),
            written=lambda: int(bench.server.execute(position)[0][0]),
        )
    bench.server.drop(url)
