"""Damage to a SQLite file."""

import sqlite3
from contextlib import closing


def zero_first_page(path, name):
    with closing(sqlite3.connect(path)) as conn:
        query = "SELECT rootpage, page_size FROM sqlite_master, pragma_page_size WHERE name = ?"
        ((page, size),) = conn.execute(query, (name,))
    with path.open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(bytes(size))


def break_table(path, table):
    """Point a table at the page of an index, and return the function that mends that."""

    def set_root(page):
        with closing(sqlite3.connect(path, timeout=30)) as conn, conn:
            conn.execute("PRAGMA writable_schema = ON")
            conn.execute("BEGIN IMMEDIATE")
            (version,) = conn.execute("PRAGMA schema_version").fetchone()
            conn.execute("UPDATE sqlite_master SET rootpage = ? WHERE name = ?", (page, table))
            conn.execute(f"PRAGMA schema_version = {version + 1}")

    with closing(sqlite3.connect(path)) as conn:
        roots = dict(conn.execute("SELECT name, rootpage FROM sqlite_master WHERE rootpage > 0"))
    set_root(roots["executions_notable_job"])
    return lambda: set_root(roots[table])
