"""The store contract for pools, whose definitions are documents.

``ClaimStore.claim`` enforces the limits.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.pools.model import WaitReason
from tocsin.store.port.documents import Document


@dataclass(frozen=True, kw_only=True, slots=True)
class PoolUsage:
    """How many executions hold a pool's slots, how many wait, and whether it is stopped."""

    running: int = 0
    waiting: int = 0
    waiting_since: Millis | None = None
    """When the longest wait began."""
    paused: bool = False
    throttled_until: Millis | None = None
    """Until when a target's ``Retry-After`` throttles the pool."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PoolEntry:
    """An execution that holds a slot of a pool, or waits for one."""

    execution_id: str
    job_id: str
    job_name: str
    since: Millis
    """When the execution got its slot, or began to wait."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PoolWait:
    """Why an execution is waiting for a pool, and its position in the queue."""

    pool: str
    reason: WaitReason
    since: Millis
    throttled_until: Millis | None
    """When the wait ends, if its reason is ``RETRY_AFTER``."""
    position: int
    """The execution's position in the queue, from 1."""
    holders: Sequence[PoolEntry]
    """The executions that hold the pool's slots: up to ``SHOWN_HOLDERS``, oldest first."""


SHOWN_HOLDERS = 10


class PoolStore(Protocol):
    """Store methods that pause and purge pools, and report which executions use them."""

    async def pool_usage(self, namespace: str, *, now: Millis) -> Mapping[str, PoolUsage]:
        """Return the usage of a namespace's pools by name; one with the defaults may be missing."""

    async def add_paused_pool(self, pool: Document, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Store a new pool and its pause; return ``False`` if the name is taken."""

    async def set_pool_paused(
        self,
        namespace: str,
        name: str,
        *,
        paused: bool,
        now: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> None:
        """Pause a pool, or end both its pause and its hold.

        Does nothing, and writes no ``audit``, if the pool is missing or in that state already. The
        state lasts until the pool is deleted.
        """

    async def purge_pool(
        self,
        namespace: str,
        name: str,
        *,
        since: Millis,
        now: Millis,
        audit: Callable[[Sequence[Execution]], Sequence[AuditEntry]] = lambda _: (),
    ) -> Sequence[Execution]:
        """Cancel a batch of the executions that have waited for a pool since ``since`` or longer.

        Also cancels those that overlap ``queue`` has queued behind them. Repeat until none is
        returned. Each batch writes the entries that ``audit`` returns for it.
        """

    async def pool_entries(
        self, namespace: str, name: str, *, limit: int
    ) -> tuple[Sequence[PoolEntry], Sequence[PoolEntry]]:
        """Return a pool's first ``limit`` running and ``limit`` waiting executions, in order."""

    async def pool_wait(self, execution_id: str, *, now: Millis) -> PoolWait | None:
        """Return why an execution is waiting for its pool, or ``None`` if it is not."""
