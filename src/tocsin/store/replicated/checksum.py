"""A content hash of a replica, independent of file layout."""

import hashlib
import sqlite3
from collections.abc import Callable, Iterator

from tocsin.store.replicated.session import ReplicaUnusable

ROWS = 250
"""Rows concatenated per query, to avoid acquiring the GIL for each row."""


def table_names(driver: sqlite3.Connection) -> list[str]:
    """Return the names of all non-internal tables."""
    rows = driver.execute(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%' ORDER BY 1"
    )
    return [name for (name,) in rows]


def hash_all_rows(driver: sqlite3.Connection, *, wanted: Callable[[], bool]) -> str:
    """Hash all rows visible to the open transaction; return "" early if ``wanted()`` is false.

    Raises ``ReplicaUnusable`` if the file is damaged.
    """
    result = driver.execute("PRAGMA quick_check(1)").fetchone()[0]
    if result != "ok":
        raise ReplicaUnusable(f"its file is damaged ({result.splitlines()[-1]})")
    checksum = hashlib.sha256()
    for table in table_names(driver):
        checksum.update(table.encode())
        for text in _serialize_rows(driver, table):
            if not wanted():
                return ""
            checksum.update(text)
    return checksum.hexdigest()[:16]


def _serialize_rows(driver: sqlite3.Connection, table: str) -> Iterator[bytes]:
    """Yield a table's serialized rows in primary key order."""
    columns = driver.execute(
        """SELECT printf('"%w"', name), pk FROM pragma_table_info(?) ORDER BY pk, cid""", (table,)
    ).fetchall()
    key = ", ".join(name for name, pk in columns if pk) or "rowid"
    row = " || ',' || ".join(f"quote({name})" for name, _ in columns)
    last: tuple[object, ...] | None = ()
    while last is not None:
        after = f"WHERE ({key}) > ({', '.join('?' * len(last))})" if last else ""
        rest = f'FROM "{table}" {after} ORDER BY {key}'
        joined = f"SELECT CAST(group_concat(x) AS BLOB) FROM (SELECT {row} x {rest} LIMIT {ROWS})"  # noqa: S608  # names from the schema
        yield driver.execute(joined, last).fetchone()[0] or b""
        last = driver.execute(f"SELECT {key} {rest} LIMIT 1 OFFSET {ROWS - 1}", last).fetchone()
