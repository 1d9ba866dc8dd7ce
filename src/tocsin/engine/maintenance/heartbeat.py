"""Node registration, lease renewal and ownership checks."""

from collections.abc import Callable
from typing import Protocol

from tocsin.domain.errors import LeaseRevoked, StoreUnavailable
from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock
from tocsin.engine.dispatch import Dispatcher
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.clock_sync import ClockSync
from tocsin.store.port import ClaimStore, Node, NodeStore

MAX_CHECKED_CALLS = 1_000
"""Maximum ownership checks per heartbeat, oldest call first."""


class _Store(ClaimStore, NodeStore, Protocol): ...


class Heartbeat:
    """Registers this node in the store and periodically renews its lease."""

    def __init__(
        self,
        *,
        store: _Store,
        lease: Lease,
        dispatcher: Dispatcher,
        clock: Clock,
        clock_sync: ClockSync,
        ttl: Millis,
        interval: Millis,
        introduce: Callable[[Millis], Node],
    ) -> None:
        self._store = store
        self._lease = lease
        self._dispatcher = dispatcher
        self._clock = clock
        self._clock_sync = clock_sync
        self._ttl = ttl
        self._interval = interval
        self._describe_node = introduce
        """Describes this node as it is at an instant, with a new incarnation id."""

    async def step(self, now: Millis) -> None:
        """Renew the lease or register the node; abort calls that this node no longer owns.

        Registration waits for clock sync. Raises ``LeaseRevoked`` if another node ended the
        lease.
        """
        if not self._lease.is_valid:
            # After a start or a stall, this node's estimate of the database's clock may be wrong,
            # so compare the clocks before using the time for a lease.
            now = await self._clock_sync.step(now)
            if not self._lease.incarnation and not self._clock.ready:
                return
        requested_at = self._clock.monotonic()
        incarnation = self._lease.incarnation
        node = self._describe_node(now)
        if not incarnation:
            await self._store.register(node)
            self._lease.mark_acquired(node.incarnation, requested_at)
            return
        try:
            until = await self._store.renew(incarnation, now=now, ttl=self._ttl, load=node.load)
        except StoreUnavailable:
            # The other nodes probably cannot renew either. Give them time after the outage, before
            # revoking their leases.
            self._lease.postpone_revocations()
            raise
        if until is None:
            raise LeaseRevoked(incarnation)
        if incarnation != self._lease.incarnation:
            # The lease was lost during the request, and another loop has already dropped the
            # claims.
            return
        was_valid = self._lease.is_valid
        self._lease.mark_renewed(requested_at)
        if not was_valid:
            self._dispatcher.dispatch()
        await self._clock_sync.note_renewal(now, until - self._ttl)
        await self._check_long_calls(incarnation, requested_at)

    async def _check_long_calls(self, incarnation: str, requested_at: float) -> None:
        """Abort long calls that this node no longer owns, in case a cancel event was lost."""
        long_calls = self._dispatcher.calls_started_before(requested_at - self._interval / 1_000)
        ids = [call.claim.execution.id for call in long_calls[:MAX_CHECKED_CALLS]]
        if ids:
            owned = await self._store.still_owned(incarnation, ids)
            self._dispatcher.abort_calls(
                call
                for execution_id, call in zip(ids, long_calls, strict=False)
                if execution_id not in owned
            )
