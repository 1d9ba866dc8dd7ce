"""The SQLite store of simulations, which does not repeat a poll whose result cannot have changed.

Most virtual seconds are idle. The engine still makes every poll, and gets what the query would
return, so it wakes up exactly as it does on a file.
"""

import atexit
import re
from copy import copy
from dataclasses import fields, replace
from operator import attrgetter

from tocsin.domain.errors import StoreFull, StoreUnavailable
from tocsin.domain.instant import MAX_INSTANT, SECOND
from tocsin.store.port import ClaimRequest
from tocsin.store.port.maintenance import WATERMARK_KEY
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.port.shared_reads import may_share_reads
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.store import SqlStore
from tocsin.store.sqlite.engine import MEMORY, ConnectionPool
from tocsin.store.sqlite.schema import copy_empty_database
from tocsin.store.sqlite.statements import SqliteStatements, raw_connection

POLLS = (
    *("index_documents", "list_documents", "list_open_backfills", "list_operations"),
    *("list_problems", "list_refusals", "list_runners", "list_runs", "list_sources"),
    *("list_undone_warnings", "next_monitor_check", "owned_job_versions", "secrets_fingerprint"),
    "storage_usage",
)
"""Periodic reads that depend neither on the time nor on heartbeats."""

WATCHED = {"timers": "job_id", "jobs": "id", "executions": "id", "nodes": "incarnation"}
"""The tables whose changed rows are noted, with their keys."""

_TABLES = frozenset({*metadata.tables, "tocsin_version"})
_WITH_LEASES = _TABLES | {"leases"}
_HEARTBEATS = {
    "nodes": "'leases'",
    "facts": f"iif(new.name IN {LAST_AVAILABLE_AT, WATERMARK_KEY}, 'clock marks', 'facts')",
}
"""The updates of an idle node are noted under these names instead of their table's."""

_FIRST_WORK = f"""
    SELECT CASE WHEN EXISTS (SELECT 1 FROM executions WHERE state = 'pending')
        OR EXISTS (SELECT 1 FROM pool_entries) OR EXISTS (SELECT 1 FROM unfinished_operations)
    THEN 0 ELSE (SELECT coalesce(min(due_at), {MAX_INSTANT}) FROM timers) END"""

_without_times = attrgetter(
    *{field.name for field in fields(ClaimRequest)} - {"now", "ahead_until", "buffered_bytes"}
)


class _Connection(ConnectionPool):
    """Emptied and reused, since preparing its statements is a large part of a short simulation."""

    def __init__(self):
        super().__init__(MEMORY)
        self.open()
        self.write(copy_empty_database)
        self.conn = self._writer
        self.driver = raw_connection(self.conn)
        self.written, self.changed = set(), {name: set() for name in WATCHED}
        self.driver.create_function("written", 1, self.written.add)
        for name, keys in self.changed.items():
            self.driver.create_function(f"changed_{name}", 1, keys.add)
        for name in _TABLES:
            for event, row in (("INSERT", "new"), ("UPDATE", "new"), ("DELETE", "old")):
                label = (event == "UPDATE" and _HEARTBEATS.get(name)) or repr(name)
                key = f", changed_{name}({row}.{WATCHED[name]})" if name in WATCHED else ""
                self.driver.execute(
                    f"CREATE TEMP TRIGGER seen_{name}_{event} AFTER {event} ON {name} "
                    f"BEGIN SELECT written({label}){key}; END"
                )
        self._first_schema = self._schema()
        atexit.register(self.close)

    def _schema(self):
        return self.driver.execute("SELECT * FROM pragma_schema_version, tocsin_version").fetchall()

    def release(self):
        if self._schema() != self._first_schema:
            self.close()
            return
        for name in metadata.tables:
            self.driver.execute(f"DELETE FROM {name}")
        for keys in self.changed.values():
            keys.clear()
        _unused.append(self)


_unused = []


class SimDatabase:
    """A ``Database`` in memory and without threads, which the nodes of a simulation share."""

    def __init__(self):
        self._connection = _unused.pop() if _unused else _Connection()
        self.driver = self._connection.driver
        self.changed = self._connection.changed
        """The keys of written rows by table, for the reader to clear."""
        self.full = False
        """Whether writes fail."""
        self._results = {}

    def remember(self, key, result, tables):
        """Keep a result until one of some tables is written."""
        self._drop_outdated()
        self._results[key] = result, tables

    def recall(self, key, default=None):
        self._drop_outdated()
        return self._results[key][0] if key in self._results else default

    def forget(self):
        self._results.clear()

    def _drop_outdated(self):
        if written := self._require_open().written:
            results = self._results.items()
            self._results = {key: kept for key, kept in results if written.isdisjoint(kept[1])}
            written.clear()

    async def open(self):
        """It is open from the start."""

    def ensure_schema(self, conn):
        """It has its tables from the start."""

    async def close(self):
        if self._connection is not None:
            self._connection.release()
            self._connection = self.driver = None

    async def write(self, work, kind="user"):
        if self.full:
            raise StoreFull("no space is left for /srv/private/tocsin.db")
        return self._require_open().write(work)

    async def read(self, work):
        conn, changes = self._require_open().conn, self.driver.total_changes
        result = work(conn)
        assert self.driver.total_changes == changes, "a read has written"
        return result

    def _require_open(self):
        if self._connection is None:
            raise StoreUnavailable("the database is not open")
        return self._connection


class NodeStore(SqlStore):
    """The store of one process. ``clock`` is the database's, if it has one."""

    def __init__(self, database, clock=None):
        super().__init__(database, SqliteStatements())
        self._database = database
        self._statements.time = lambda _: clock and clock()

    async def time(self):
        return self._statements.time(None)

    async def claim(self, request, plan):
        """Repeat an empty result while no execution is pending, and no timer is nearly in reach."""
        database, key = self._database, _without_times(request)
        known, times = database.recall(key, (None, ()))
        if request.now in times and request.ahead_until in times and not database.full:
            return known
        changes = database.driver.total_changes
        result = await super().claim(request, plan)
        if known is None and database.driver.total_changes == changes:
            ((first_work,),) = database.driver.execute(_FIRST_WORK)
            times = range(request.now, first_work - SECOND)
            database.remember(key, (result, times), _TABLES)
        return result

    async def pending_work(self, now, *, key):
        if pending := self._database.recall("pending"):
            return pending
        pending = await super().pending_work(now, key=key)
        if now not in {pending.alerts_at, pending.dependencies_at}:  # These may follow the clock.
            self._database.remember("pending", pending, _WITH_LEASES)
        return pending

    async def renew(self, incarnation, **options):
        pending = self._database.recall("pending")
        until = await super().renew(incarnation, **options)
        if until and pending and not pending.has_several_nodes:
            self._database.remember("pending", replace(pending, lease_end_at=until), _WITH_LEASES)
        return until


def _poll(name):
    async def method(self, *args, **options):
        database, key = self._database, (name, *args, *options.items())
        if (result := database.recall(key, ...)) is ...:
            statements, driver = [], database.driver
            driver.set_trace_callback(statements.append)
            sharing = may_share_reads.set(False)  # Other reads would end the trace meanwhile.
            try:
                result = await getattr(SqlStore, name)(self, *args, **options)
            finally:
                may_share_reads.reset(sharing)
                driver.set_trace_callback(None)
            words = re.findall(r"\w+", " ".join(statements))
            database.remember(key, result, _TABLES.intersection(words))
        return copy(result)

    return method


for _name in POLLS:
    setattr(NodeStore, _name, _poll(_name))
