"""A PostgreSQL database that fails a transaction which waits for locks out of ``LOCK_ORDER``.

It reads the statements, so it needs no race. It checks a table's first lock, not the order of rows.
"""

import re
from functools import cache
from inspect import currentframe

import psycopg
import pytest

from tocsin.store.postgres.database import PostgresDatabase
from tocsin.store.sql.common.transaction import LOCK_ORDER

EXCEPTIONS = {
    "require_current_calendars",  # An edit of a calendar does not wait for its future users.
    "rename_in_selectors",  # An edit of a rule or silence waits for no job or monitor.
    "_purge_jobs",  # No other transaction uses a job that was deleted long ago.
    "delete_history",  # Likewise for expired rows.
    "restart_windows",  # The job had no windows, so no result advances them.
    "reset_future_timestamps",  # Only after the clock was set back.
}
"""The functions whose locks are not checked."""

_ALIASES = {"e": "executions", "j": "jobs"}
_INNERMOST = re.compile(r"\(([^()]*)\)")
_WRITE = re.compile(
    r"(?:(?<!FOR )(?<!DO )UPDATE|DELETE FROM|INSERT INTO(?=.*DO UPDATE))\s+(\w+)", re.DOTALL
)
_LOCK = re.compile(
    r"FROM\s+(\w+).*FOR (?:UPDATE|SHARE|KEY SHARE)(?: OF (\w+))?( SKIP LOCKED)?", re.DOTALL
)


@cache
def _parse_locks(statement):
    """Return each table that a statement locks and whether it waits, subqueries first."""
    locks, rest = [], f"({statement})"
    while parts := _INNERMOST.findall(rest):
        rest = _INNERMOST.sub(" _ ", rest)
        for part in parts:
            locks += [(table, True) for table in _WRITE.findall(part)]
            for first, named, skips in _LOCK.findall(part):
                locks.append((_ALIASES.get(named, named) or first, not skips))
    return locks


class _Cursor(psycopg.Cursor):
    def execute(self, query, params=None, **options):
        self._note(query, params)
        return super().execute(query, params, **options)

    def executemany(self, query, params_seq, **options):
        self._note(query, None)
        return super().executemany(query, params_seq, **options)

    def _note(self, query, params):
        for table, waits in _parse_locks(query):
            name = params.get("of") if table == "facts" and params else table
            if name in LOCK_ORDER and name not in self.connection.locks and not _is_exempt():
                self.connection.locks[name] = waits


def _is_exempt():
    frame = currentframe()
    while frame and frame.f_code.co_name not in EXCEPTIONS:
        frame = frame.f_back
    return frame is not None


class LockCheckedDatabase(PostgresDatabase):
    async def write(self, work, kind="user"):
        def checked(conn):
            driver = conn.connection.driver_connection
            driver.cursor_factory, driver.locks = _Cursor, {}
            result = work(conn)
            last = LOCK_ORDER[0]
            for name, waits in driver.locks.items():
                last = max(last, name, key=LOCK_ORDER.index)
                if waits and name != last:
                    # Not an `Exception`, after which the store or the engine may try another way.
                    pytest.fail(f"waits for {name} while it holds {last}: {list(driver.locks)}")
            return result

        return await super().write(checked, kind)
