"""The PostgreSQL store, for a scheduler on any number of hosts.

- ``store``: the ``Store`` implementation
- ``statements``, ``queries``: per-fire and bulk statements, and their SQL
- ``arrays``, ``copy_format``: batch encoding
- ``connector``: URLs, new connections and rotated passwords
- ``database``: open connections, threads and transactions
- ``schema``: migration and schema checks
- ``checks``, ``blockers``: whether a database is suitable, and who holds locks in it
- ``autovacuum``, ``snapshots``: interrupting a vacuum, and finding what holds it back
- ``listen_notify``: messages between nodes
- ``errors``: error translation
"""

from tocsin.store.postgres.listen_notify import PostgresNotifications
from tocsin.store.postgres.schema import (
    check_database,
    check_schema,
    check_snapshots,
    list_blockers,
    migrate,
    try_write,
)
from tocsin.store.postgres.store import PostgresStore

__all__ = [
    "PostgresNotifications",
    "PostgresStore",
    "check_database",
    "check_schema",
    "check_snapshots",
    "list_blockers",
    "migrate",
    "try_write",
]
