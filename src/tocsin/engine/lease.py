"""A node's lease: its time-limited right to run the executions that it has claimed."""

from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock

MARGIN = 0.1
"""The final fraction of a lease, in which no call starts."""


class Lease:
    """The node's view of its lease, on the monotonic clock.

    The lease period is measured from when a renewal was requested, not granted, so the node always
    stops starting calls before other nodes may revoke the lease.

    A hypervisor that suspends the guest together with its clocks defeats this: the node then learns
    of the expiry only at its next heartbeat.
    """

    def __init__(self, *, clock: Clock, ttl: Millis) -> None:
        self._clock = clock
        self._ttl = ttl / 1_000
        self._ends = float("-inf")
        self._gapless_since = float("inf")
        self.incarnation = ""
        """The random id of the current lease; empty if there is no lease."""

    def mark_acquired(self, incarnation: str, requested_at: float) -> None:
        """Record a new lease, with its incarnation and the monotonic time of its request."""
        self.incarnation = incarnation
        self.mark_renewed(requested_at)

    def mark_renewed(self, requested_at: float) -> None:
        """Extend the lease from ``requested_at``, the monotonic time of the renewal request."""
        if requested_at > self._ends:
            self._gapless_since = requested_at
        self._ends = requested_at + self._ttl

    def mark_lost(self) -> None:
        """Mark the lease as ended, and clear its incarnation."""
        self.incarnation = ""
        self._ends = float("-inf")
        self._gapless_since = float("inf")

    def postpone_revocations(self) -> None:
        """Keep this node from revoking other nodes' leases for one lease period.

        Used after an outage or clock jump, when healthy nodes' leases may appear expired.
        """
        self._gapless_since = max(self._gapless_since, self._clock.monotonic())

    @property
    def is_valid(self) -> bool:
        """Whether the lease has enough time left for the node to claim work and start calls."""
        return self._clock.monotonic() < self._ends - MARGIN * self._ttl

    @property
    def is_stable(self) -> bool:
        """Whether this node has had its lease without a gap for a full lease period.

        Only then may it revoke other nodes. After a store outage all leases appear expired, and the
        other nodes need time to renew.
        """
        return self.is_valid and self._clock.monotonic() - self._gapless_since >= self._ttl
