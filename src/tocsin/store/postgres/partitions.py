"""Merging of the daily partitions of ``executions`` that releases up to 0.2.0 created.

Every statement locked and planned each of them. Now all rows belong in ``executions_default``; the
table stays partitioned, because making it a plain table would take a migration.

Detaching locks the whole table, so a step waits briefly for the lock and moves few rows under it.
A day with more rows is detached as ``executions_moving_DATE``, and emptied in batches. No name is
used twice, or a ``pg_dump`` could read another table than the one in its snapshot.
"""

from datetime import UTC, datetime

import structlog
from psycopg.errors import InsufficientPrivilege, LockNotAvailable, QueryCanceled
from sqlalchemy import Connection

from tocsin.domain.instant import DAY, Millis
from tocsin.store.postgres.arrays import array_literal
from tocsin.store.postgres.autovacuum import suspend_autovacuum
from tocsin.store.postgres.errors import unwrap_driver_error
from tocsin.store.postgres.statements import database_time, raw_connection
from tocsin.store.sql.common.metadata_keys import swap_metadata
from tocsin.store.sql.executions.missing_history import MOVING_UNTIL_KEY, moving_until
from tocsin.store.sql.executions.tables import UNSUCCESSFUL
from tocsin.store.sql.maintenance.retention import lock_position
from tocsin.store.sql.reliability.progress import load_progress

log = structlog.stdlib.get_logger("tocsin.store")

BATCH = 2_000
"""Rows moved in one transaction."""

DAYS_AT_ONCE = 20
"""Partitions dropped in one transaction. Each takes a dozen locks."""

LOCK_TIMEOUT = 200
"""Milliseconds to wait for a lock on the table."""

_DEFAULT = "executions_default"  # Detaching a day locks it too.
_MOVING_PREFIX = "executions_moving_"
_PREFIX = "executions_p"
_LOCK = 7_308_604_895_131_414  # "execs"; serializes partition changes across nodes.

_DAYS = f"""
    SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
    WHERE i.inhparent = 'executions'::regclass AND c.relname ~ '^{_PREFIX}[0-9]{{8}}$'
        AND pg_has_role(c.relowner, 'USAGE')
    ORDER BY c.relname DESC"""  # noqa: S608  # a constant
_MOVING = f"""
    SELECT relname FROM pg_class
    WHERE relname ~ '^{_MOVING_PREFIX}[0-9]{{8}}$' AND pg_table_is_visible(oid)"""  # noqa: S608

_LAST_SUCCESSES = """
    SELECT id FROM (
        SELECT (
            SELECT id FROM {day} WHERE job_id = jobs.id AND state = 'succeeded' AND {condition}
            ORDER BY id DESC LIMIT 1)
        FROM jobs) AS last
    WHERE id IS NOT NULL"""


def merge_partitions(conn: Connection) -> bool:
    """Do one step in a transaction of its own; return ``False`` if nothing can be done now.

    Newer days go first, because older ones may expire meanwhile.
    """
    driver = raw_connection(conn)
    if not (driver.execute(_DAYS).fetchone() or find_moving_table(conn)):
        return False
    if driver.execute("SELECT pg_try_advisory_xact_lock(%s)", (_LOCK,)).fetchone() != (True,):
        return False
    if moving := find_moving_table(conn):
        _continue_moving(conn, moving)
        return True
    # Another node may have been faster.
    days = [str(row[0]) for row in driver.execute(_DAYS)]
    driver.execute(f"SET LOCAL lock_timeout = {LOCK_TIMEOUT}")
    small, room, closed_before = list[str](), BATCH, database_time(conn) - DAY
    for name in days:
        count = f"SELECT count(*) FROM (SELECT FROM {name} LIMIT %s) AS few"  # noqa: S608
        ((rows,),) = driver.execute(count, (room + 1,)).fetchall()
        if rows <= room and len(small) < DAYS_AT_ONCE:
            small.append(name)
            room -= rows
        elif small:
            break
        # Recent rows keep fire times from running twice, so they must never be out of sight.
        elif _end_of_day(name) < closed_before and _is_history_counted(conn):
            _begin_moving(conn, name)
            return True
    if not small:
        return False
    suspend_autovacuum(conn, [_DEFAULT, *small])
    for name in small:
        driver.execute(f"ALTER TABLE executions DETACH PARTITION {name}")
        _move_rows(conn, name, "true")
        driver.execute(f"DROP TABLE {name}")
    log.info("partitions.merged", left=len(days) - len(small))
    return True


def find_moving_table(conn: Connection) -> str | None:
    """Return the name of the detached day that is being emptied."""
    row = raw_connection(conn).execute(_MOVING).fetchone()
    return None if row is None else str(row[0])


def _is_history_counted(conn: Connection) -> bool:
    """Whether the daily counts have read the history, which they do only once."""
    progress = load_progress(conn)
    return progress.journal_since is not None and progress.backfill_after is None


def _begin_moving(conn: Connection, name: str) -> None:
    """Detach a day, and at once put back the rows that decide about runs and a job's health."""
    driver, moving = raw_connection(conn), name.replace(_PREFIX, _MOVING_PREFIX)
    driver.execute("SET LOCAL statement_timeout = 0")
    needed = _find_needed_rows(conn, name)  # A scan, so it precedes the locks.
    suspend_autovacuum(conn, [_DEFAULT, name])
    lock_position(conn)  # Retention must not learn of the move halfway through a batch.
    driver.execute(f"ALTER TABLE executions DETACH PARTITION {name}")
    driver.execute(f"ALTER TABLE {name} RENAME TO {moving}")
    _move_rows(conn, moving, "finished_at IS NULL")
    _move_rows(conn, moving, "id = ANY (%s::uuid[])", array_literal(needed))
    swap_metadata(conn, MOVING_UNTIL_KEY, str(_end_of_day(name)))
    log.info("partitions.moving", partition=name)


def _find_needed_rows(conn: Connection, day: str) -> list[str]:
    """Return all reruns of a past day, and a batch each of its failures and last successes."""
    rows = f"SELECT id FROM {day} WHERE"  # noqa: S608
    queries = [
        f"{rows} retry_of IS NOT NULL OR original_fire_time IS NOT NULL",
        f"{rows} {UNSUCCESSFUL} LIMIT {BATCH}",
        *(
            f"{_LAST_SUCCESSES.format(day=day, condition=condition)} LIMIT {BATCH}"
            for condition in ("trigger = 'schedule'", "trigger <> 'schedule'")
        ),
    ]
    driver = raw_connection(conn)
    return [str(row[0]) for query in queries for row in driver.execute(query, prepare=False)]


def _continue_moving(conn: Connection, table: str) -> None:
    batch = f"id = ANY (ARRAY(SELECT id FROM {table} ORDER BY id LIMIT {BATCH}))"  # noqa: S608
    if _move_rows(conn, table, batch):
        return
    if moving_until(conn):
        swap_metadata(conn, MOVING_UNTIL_KEY, "")
        return
    # A step of its own, because a backup can hold it up for hours.
    suspend_autovacuum(conn, [table])
    raw_connection(conn).execute(f"SET LOCAL lock_timeout = {LOCK_TIMEOUT}")
    raw_connection(conn).execute(f"DROP TABLE {table}")


def _move_rows(conn: Connection, table: str, condition: str, *parameters: str) -> int:
    """Move rows of a detached table to ``executions``; return how many it had."""
    driver = raw_connection(conn)
    # Its own columns: a migration may have added others since it was detached.
    described = driver.execute(f"SELECT * FROM {table} LIMIT 0", prepare=False).description  # noqa: S608
    columns = ", ".join(f'"{column.name}"' for column in described or ())
    statement = f"""
        WITH moved AS (DELETE FROM {table} WHERE {condition} RETURNING *),
        added AS (INSERT INTO executions ({columns}) SELECT * FROM moved ON CONFLICT DO NOTHING)
        SELECT count(*) FROM moved"""  # noqa: S608
    ((count,),) = driver.execute(statement, parameters, prepare=False).fetchall()
    return int(count)


def is_tolerable_error(error: BaseException) -> bool:
    """Return whether a failed step can be left for later.

    A role that does not own the tables keeps the partitions, and is warned at the start.
    """
    return isinstance(
        unwrap_driver_error(error), LockNotAvailable | QueryCanceled | InsufficientPrivilege
    )


def _end_of_day(name: str) -> Millis:
    day = datetime.strptime(name.removeprefix(_PREFIX), "%Y%m%d").replace(tzinfo=UTC)
    return int(day.timestamp()) * 1_000 + DAY
