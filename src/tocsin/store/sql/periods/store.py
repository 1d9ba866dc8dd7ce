"""The SQL implementation of ``PeriodStore``."""

from collections.abc import Callable
from typing import TypeVar

from typing_extensions import override

from tocsin.domain.instant import Millis
from tocsin.domain.periods.reader import PeriodReader
from tocsin.store.port.periods import PeriodStore
from tocsin.store.sql.common.base import StoreBase
from tocsin.store.sql.periods.reader import SqlPeriodReader

T = TypeVar("T")


class SqlPeriods(StoreBase, PeriodStore):
    """The SQL implementation of ``PeriodStore``."""

    @override
    async def read_periods(self, read: Callable[[PeriodReader], T], *, now: Millis) -> T:
        return await self._db.read(lambda conn: read(SqlPeriodReader(conn, self._cache, now)))
