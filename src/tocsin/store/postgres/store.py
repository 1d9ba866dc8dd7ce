"""The PostgreSQL implementation of ``Store``."""

from typing import override

from tocsin.domain.instant import Millis
from tocsin.store.port import NewJob
from tocsin.store.postgres.database import IDLE_TRANSACTION_TIMEOUT, PostgresDatabase
from tocsin.store.postgres.statements import PostgresStatements
from tocsin.store.sql.store import SqlStore


class PostgresStore(SqlStore):
    """A ``Store`` on a PostgreSQL database; call ``migrate(url)`` first.

    ``prepare`` turns prepared statements on or off; with ``None``, they are off behind a pooler.
    The server ends sessions that idle in a transaction for ``stall`` milliseconds.
    """

    def __init__(
        self,
        url: str,
        *,
        prepare: bool | None = None,
        stall: Millis = IDLE_TRANSACTION_TIMEOUT,
        statements: PostgresStatements | None = None,
    ) -> None:
        self._database = PostgresDatabase(url, prepare=prepare, stall=stall)
        super().__init__(self._database, statements or PostgresStatements())

    async def time(self) -> Millis | None:
        """Return the database server's time."""
        return await self._database.time()

    @override
    def _blocking_cost(self, new: NewJob) -> int:
        """Count only jobs with parents: there are several writers, but one lock for all links."""
        return super()._blocking_cost(new) if new.job.spec.after else 0
