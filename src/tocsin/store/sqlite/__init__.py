"""The embedded SQLite store, for one host.

- ``store``: the ``Store`` implementation
- ``statements``, ``queries``: per-fire and bulk statements, and their SQL
- ``engine``: connections and transactions
- ``threads``: threaded or inline execution
- ``schema``: migration and schema checks
- ``checks``, ``integrity``: whether a file is suitable and intact, and who locks it
- ``backup_and_compaction``: backup and compaction
- ``automatic_backups``: the daily backups, and the one before a migration
- ``open_files``: noticing that the files in use are lost, and saving their data
- ``errors``: error translation
"""

from tocsin.store.sqlite.checks import check_database, list_blockers, try_write
from tocsin.store.sqlite.integrity import find_damage
from tocsin.store.sqlite.schema import check_schema, has_tables, migrate
from tocsin.store.sqlite.store import SqliteStore
from tocsin.store.sqlite.threads import BlockingRunner, InlineRunner, ThreadRunner

__all__ = [
    "BlockingRunner",
    "InlineRunner",
    "SqliteStore",
    "ThreadRunner",
    "check_database",
    "check_schema",
    "find_damage",
    "has_tables",
    "list_blockers",
    "migrate",
    "try_write",
]
