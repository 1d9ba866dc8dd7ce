"""The SQL store, composed from its mixins."""

from collections.abc import Callable
from typing import TypeVar

from sqlalchemy import Connection
from typing_extensions import override

from tocsin.store.port import Store
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.sql.access import SqlAccess
from tocsin.store.sql.alerts import SqlAlerts
from tocsin.store.sql.backfills import SqlBackfills
from tocsin.store.sql.base import Database, WriteKind
from tocsin.store.sql.claims import SqlClaims
from tocsin.store.sql.components import SqlComponents
from tocsin.store.sql.deferred import SqlDeferred
from tocsin.store.sql.dependencies import SqlDependencies
from tocsin.store.sql.documents import SqlDocuments
from tocsin.store.sql.executions import SqlExecutions
from tocsin.store.sql.hooks import SqlHooks
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.jobs import SqlJobs
from tocsin.store.sql.maintenance import SqlMaintenance
from tocsin.store.sql.monitors import SqlMonitors
from tocsin.store.sql.nodes import SqlNodes
from tocsin.store.sql.outbox import SqlOutbox
from tocsin.store.sql.outcomes import finish_transaction
from tocsin.store.sql.pools import SqlPools
from tocsin.store.sql.reliability.store import SqlReliability
from tocsin.store.sql.runners import SqlRunners
from tocsin.store.sql.search import SqlSearch
from tocsin.store.sql.secrets import SqlSecrets
from tocsin.store.sql.statements import Statements
from tocsin.store.sql.transaction import Transaction

T = TypeVar("T")

CACHED_JOBS = 20_000
"""The job cache capacity: about 50 MB of small, distinct definitions."""

CACHED_FREQUENT_JOBS = 100_000
"""The capacity for jobs that fire every minute or more often."""


class SqlStore(
    SqlDependencies,
    SqlRunners,
    SqlJobs,
    SqlExecutions,
    SqlHooks,
    SqlBackfills,
    SqlClaims,
    SqlDeferred,
    SqlNodes,
    SqlMonitors,
    SqlAlerts,
    SqlComponents,
    SqlOutbox,
    SqlDocuments,
    SqlPools,
    SqlSecrets,
    SqlSearch,
    SqlAccess,
    SqlMaintenance,
    SqlReliability,
    Store,
):
    """A ``Store`` on a SQLAlchemy database."""

    def __init__(self, database: Database, statements: Statements) -> None:
        super().__init__(database, statements, JobCache(CACHED_JOBS, CACHED_FREQUENT_JOBS))
        self._on_alert_work: Callable[[], None] = lambda: None
        self._on_dependency_changes: Callable[[DependencyChanges], None] = lambda _: None

    @override
    async def _write(self, work: Callable[[Transaction], T], kind: WriteKind = "user") -> T:
        def run(conn: Connection) -> tuple[T, DependencyChanges | None, bool]:
            tx = Transaction(conn, self._statements, self._cache)
            result = work(tx)
            changes = finish_transaction(tx, self._finish_dependency_work)
            return result, changes, tx.alerts.wake

        result, changes, wake = await self._db.write(run, kind)
        if wake:
            self._on_alert_work()
        if changes is not None:
            self._on_dependency_changes(changes)
        return result

    @override
    def set_alert_listener(self, listener: Callable[[], None]) -> None:
        self._on_alert_work = listener

    @override
    def set_dependency_listener(self, listener: Callable[[DependencyChanges], None]) -> None:
        self._on_dependency_changes = listener

    @override
    async def open(self) -> None:
        await self._db.open()
        try:
            self._cache.clear()
            await self._db.write(self._db.ensure_schema)
        except BaseException:
            await self.close()
            raise

    @override
    async def close(self) -> None:
        await self._db.close()
