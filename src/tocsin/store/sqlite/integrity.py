"""A search for damaged pages that takes no lock which a writer needs."""

import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor

from tocsin.domain.errors import StoreCorrupt
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sqlite.engine import connect
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.statements import raw_connection

_STEPS_PER_DEADLINE_CHECK = 1_000_000

_QUICK_CHECK = "SELECT * FROM pragma_quick_check(?) LIMIT 1"
_FULL_CHECK = "SELECT * FROM pragma_integrity_check(?) LIMIT 1"

# The history comes last, so that all definitions are checked even if time runs out.
_TABLES = """
    SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0
    ORDER BY name = 'executions',
        name IN ('audit', 'reports', 'report_bodies', 'output_chunks', 'trigger_bodies')"""


def find_damage(path: str, timeout: float, *, with_indexes: bool = False) -> str | None:
    """Describe the first damage found; raise ``TimeoutError`` after ``timeout`` seconds.

    ``with_indexes`` also compares each index with its table, which takes much longer.
    """
    check = _FULL_CHECK if with_indexes else _QUICK_CHECK
    # In a thread, because older versions of SQLite cannot be interrupted within a table's pages.
    thread = ThreadPoolExecutor(1, "tocsin-integrity")
    try:
        return thread.submit(_scan, path, check, time.monotonic() + timeout).result(timeout)
    finally:
        thread.shutdown(wait=False)


def _scan(path: str, check: str, deadline: float) -> str | None:
    with translated_errors(translate_error, path), connect(path, "rw", reader=True) as conn:
        driver = raw_connection(conn)
        driver.set_progress_handler(lambda: time.monotonic() >= deadline, _STEPS_PER_DEADLINE_CHECK)
        # The check of sqlite_master includes the list of free pages.
        for (table,) in [("sqlite_master",), *driver.execute(_TABLES)]:
            if time.monotonic() >= deadline:
                raise TimeoutError
            if (result := _check_table(driver, check, table)) != "ok":
                return f"table {table}: {result.splitlines()[-1]}"
    return None


def _check_table(driver: sqlite3.Connection, check: str, table: str) -> str:
    try:
        ((result,),) = driver.execute(check, (table,))
    except sqlite3.Error as error:
        if error.sqlite_errorcode == sqlite3.SQLITE_INTERRUPT:
            raise TimeoutError from None
        if not isinstance(translate_error(error, ""), StoreCorrupt):
            raise
        return str(error)
    return str(result)
