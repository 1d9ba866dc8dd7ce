"""The store contract for the state of periods."""

from collections.abc import Callable
from typing import Protocol, TypeVar

from tocsin.domain.instant import Millis
from tocsin.domain.periods.reader import PeriodReader

T = TypeVar("T")


class PeriodStore(Protocol):
    """Access to periods, whose state follows from executions and reports."""

    async def read_periods(self, read: Callable[[PeriodReader], T], *, now: Millis) -> T:
        """Call a function with a reader of one snapshot, which it must not keep."""
