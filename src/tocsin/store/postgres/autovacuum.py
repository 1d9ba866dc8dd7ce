"""Interruption of autovacuum before a schema change.

PostgreSQL cancels autovacuum for a session that has waited ``deadlock_timeout`` for its lock. A
schema change cannot wait that long, because runs queue behind it. So it first requests the lock
that vacuum itself takes, which blocks neither reads nor writes.
"""

from collections.abc import Iterable

from psycopg.errors import LockNotAvailable, UndefinedTable
from sqlalchemy import Connection

from tocsin.store.postgres.statements import raw_connection

EXIT_TIMEOUT = 2_000
"""Milliseconds for a cancelled worker to release its lock."""

_TIMEOUTS = """
    SELECT current_setting('lock_timeout'), setting::int FROM pg_settings
    WHERE name = 'deadlock_timeout'"""


def suspend_autovacuum(conn: Connection, tables: Iterable[str]) -> None:
    """Keep autovacuum off the tables until the transaction ends; call it before other locks.

    Skips a table whose vacuum does not yield, such as one that prevents wraparound, because the
    caller may not need that table.
    """
    driver = raw_connection(conn)
    ((lock_timeout, deadlock_timeout),) = driver.execute(_TIMEOUTS).fetchall()
    driver.execute(f"SET LOCAL lock_timeout = {deadlock_timeout + EXIT_TIMEOUT}")
    for table in tables:
        lock = f"LOCK TABLE ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE"
        try:
            driver.execute(f"SAVEPOINT attempt; {lock}; RELEASE attempt", prepare=False)
        except LockNotAvailable, UndefinedTable:  # A node may have dropped a partition.
            driver.execute("ROLLBACK TO attempt; RELEASE attempt")
    driver.execute("SELECT set_config('lock_timeout', %s, true)", (lock_timeout,))
