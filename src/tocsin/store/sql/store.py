"""The SQL store, composed from its mixins."""

from collections.abc import Callable

from typing_extensions import override

from tocsin.store.port import Store
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.sql.access import SqlAccess
from tocsin.store.sql.alert_transactions import AlertingDatabase
from tocsin.store.sql.alerts import SqlAlerts
from tocsin.store.sql.backfills import SqlBackfills
from tocsin.store.sql.base import Database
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
from tocsin.store.sql.pools import SqlPools
from tocsin.store.sql.reliability.store import SqlReliability
from tocsin.store.sql.runners import SqlRunners
from tocsin.store.sql.search import SqlSearch
from tocsin.store.sql.secrets import SqlSecrets
from tocsin.store.sql.statements import Statements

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
        cache = JobCache(CACHED_JOBS, CACHED_FREQUENT_JOBS)
        self._alerting = AlertingDatabase(database, statements, cache, self._finish_dependency_work)
        super().__init__(self._alerting, statements, cache)

    @override
    def set_alert_listener(self, listener: Callable[[], None]) -> None:
        self._alerting.on_work = listener

    @override
    def set_dependency_listener(self, listener: Callable[[DependencyChanges], None]) -> None:
        self._alerting.on_dependency_changes = listener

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
