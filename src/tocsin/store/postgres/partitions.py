"""Merging of the daily partitions of ``executions`` that releases up to 0.2.0 created.

Every statement locked and planned each of them. Now all rows belong in ``executions_default``; the
table stays partitioned only because nodes of those releases attach partitions to it.

Detaching locks the whole table, so a step waits briefly for the lock and moves few rows under it.
A day with more rows is detached as ``executions_moving``, and emptied in batches.
"""

from datetime import UTC, datetime

import structlog
from psycopg.errors import InsufficientPrivilege, LockNotAvailable, QueryCanceled
from sqlalchemy import Connection

from tocsin.domain.instant import DAY, Millis
from tocsin.store.migrations import legacy
from tocsin.store.postgres.arrays import array_literal
from tocsin.store.postgres.errors import unwrap_driver_error
from tocsin.store.postgres.statements import database_time, raw_connection
from tocsin.store.sql.history import MOVING_UNTIL_KEY
from tocsin.store.sql.metadata_keys import get_metadata, swap_metadata

log = structlog.stdlib.get_logger("tocsin.store")

BATCH = 2_000
"""Rows moved in one transaction."""

DAYS_AT_ONCE = 20
"""Partitions dropped in one transaction. Each takes a dozen locks."""

LOCK_TIMEOUT = 200
"""Milliseconds to wait for a lock on the table."""

MOVING = "executions_moving"
_PREFIX = "executions_p"
_LOCK = 7_308_604_895_131_414  # "execs"; serializes partition changes across nodes.

_DAYS = f"""
    SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
    WHERE i.inhparent = 'executions'::regclass AND c.relname ~ '^{_PREFIX}[0-9]{{8}}$'
    ORDER BY c.relname DESC"""  # noqa: S608  # a constant


def merge_partitions(conn: Connection) -> bool:
    """Do one step in a transaction of its own; return ``False`` if nothing can be done now.

    Newer days go first, because older ones may expire meanwhile.
    """
    driver = raw_connection(conn)
    days = [str(row[0]) for row in driver.execute(_DAYS)]
    if not (days or is_moving(conn)) or legacy.has_readers(conn):
        return False
    if driver.execute("SELECT pg_try_advisory_xact_lock(%s)", (_LOCK,)).fetchone() != (True,):
        return False
    if is_moving(conn):
        _continue_moving(conn)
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
        elif _end_of_day(name) < closed_before:
            _begin_moving(conn, name)
            return True
    for name in small:
        driver.execute(f"ALTER TABLE executions DETACH PARTITION {name}")
        _move_rows(conn, name, "true")
        driver.execute(f"DROP TABLE {name}")
    if small:
        log.info("partitions.merged", left=len(days) - len(small))
    return bool(small)


def is_moving(conn: Connection) -> bool:
    """Return whether some executions are in ``executions_moving``."""
    return bool(get_metadata(conn, MOVING_UNTIL_KEY))


def _begin_moving(conn: Connection, name: str) -> None:
    """Detach a day, and at once put back the rows on which it depends what runs."""
    driver = raw_connection(conn)
    driver.execute("SET LOCAL statement_timeout = 0")
    # A scan, so it precedes the lock. A past day gets no new retries.
    retries = driver.execute(f"SELECT id FROM {name} WHERE retry_of IS NOT NULL").fetchall()  # noqa: S608
    driver.execute(f"ALTER TABLE executions DETACH PARTITION {name}")
    driver.execute(f"ALTER TABLE {name} RENAME TO {MOVING}")
    _move_rows(conn, MOVING, "finished_at IS NULL")
    _move_rows(conn, MOVING, "id = ANY (%s::uuid[])", array_literal(row[0] for row in retries))
    swap_metadata(conn, MOVING_UNTIL_KEY, str(_end_of_day(name)))
    log.info("partitions.moving", partition=name)


def _continue_moving(conn: Connection) -> None:
    batch = f"id = ANY (ARRAY(SELECT id FROM {MOVING} ORDER BY id LIMIT {BATCH}))"  # noqa: S608
    if _move_rows(conn, MOVING, batch) < BATCH:
        raw_connection(conn).execute(f"SET LOCAL lock_timeout = {LOCK_TIMEOUT}")
        raw_connection(conn).execute(f"DROP TABLE {MOVING}")
        swap_metadata(conn, MOVING_UNTIL_KEY, "")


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
