"""Performance-critical and bulk statements for PostgreSQL, run directly on psycopg."""

from collections.abc import Iterable, Mapping, Sequence
from operator import itemgetter
from typing import Any
from zlib import crc32

import psycopg
import structlog
from psycopg.errors import UniqueViolation
from sqlalchemy import Connection

from tocsin.domain.claims.misfire_and_overlap import LiveCounts, Timer
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.port.write_cost import divide_by_cost
from tocsin.store.postgres.arrays import array_literal, column_arrays
from tocsin.store.postgres.copy_format import MIN_COPY_ROWS, encode_copy_rows
from tocsin.store.postgres.queries import (
    ADD_TO_COUNTERS,
    ADVISORY_LOCK,
    APPEND_JOURNAL,
    BEGIN_CLAIM,
    COPY_JOBS,
    COPY_TAGS,
    COPY_TIMERS,
    DUE_QUEUED,
    END_STALLED,
    END_TIMERS,
    INSERT_AUDIT,
    INSERT_CLAIMED,
    INSERT_EXECUTIONS,
    INSERT_JOBS,
    INSERT_NEW,
    INSERT_TAGS,
    INSERT_TIMERS,
    LIVE_COUNTS,
    LOAD_EXECUTIONS,
    LOCK_EXECUTIONS,
    LOCK_JOBS,
    LOCK_LIVE,
    MARK_CLAIMED,
    MARK_DEFERRED,
    MOVE_TIMERS,
    NEXT_DUE,
    NEXT_DUE_PAST_BUSY,
    NODE_EXISTS,
    ONE_OFF_JOBS,
    PLANNED_FIRES,
    READ_JOBS,
    READ_MINUTE_COUNTS,
    READ_SHORT_JOBS,
    REPLACE_JOB,
    SET_HEALTH,
    SHARED_ADVISORY_LOCK,
    STORE_RESULTS,
    STORE_SUCCESSES,
    TIME,
    WRITE_MINUTE_COUNTS,
    due_executions_sql,
    due_timers_sql,
    lock_queued_jobs_sql,
)
from tocsin.store.postgres.reports import PostgresReportStatements
from tocsin.store.sql.common.ids import duplicate_ids, is_id, min_id_at_time
from tocsin.store.sql.common.rows import Row, execution_row, first_claim_row, is_first_claim
from tocsin.store.sql.common.statements import (
    ClaimExclusions,
    DueTimer,
    ExecutionUpdate,
    JobHealth,
    NextDue,
    WriteOutcome,
    earliest_due,
)
from tocsin.store.sql.jobs.columns import JOB_COLUMNS

log = structlog.stdlib.get_logger("tocsin.store")

SHARDS = 16
"""Counter shards, which reduce row contention between concurrent writers."""

OPTIMISTIC_INSERT_ROWS = 200
"""The batch size from which an insert without ``ON CONFLICT`` is tried first.

This saves a fifth of the time and a sixth of the WAL records, but adds two round trips.
"""

_CAPACITY_LOCK = 5_498_171_003_927_180
"""The advisory lock for adding jobs near a storage limit."""

_NAMESPACE_LOCKS = 0x746F6373 << 32
"""The advisory lock of a namespace is this plus a hash of its name."""

BYTES_PER_STATEMENT = 2_000_000
"""Of definitions. No other thread runs while a statement's rows are encoded."""

ROWS_PER_WRITE = 5_000
"""Likewise for the short rows of ``COPY``: a batch of jobs can have 200,000 tags."""

_SIZE = itemgetter(JOB_COLUMNS.index("size"))
_NAME = itemgetter(JOB_COLUMNS.index("namespace"), JOB_COLUMNS.index("name"))

_ATTEMPTS = -5
"""The index of the attempts in result rows, before the id and three conditions."""

_BAD_ROW = (ValueError, OverflowError, TypeError, AttributeError, RecursionError)

STALLED_AFTER = 5
"""Seconds that a session may wait for its node in the middle of a statement."""


class PostgresStatements(PostgresReportStatements):
    """The ``Statements`` implementation for PostgreSQL, safe for concurrent writers."""

    def add_to_counters(self, conn: Connection, changes: Mapping[str, int]) -> None:
        """Add to named counters. Each has several rows, so that connections rarely contend."""
        rows = [(name, change) for name, change in sorted(changes.items()) if change]
        if rows:
            driver = raw_connection(conn)
            shard = driver.info.backend_pid % SHARDS
            driver.execute(ADD_TO_COUNTERS, (shard, *column_arrays(rows)))

    def lock_capacity(self, conn: Connection) -> bool:
        """Take the lock that serializes job inserts near a storage limit, until commit."""
        raw_connection(conn).execute(ADVISORY_LOCK, (_CAPACITY_LOCK,))
        return True

    def lock_namespace(self, conn: Connection, namespace: str, *, shared: bool) -> None:
        """Take an advisory lock, because a namespace has no row, and sharing one would write it."""
        key = _NAMESPACE_LOCKS + crc32(namespace.encode())
        raw_connection(conn).execute(SHARED_ADVISORY_LOCK if shared else ADVISORY_LOCK, (key,))

    # --- nodes

    def time(self, conn: Connection) -> Millis | None:
        """Return the database server's time."""
        return database_time(conn)

    # --- claim

    def terminate_stalled_sessions(self, conn: Connection, now: Millis) -> None:
        """Terminate stalled sessions, rolling back their transactions."""
        raw_connection(conn).execute(END_STALLED, (now, STALLED_AFTER))

    def node_exists(self, conn: Connection, incarnation: str) -> bool:
        """Return whether a node's row exists, and block its deletion until commit."""
        return raw_connection(conn).execute(NODE_EXISTS, (incarnation,)).fetchone() is not None

    def begin_claim(self, conn: Connection, incarnation: str) -> tuple[bool, bool] | None:
        """Return ``CLAIM_CONDITIONS``, or ``None`` if the node is not registered."""
        row = raw_connection(conn).execute(BEGIN_CLAIM, (incarnation,)).fetchone()
        return None if row is None else (bool(row[0]), bool(row[1]))

    def due_timers(
        self,
        conn: Connection,
        *,
        exact: bool,
        until: Millis,
        busy: ClaimExclusions,
        limit: int,
        newest: bool = False,
    ) -> Sequence[DueTimer]:
        """Lock and return due timers of active jobs, oldest or ``newest`` first."""
        excluded = busy.lists(array_literal)
        statement = due_timers_sql(exact=exact, **busy.flags, newest=newest)
        return (
            raw_connection(conn)
            .execute(statement, (*busy.bounds(until), *excluded, limit))
            .fetchall()
        )

    def due_executions(
        self,
        conn: Connection,
        *,
        exact: bool,
        until: Millis,
        busy: ClaimExclusions,
        limit: int,
        newest: bool = False,
    ) -> Sequence[Row]:
        """Lock and return due, unqueued pending executions, oldest or ``newest`` first.

        Skips jobs that are being edited, which could otherwise run with their old definition after
        the edit is acknowledged. Timers need no such check, because an edit deletes the timer.
        """
        driver = raw_connection(conn)
        excluded = busy.lists(array_literal)
        statement = due_executions_sql(exact=exact, **busy.flags, newest=newest)
        found = driver.execute(statement, (*busy.bounds(until), *excluded, limit)).fetchall()
        job_ids = {row[1] for row in found if row[-1] is not None}
        if not job_ids:
            return found
        versions = dict(driver.execute(LOCK_JOBS, (array_literal(job_ids),)).fetchall())
        return [
            (*row[:-1], versions.get(row[1]))
            for row in found
            if row[-1] is None or row[1] in versions
        ]

    def due_queued_executions(
        self, conn: Connection, *, now: Millis, busy: ClaimExclusions, limit: int
    ) -> Sequence[Row]:
        """Return the oldest queued execution of each job that has none running."""
        driver = raw_connection(conn)
        excluded = busy.lists(array_literal)
        statement = lock_queued_jobs_sql(**busy.flags)
        found = driver.execute(statement, (now, *excluded, limit)).fetchall()
        if not found:
            return []
        # With the jobs locked, no execution can start, and started ones are visible.
        return driver.execute(DUE_QUEUED, (array_literal(row[0] for row in found), now)).fetchall()

    def next_due(
        self, conn: Connection, *, after: Millis, busy: frozenset[int], kinds: Sequence[bool]
    ) -> NextDue:
        """Return when the next timer or pending execution is due."""
        driver = raw_connection(conn)
        if not busy:
            found = _fetch_single_row(driver.execute(NEXT_DUE, {"after": after}))
            return earliest_due(found, kinds, lambda at: (at,))
        parameters = {"after": after, "busy": array_literal(sorted(busy))}
        return earliest_due(
            NEXT_DUE_PAST_BUSY,
            kinds,
            lambda statement: _fetch_single_row(driver.execute(statement, parameters)),
        )

    def lock_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> None:
        """Lock the jobs' unfinished executions in id order."""
        raw_connection(conn).execute(LOCK_LIVE, (array_literal(job_ids),))

    def try_lock_jobs(self, conn: Connection, job_ids: Sequence[str]) -> set[str]:
        """Take a shared lock on jobs without waiting; return those that could not be locked."""
        rows = raw_connection(conn).execute(LOCK_JOBS, (array_literal(job_ids),))
        return set(job_ids).difference(job_id for job_id, _ in rows)

    def count_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> dict[str, LiveCounts]:
        """Count each job's running and queued executions."""
        rows = raw_connection(conn).execute(LIVE_COUNTS, (array_literal(job_ids),))
        return {
            job_id: LiveCounts(
                running=running, queued=queued, triggered=triggered, backfilling=bool(backfilling)
            )
            for job_id, running, queued, triggered, backfilling in rows
        }

    def planned_fires(
        self, conn: Connection, since: Mapping[str, Millis], *, until: Millis
    ) -> Iterable[tuple[str, Millis]]:
        """Return the fire times that already have an execution."""
        first_ids = array_literal(map(min_id_at_time, since.values()))
        parameters = (array_literal(since), first_ids, min_id_at_time(until + 1))
        return raw_connection(conn).execute(PLANNED_FIRES, parameters)

    def insert_executions(self, conn: Connection, executions: Sequence[Execution]) -> set[str]:
        """Insert executions; return the ids that already existed."""
        if not executions:
            return set()
        driver = raw_connection(conn)
        # Insert in a fixed order to avoid deadlocks.
        if all(map(is_first_claim, executions)):
            batch = column_arrays(sorted(map(first_claim_row, executions)))
            if len(executions) >= OPTIMISTIC_INSERT_ROWS and _try_insert_executions(driver, batch):
                return set()
            (added,) = _fetch_single_row(driver.execute(INSERT_CLAIMED, (*batch, len(executions))))
            if added is None:
                return set()
        else:
            batch = column_arrays(sorted(map(execution_row, executions)))
            added = [row[0] for row in driver.execute(INSERT_EXECUTIONS, batch)]
        ids = [execution.id for execution in executions]
        return set(ids).difference(added) | duplicate_ids(ids)

    def move_timers(self, conn: Connection, moves: Iterable[tuple[Timer, Millis]]) -> None:
        """Replace each timer whose stored ``fire_at`` still has the expected value."""
        rows = [
            (timer.fire_at, timer.due_at, timer.lane, timer.exact, timer.job_id, fire_at)
            for timer, fire_at in moves
        ]
        ids = array_literal(row[4] for row in rows)
        raw_connection(conn).execute(MOVE_TIMERS, (*column_arrays(rows), ids))

    def delete_timers(self, conn: Connection, ids: Sequence[str]) -> None:
        """Delete timers that this transaction has locked."""
        raw_connection(conn).execute(END_TIMERS, (array_literal(ids),))

    def mark_claimed(self, conn: Connection, incarnation: str, ids: Sequence[str]) -> None:
        """Mark pending executions as claimed."""
        raw_connection(conn).execute(MARK_CLAIMED, (incarnation, array_literal(ids)))

    # --- hand-over

    def lock_executions(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Lock executions in id order; return their rows, with the job version last."""
        driver, parameters = raw_connection(conn), (array_literal(ids),)
        driver.execute(LOCK_EXECUTIONS, parameters)
        # A statement that waited for a pause would still see the job's version from before it.
        return driver.execute(LOAD_EXECUTIONS, parameters).fetchall()

    def mark_deferred(self, conn: Connection, ids: Sequence[str]) -> None:
        """Remove the owner of claimed executions, whose work continues outside the nodes."""
        raw_connection(conn).execute(MARK_DEFERRED, (array_literal(ids),))

    # --- record

    def store_results(
        self, conn: Connection, results: Sequence[ExecutionUpdate]
    ) -> list[WriteOutcome]:
        """Write each execution result whose expected owner and attempt count still match.

        Unstorable rows are filtered out first, because a single one would fail the whole statement.
        """
        outcomes = [WriteOutcome.NOT_OWNED] * len(results)
        positions: dict[str, int] = {}
        for position, result in enumerate(results):
            execution_id = result.after.id
            if execution_id not in positions and is_id(execution_id):
                positions[execution_id] = position  # A duplicate is later found already stored.
        # One statement in a fixed order, to avoid deadlocks.
        ids = sorted(positions)
        plain = all(result.is_plain_success for result in results)
        row_of = ExecutionUpdate.success_row if plain else ExecutionUpdate.row

        def encode() -> list[str]:
            rows = [row_of(results[positions[run_id]]) for run_id in ids]
            return column_arrays(rows, json_at=_ATTEMPTS) if rows else []

        try:
            batch = encode()
        except _BAD_ROW:
            for run_id in ids:
                result = results[positions[run_id]]
                try:
                    column_arrays([row_of(result)])
                except _BAD_ROW:
                    log.exception("result.rejected", execution_id=run_id, job=result.after.job_name)
                    outcomes[positions.pop(run_id)] = WriteOutcome.INVALID
            ids = sorted(positions)
            batch = encode()
        if ids:
            statement = STORE_SUCCESSES if plain else STORE_RESULTS
            parameters = (*batch, array_literal(ids), len(ids))
            (stored,) = _fetch_single_row(raw_connection(conn).execute(statement, parameters))
            for run_id in ids if stored is None else stored:
                outcomes[positions[run_id]] = WriteOutcome.STORED
        return outcomes

    def read_minute_counts(self, conn: Connection, minute: Millis, node: str) -> str | None:
        """Lock and return a node's execution counts for one minute."""
        data = _fetch_single_row(raw_connection(conn).execute(READ_MINUTE_COUNTS, (minute, node)))[
            0
        ]
        return str(data) or None

    def write_minute_counts(self, conn: Connection, minute: Millis, node: str, data: str) -> None:
        """Update the per-minute counts locked by ``read_minute_counts``."""
        raw_connection(conn).execute(WRITE_MINUTE_COUNTS, (data, minute, node))

    def append_journal(self, conn: Connection, row: Row) -> None:
        """Insert a row of ``reliability_journal``, unless its id exists."""
        raw_connection(conn).execute(APPEND_JOURNAL, row)

    def one_off_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return the id and definition of each given job that fires once, even if deleted."""
        return raw_connection(conn).execute(ONE_OFF_JOBS, (array_literal(ids),)).fetchall()

    def set_health(self, conn: Connection, rows: Sequence[JobHealth]) -> None:
        """Store whether each job last succeeded or failed, and its consecutive failures."""
        raw_connection(conn).execute(SET_HEALTH, column_arrays(rows))

    # --- jobs

    def load_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return job rows by id, including deleted jobs."""
        return raw_connection(conn).execute(READ_JOBS, (array_literal(ids),)).fetchall()

    def load_short_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return the job rows whose definitions may fit into the cache."""
        return raw_connection(conn).execute(READ_SHORT_JOBS, (array_literal(ids),)).fetchall()

    def insert_jobs(self, conn: Connection, rows: Sequence[Row]) -> bool:
        """Insert job rows atomically; return ``False`` if an id or name is taken."""
        if not rows:
            return True
        driver = raw_connection(conn)
        # Insert in name order to avoid deadlocks.
        in_order = sorted(rows, key=_NAME)
        try:
            with driver.transaction():
                for part in divide_by_cost(in_order, _SIZE, BYTES_PER_STATEMENT):
                    _insert_or_copy(driver, INSERT_JOBS, COPY_JOBS, part)
        except UniqueViolation:
            return False
        return True

    def replace_job(self, conn: Connection, row: Row) -> bool:
        """Replace a job row, or return ``False`` if its name is taken."""
        driver = raw_connection(conn)
        try:
            with driver.transaction():
                driver.execute(REPLACE_JOB, (*row, row[0]))
        except UniqueViolation:
            return False
        return True

    def insert_tags(self, conn: Connection, rows: Sequence[tuple[str, str]]) -> None:
        """Insert rows into the ``job_tags`` table."""
        # Only new jobs bring enough tags for COPY, so it cannot conflict.
        _insert_or_copy(raw_connection(conn), INSERT_TAGS, COPY_TAGS, rows)

    def insert_timers(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert rows into the ``timers`` table."""
        _insert_or_copy(raw_connection(conn), INSERT_TIMERS, COPY_TIMERS, rows)

    # --- audit

    def insert_audit(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert rows into the ``audit`` table."""
        raw_connection(conn).execute(INSERT_AUDIT, column_arrays(rows))


def _try_insert_executions(driver: psycopg.Connection[Any], batch: Sequence[str]) -> bool:
    """Insert newly claimed executions atomically; return ``False`` if any exists."""
    try:
        with driver.transaction():
            driver.execute(INSERT_NEW, batch)
    except UniqueViolation:
        return False
    return True


def _insert_or_copy(
    driver: psycopg.Connection[tuple[Any, ...]], insert: str, copy: str, rows: Sequence[Row]
) -> None:
    if len(rows) < MIN_COPY_ROWS:
        driver.execute(insert, column_arrays(rows))
        return
    with driver.cursor() as cursor, cursor.copy(copy) as copying:
        for start in range(0, len(rows), ROWS_PER_WRITE):
            copying.write(encode_copy_rows(rows[start : start + ROWS_PER_WRITE]))


def database_time(conn: Connection) -> Millis:
    """Return the database server's time."""
    return int(_fetch_single_row(raw_connection(conn).execute(TIME))[0])


def raw_connection(conn: Connection) -> psycopg.Connection[tuple[Any, ...]]:
    """Return the underlying psycopg connection."""
    driver: Any = conn.connection.driver_connection
    assert isinstance(driver, psycopg.Connection)  # noqa: S101  # narrows the type
    return driver


def _fetch_single_row(cursor: psycopg.Cursor[tuple[Any, ...]]) -> tuple[Any, ...]:
    row = cursor.fetchone()
    assert row is not None  # noqa: S101  # narrows the type
    return row
