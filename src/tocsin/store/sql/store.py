"""The SQL store, composed from its mixins."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import override

from sqlalchemy import Connection

from tocsin.domain.errors import StoreError
from tocsin.listeners import Listeners
from tocsin.store.port import Store  # noqa: TID251
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.port.jobs import UnfinishedBatch
from tocsin.store.sql.access.people import SqlPeople
from tocsin.store.sql.access.sign_in_attempts import SqlSignInAttempts
from tocsin.store.sql.access.store import SqlAccess
from tocsin.store.sql.alerts.outbox import SqlOutbox
from tocsin.store.sql.alerts.store import SqlAlerts
from tocsin.store.sql.attention.store import SqlAttention
from tocsin.store.sql.backfills.store import SqlBackfills
from tocsin.store.sql.claims.store import SqlClaims
from tocsin.store.sql.common.base import Database, WriteKind
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.timed_database import TimedDatabase
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.components.store import SqlComponents
from tocsin.store.sql.deferred.store import SqlDeferred
from tocsin.store.sql.dependencies.store import SqlDependencies
from tocsin.store.sql.executions.store import SqlExecutions
from tocsin.store.sql.hooks.store import SqlHooks
from tocsin.store.sql.jobs.store import SqlJobs
from tocsin.store.sql.maintenance.store import SqlMaintenance
from tocsin.store.sql.monitors.store import SqlMonitors
from tocsin.store.sql.nodes.store import SqlNodes
from tocsin.store.sql.numbers.store import SqlNumbers
from tocsin.store.sql.operations.store import SqlOperations
from tocsin.store.sql.periods.store import SqlPeriods
from tocsin.store.sql.pools.store import SqlPools
from tocsin.store.sql.reliability.store import SqlReliability
from tocsin.store.sql.resources.store import SqlDocuments
from tocsin.store.sql.restores.store import SqlRestores
from tocsin.store.sql.results.finished_runs import finish_transaction
from tocsin.store.sql.runners.store import SqlRunners
from tocsin.store.sql.search.store import SqlSearch
from tocsin.store.sql.secrets.store import SqlSecrets
from tocsin.store.sql.sources.store import SqlSources

CACHED_JOBS = 20_000
"""The job cache capacity: about 50 MB of small, distinct definitions."""

CACHED_FREQUENT_JOBS = 100_000
"""The capacity for jobs that fire every minute or more often."""


class SqlStore(
    SqlDependencies,
    SqlRunners,
    SqlOperations,
    SqlJobs,
    SqlExecutions,
    SqlHooks,
    SqlBackfills,
    SqlPeriods,
    SqlClaims,
    SqlDeferred,
    SqlNodes,
    SqlMonitors,
    SqlSources,
    SqlAlerts,
    SqlAttention,
    SqlComponents,
    SqlNumbers,
    SqlOutbox,
    SqlDocuments,
    SqlPools,
    SqlSecrets,
    SqlSearch,
    SqlAccess,
    SqlPeople,
    SqlSignInAttempts,
    SqlMaintenance,
    SqlReliability,
    SqlRestores,
    Store,
):
    """A ``Store`` on a SQLAlchemy database."""

    def __init__(self, database: Database, statements: Statements) -> None:
        super().__init__(database, statements, JobCache(CACHED_JOBS, CACHED_FREQUENT_JOBS))
        self._finishing = asyncio.Lock()
        self._outdated_users = {}
        self._alert_work = Listeners[[]]()
        self._dependency_changes = Listeners[[DependencyChanges]]()

    @override
    async def _write[T](self, work: Callable[[Transaction], T], kind: WriteKind = "user") -> T:
        while True:
            try:
                return await self._try_write(work, kind)
            except UnfinishedBatch as unfinished:
                await self._finish_batch(unfinished.namespace)

    @override
    async def _try_write[T](self, work: Callable[[Transaction], T], kind: WriteKind = "user") -> T:
        def run(conn: Connection) -> tuple[T, DependencyChanges | None, bool]:
            tx = Transaction(conn, self._statements, self._cache)
            result = work(tx)
            changes = finish_transaction(tx, self._finish_dependency_work)
            return result, changes, tx.alerts.wake

        result, changes, wake = await self._db.write(run, kind)
        if wake:
            self._alert_work.notify()
        if changes is not None:
            self._dependency_changes.notify(changes)
        return result

    @override
    def add_alert_listener(self, listener: Callable[[], None]) -> None:
        self._alert_work.add(listener)

    @override
    def add_dependency_listener(self, listener: Callable[[DependencyChanges], None]) -> None:
        self._dependency_changes.add(listener)

    @override
    def time_transactions(
        self, *, on_read: Callable[[float], None], on_write: Callable[[float], None]
    ) -> None:
        self._db = TimedDatabase(self._db, on_read=on_read, on_write=on_write)

    @override
    async def open(self) -> None:
        await self._db.open()
        try:
            self._cache.clear()
            await self._db.write(self._db.ensure_schema)
            with suppress(StoreError):  # A node with a full disk must start, and tries again.
                await self._finish_batches()
        except BaseException:
            await self.close()
            raise

    @override
    async def close(self) -> None:
        await self._db.close()
