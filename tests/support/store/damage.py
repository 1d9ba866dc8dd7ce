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
