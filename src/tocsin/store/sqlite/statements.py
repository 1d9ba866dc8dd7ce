"""Performance-critical and bulk statements for SQLite, run directly on ``sqlite3``.

SQLAlchemy's per-row parameter processing would cost more than SQLite itself, so these statements
use the underlying driver connection, within the same transaction.
"""

import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from operator import itemgetter
from typing import Any

import orjson
import structlog
from sqlalchemy import Connection

from tocsin.domain.claims.misfire_and_overlap import LiveCounts, Timer
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.sql.common.ids import duplicate_ids, min_id_at_time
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
from tocsin.store.sql.executions.tables import EXECUTION_COLUMNS
from tocsin.store.sql.jobs.columns import READ_JOB_COLUMNS
from tocsin.store.sqlite.batches import LARGE, BatchStatement, fetch_all
from tocsin.store.sqlite.queries import (
    ADD_TO_COUNTER,
    APPEND_JOURNAL,
    BEGIN_CLAIM,
    END_TIMERS,
    INSERT_AUDIT,
    INSERT_CLAIMED,
    INSERT_EXECUTION,
    INSERT_JOB,
    INSERT_TAG,
    INSERT_TIMER,
    LIVE_COUNTS,
    MARK_CLAIMED,
    MARK_DEFERRED,
    MOVE_TIMERS,
    NEWEST_EXECUTION,
    NEXT_DUE,
    NEXT_DUE_PAST_BUSY,
    NODE_EXISTS,
    OLDER_EXECUTIONS,
    ONE_OFF_JOBS,
    PLANNED_FIRES,
    READ_EXECUTIONS,
    READ_JOBS,
    READ_MINUTE_COUNTS,
    READ_SHORT_JOBS,
    REPLACE_JOB,
    SET_HEALTH,
    STORE_RESULTS,
    STORE_SUCCESSES,
    WRITE_MINUTE_COUNTS,
    due_executions_sql,
    due_queued_sql,
    due_timers_sql,
)
from tocsin.store.sqlite.reports import SqliteReportStatements

log = structlog.stdlib.get_logger("tocsin.store")

_BAD_ROW = (
    # Too large, or of a type that SQLite does not know.
    sqlite3.DataError,
    sqlite3.InterfaceError,
    sqlite3.ProgrammingError,
    sqlite3.IntegrityError,
    # Before SQLite sees it: text that is not Unicode, integers beyond 64 bits, and whatever
    # cannot be written as JSON.
    ValueError,
    OverflowError,
    TypeError,
    AttributeError,
    RecursionError,
)


_FIRE_AT = itemgetter(1)
_DUE_TIMER = ("job_id", "fire_at", "due_at", "lane", "version")
_WITH_VERSION = (*EXECUTION_COLUMNS, "version")

_ADD_TO_COUNTERS = BatchStatement(ADD_TO_COUNTER)
_INSERT_AUDIT = BatchStatement(INSERT_AUDIT)
_INSERT_CLAIMED = BatchStatement(INSERT_CLAIMED)
_INSERT_EXECUTIONS = BatchStatement(INSERT_EXECUTION)
_INSERT_JOBS = BatchStatement(INSERT_JOB, LARGE)
_INSERT_TAGS = BatchStatement(INSERT_TAG, LARGE)
_INSERT_TIMERS = BatchStatement(INSERT_TIMER, LARGE)
_MOVE_TIMERS = BatchStatement(MOVE_TIMERS)
_END_TIMERS = BatchStatement(END_TIMERS)
_STORE_RESULTS = BatchStatement(STORE_RESULTS)
_STORE_SUCCESSES = BatchStatement(STORE_SUCCESSES)
_SET_HEALTH = BatchStatement(SET_HEALTH)


class SqliteStatements(SqliteReportStatements):
    """The ``Statements`` implementation for SQLite, which has one writer at a time."""

    def add_to_counters(self, conn: Connection, changes: Mapping[str, int]) -> None:
        """Increment or create counters."""
        # There is one writer at a time, so one shard is enough.
        _ADD_TO_COUNTERS.run(
            raw_connection(conn), [(0, name, change) for name, change in changes.items() if change]
        )

    def lock_capacity(self, conn: Connection) -> bool:  # noqa: ARG002
        """Return ``False``: the single writer needs no lock."""
        return False

    def lock_namespace(self, conn: Connection, namespace: str, *, shared: bool) -> None:
        """Do nothing: the single writer needs no lock."""

    # --- nodes

    def time(self, conn: Connection) -> Millis | None:
        """Return ``None``: all nodes share one machine's clock."""
        del conn
        return None

    # --- claim

    def terminate_stalled_sessions(self, conn: Connection, now: Millis) -> None:
        """Do nothing: SQLite has no server sessions."""

    def node_exists(self, conn: Connection, incarnation: str) -> bool:
        """Return whether a node's row exists."""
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
        """Return due timers of active jobs, oldest or ``newest`` first."""
        excluded = busy.lists(_encode_json_array)
        statement = due_timers_sql(**busy.flags, newest=newest)
        parameters = (exact, *busy.bounds(until), *excluded, limit)
        return fetch_all(raw_connection(conn), statement, parameters, _DUE_TIMER)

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
        """Return due, unqueued pending executions, oldest or ``newest`` first."""
        excluded = busy.lists(_encode_json_array)
        statement = due_executions_sql(**busy.flags, newest=newest)
        parameters = (exact, *busy.bounds(until), *excluded, limit)
        return fetch_all(raw_connection(conn), statement, parameters, _WITH_VERSION)

    def due_queued_executions(
        self, conn: Connection, *, now: Millis, busy: ClaimExclusions, limit: int
    ) -> Sequence[Row]:
        """Return the oldest queued execution of each job that has none running."""
        excluded = busy.lists(_encode_json_array)
        statement = due_queued_sql(**busy.flags)
        return fetch_all(raw_connection(conn), statement, (now, *excluded, limit), _WITH_VERSION)

    def next_due(
        self, conn: Connection, *, after: Millis, busy: frozenset[int], kinds: Sequence[bool]
    ) -> NextDue:
        """Return when the next timer or pending execution is due."""
        driver = raw_connection(conn)
        if not busy:
            found = driver.execute(NEXT_DUE, (after,)).fetchone()
            return earliest_due(found, kinds, lambda at: (at,))
        parameters = (after, _encode_json_array(sorted(busy)))
        return earliest_due(
            NEXT_DUE_PAST_BUSY,
            kinds,
            lambda statement: driver.execute(statement, parameters).fetchone(),
        )

    def lock_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> None:
        """Do nothing: the single writer needs no row locks."""

    def try_lock_jobs(self, conn: Connection, job_ids: Sequence[str]) -> set[str]:
        """Lock nothing, because SQLite has a single writer."""
        del conn, job_ids
        return set()

    def count_unfinished(self, conn: Connection, job_ids: Sequence[str]) -> dict[str, LiveCounts]:
        """Count each job's running and queued executions."""
        names = "id", "running", "queued", "triggered", "backfilling"
        rows = _fetch_by_ids(conn, LIVE_COUNTS, job_ids, names)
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
        first_ids = {job_id: min_id_at_time(instant) for job_id, instant in since.items()}
        parameters = (orjson.dumps(first_ids).decode(), min_id_at_time(until + 1))
        return fetch_all(raw_connection(conn), PLANNED_FIRES, parameters, ("job_id", "fire_time"))

    def insert_executions(self, conn: Connection, executions: Sequence[Execution]) -> set[str]:
        """Insert executions in bulk; return the ids of those that already existed."""
        driver = raw_connection(conn)
        ((newest,),) = driver.execute(NEWEST_EXECUTION)
        claimed: list[tuple[Any, ...]] = []
        others: list[tuple[Any, ...]] = []
        for execution in executions:
            if is_first_claim(execution):
                claimed.append(first_claim_row(execution))
            else:
                others.append(execution_row(execution))
        added = _INSERT_CLAIMED.run(driver, claimed) + _INSERT_EXECUTIONS.run(driver, others)
        if added == len(executions):
            return set()
        ids = [execution.id for execution in executions]
        existed = {
            execution_id
            for (execution_id,) in driver.execute(
                OLDER_EXECUTIONS, (_encode_json_array(ids), newest)
            )
        }
        return existed | duplicate_ids(ids)

    def move_timers(self, conn: Connection, moves: Iterable[tuple[Timer, Millis]]) -> None:
        """Replace each timer whose stored ``fire_at`` still has the expected value."""
        _MOVE_TIMERS.run(
            raw_connection(conn),
            [
                (timer.fire_at, timer.due_at, timer.lane, timer.exact, timer.job_id, fire_at)
                for timer, fire_at in moves
            ],
        )

    def delete_timers(self, conn: Connection, ids: Sequence[str]) -> None:
        """Delete timers that this transaction has read."""
        _END_TIMERS.run(raw_connection(conn), list(zip(ids, strict=True)))

    def mark_claimed(self, conn: Connection, incarnation: str, ids: Sequence[str]) -> None:
        """Mark pending executions as claimed."""
        raw_connection(conn).execute(MARK_CLAIMED, (incarnation, _encode_json_array(ids)))

    # --- hand-over

    def lock_executions(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return execution rows, with the job version last; the single writer needs no locks."""
        return _fetch_by_ids(conn, READ_EXECUTIONS, ids, _WITH_VERSION)

    def mark_deferred(self, conn: Connection, ids: Sequence[str]) -> None:
        """Remove the owner of claimed executions, whose work continues outside the nodes."""
        raw_connection(conn).execute(MARK_DEFERRED, (_encode_json_array(ids),))

    # --- record

    def store_results(
        self, conn: Connection, results: Sequence[ExecutionUpdate]
    ) -> list[WriteOutcome]:
        """Apply conditional updates in bulk; if any fails, roll back and retry row by row."""
        driver = raw_connection(conn)
        driver.execute("SAVEPOINT results")
        try:
            good: list[tuple[Any, ...]] = []
            others: list[tuple[Any, ...]] = []
            for result in results:
                if result.is_plain_success:
                    good.append(result.success_row())
                else:
                    others.append(result.row())
            stored = _STORE_SUCCESSES.run(driver, good) + _STORE_RESULTS.run(driver, others)
        except _BAD_ROW:
            stored = -1
        if stored == len(results):
            driver.execute("RELEASE results")
            return [WriteOutcome.STORED] * stored
        driver.execute("ROLLBACK TO results")
        driver.execute("RELEASE results")
        return _store_results_row_by_row(driver, results)

    def read_minute_counts(self, conn: Connection, minute: Millis, node: str) -> str | None:
        """Return a node's execution counts for one minute."""
        row = raw_connection(conn).execute(READ_MINUTE_COUNTS, (minute, node)).fetchone()
        return None if row is None else str(row[0])

    def write_minute_counts(self, conn: Connection, minute: Millis, node: str, data: str) -> None:
        """Upsert a node's execution counts for one minute."""
        raw_connection(conn).execute(WRITE_MINUTE_COUNTS, (minute, node, data))

    def append_journal(self, conn: Connection, row: Row) -> None:
        """Insert a row of ``reliability_journal``, unless its id exists."""
        raw_connection(conn).execute(APPEND_JOURNAL, row)

    def one_off_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return the id and definition of each given job that fires once, even if deleted."""
        return _fetch_by_ids(conn, ONE_OFF_JOBS, ids, ("id", "spec"))

    def set_health(self, conn: Connection, rows: Sequence[JobHealth]) -> None:
        """Store whether each job last succeeded or failed, and its consecutive failures."""
        _SET_HEALTH.run(raw_connection(conn), rows)

    # --- jobs

    def load_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return job rows by id, including deleted jobs."""
        return _fetch_by_ids(conn, READ_JOBS, ids, READ_JOB_COLUMNS)

    def load_short_jobs(self, conn: Connection, ids: Sequence[str]) -> Sequence[Row]:
        """Return the job rows whose definitions may fit into the cache."""
        return _fetch_by_ids(conn, READ_SHORT_JOBS, ids, READ_JOB_COLUMNS)

    def insert_jobs(self, conn: Connection, rows: Sequence[Row]) -> bool:
        """Insert job rows atomically; return ``False`` if an id or name is taken."""
        driver = raw_connection(conn)
        driver.execute("SAVEPOINT new_jobs")
        try:
            _INSERT_JOBS.run(driver, rows)
        except sqlite3.IntegrityError:
            driver.execute("ROLLBACK TO new_jobs")
            return False
        finally:
            if driver.in_transaction:
                driver.execute("RELEASE new_jobs")
        return True

    def replace_job(self, conn: Connection, row: Row) -> bool:
        """Replace a job row, or return ``False`` if its name is taken."""
        try:
            raw_connection(conn).execute(REPLACE_JOB, (*row, row[0]))
        except sqlite3.IntegrityError:
            return False
        return True

    def insert_tags(self, conn: Connection, rows: Sequence[tuple[str, str]]) -> None:
        """Insert rows into the ``job_tags`` table."""
        _INSERT_TAGS.run(raw_connection(conn), rows)

    def insert_timers(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert timer rows in fire time order, for index locality."""
        _INSERT_TIMERS.run(raw_connection(conn), sorted(rows, key=_FIRE_AT))

    # --- audit

    def insert_audit(self, conn: Connection, rows: Sequence[Row]) -> None:
        """Insert rows into the ``audit`` table."""
        _INSERT_AUDIT.run(raw_connection(conn), rows)


def raw_connection(conn: Connection) -> sqlite3.Connection:
    """Return the underlying ``sqlite3`` connection."""
    driver: Any = conn.connection.driver_connection
    assert isinstance(driver, sqlite3.Connection)  # noqa: S101  # narrows the type
    return driver


def _fetch_by_ids(
    conn: Connection, query: str, ids: Sequence[str], columns: tuple[str, ...]
) -> list[Row]:
    return fetch_all(raw_connection(conn), query, (_encode_json_array(ids),), columns)


def _store_results_row_by_row(
    driver: sqlite3.Connection, results: Sequence[ExecutionUpdate]
) -> list[WriteOutcome]:
    """Write results row by row.

    A statement that fails leaves the transaction as it was before, so a bad row needs no
    savepoint.
    """
    outcomes: list[WriteOutcome] = []
    for result in results:
        try:
            found = _STORE_RESULTS.run(driver, [result.row()])
        except _BAD_ROW:
            log.exception(
                "result.rejected", execution_id=result.after.id, job=result.after.job_name
            )
            outcomes.append(WriteOutcome.INVALID)
        else:
            outcomes.append(WriteOutcome.STORED if found else WriteOutcome.NOT_OWNED)
    return outcomes


def _encode_json_array(values: Sequence[str] | Sequence[int]) -> str:
    return orjson.dumps(values).decode()
