"""Periodic tasks and error backoff."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TypeAlias

import structlog

from tocsin.domain.errors import LeaseRevoked, NotLeader, StoreError, StoreFull
from tocsin.domain.instant import Millis
from tocsin.engine.metrics import EngineMetrics
from tocsin.store.port.maintenance import PendingWork

log = structlog.stdlib.get_logger("tocsin.engine")

MAX_BACKOFF = 2.0
"""The longest wait between two tries while the store fails, in seconds."""

WorkPredicate: TypeAlias = Callable[[PendingWork, Millis], bool]
"""Whether a maintenance task has work at an instant."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MaintenanceTask:
    """A periodic background task of the engine."""

    name: str
    interval: float | Callable[[], float] = 0.0
    """Seconds between steps, or a function that is called for them after each step."""
    step: Callable[[Millis], Awaitable[object]]
    has_work: WorkPredicate | None = None
    """If set, each step also waits until the poller finds work."""
    during_shutdown: bool = False
    """Whether the task keeps running during shutdown, until the last result is stored."""
    on_followers: bool = False
    """Whether the task also runs on the followers of a replicated cluster."""
    while_held: bool = False
    """Whether the task also runs while a restored database waits for its release."""


class LoopBackoff:
    """Computes a loop's retry delays, and logs its first store error and its recovery."""

    def __init__(self, loop: str, meter: EngineMetrics) -> None:
        self._loop = loop
        self._meter = meter
        self._count = 0
        self.last_error = ""
        """The latest store error since the last success."""
        self.failure = ""
        """The latest error of any kind since the last success."""
        self.is_disk_full = False
        """Whether that error was a lack of space for the database."""

    def record_failure(self, error: Exception) -> float:
        """Record a failure, and return the seconds to wait before retrying."""
        self._count += 1
        self.is_disk_full = isinstance(error, StoreFull)
        known = isinstance(error, StoreError)
        self.failure = (
            str(error) if known else f"{type(error).__name__}; see loop.failed in the log"
        )
        if isinstance(error, StoreError):
            self.last_error = str(error)
            self._meter.count_store_error(error)
            # Log only the first error of a series. `NotLeader` means an election, which the cluster
            # logs once for all loops.
            if self._count == 1 and not isinstance(error, NotLeader):
                log.error("store.failed", loop=self._loop, code=error.code, error=self.last_error)
        else:
            self.last_error = ""
            log.error("loop.failed", loop=self._loop, exc_info=error)
        return min(MAX_BACKOFF, 0.05 * 2.0 ** min(self._count - 1, 10))

    def record_success(self) -> None:
        """Reset the backoff after a success, and log the recovery if there were failures."""
        if self._count:
            log.info("store.recovered", loop=self._loop, failures=self._count)
            self._count = 0
            self.last_error = self.failure = ""
            self.is_disk_full = False


async def run_periodically(
    interval: float | Callable[[], float],
    step: Callable[[], Awaitable[object]],
    backoff: LoopBackoff,
    *,
    on_revoked: Callable[[str], None],
    align: Callable[[float], float] = float,
) -> None:
    """Call ``step`` forever, sleeping ``interval`` seconds between runs; back off on errors."""
    while True:
        try:
            await step()
        except LeaseRevoked as error:
            on_revoked(error.incarnation)
        except Exception as error:  # noqa: BLE001
            # No error may end a maintenance task. It is logged, and the step is retried.
            max_delay = _resolve_interval(interval) or MAX_BACKOFF
            await asyncio.sleep(min(max_delay, backoff.record_failure(error)))
            continue
        else:
            backoff.record_success()
        await asyncio.sleep(align(_resolve_interval(interval)))


def _resolve_interval(interval: float | Callable[[], float]) -> float:
    return interval() if callable(interval) else interval
