"""The store contract for node registration and leases."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, Json

Rescuer: TypeAlias = Callable[[Execution, Job | None], Execution]


@dataclass(frozen=True, kw_only=True, slots=True)
class Node:
    """The registration and lease of a running scheduler process."""

    incarnation: str
    """A fencing token for the process's writes, random per start (UUIDv4)."""
    name: str
    address: str
    version: str
    started_at: Millis
    heartbeat_at: Millis
    lease_until: Millis
    load: Json = None
    """The node's self-reported state: its load, clock offset, capabilities and format."""

    @property
    def format(self) -> int:
        """The newest format of stored data that the node supports."""
        load = self.load if isinstance(self.load, dict) else {}
        return published if isinstance(published := load.get("format"), int) else 0

    @property
    def capabilities(self) -> frozenset[str]:
        """The capabilities that jobs can require and this node has."""
        found = self.load.get("capabilities") if isinstance(self.load, dict) else None
        return frozenset(map(str, found) if isinstance(found, list) else ())


class NodeReader(Protocol):
    """The list of nodes, and the format that they share."""

    async def nodes(self) -> Sequence[Node]:
        """List all nodes by name and start time."""

    async def stored_format(self) -> int:
        """Return the newest format that may be written. No node of an older one can register."""


class NodeStore(NodeReader, Protocol):
    """Storage for nodes and leases, and the rescue of orphaned executions."""

    async def time(self) -> Millis | None:
        """Return the time, rounded down, on the database clock that all nodes share.

        Implementations must read the clock during the call, and cheaply, because callers measure
        the round trip. Returns ``None`` if all nodes run on one machine and need no shared clock.

        A store with a clock uses it instead of ``now`` for leases: ``register`` keeps the length of
        the given lease, and ``renew`` and ``revoke_expired_leases`` ignore ``now``.
        """

    async def register(self, node: Node) -> None:
        """Register a node and start its lease; raises ``StoreError`` if its format is too old."""

    async def raise_format(self, now: Millis) -> bool:
        """Store this version's format unless an older node is registered; return whether it rose.

        A node whose lease has expired counts until it is revoked, because it may yet renew it.
        """

    async def renew(
        self, incarnation: str, *, now: Millis, ttl: Millis, load: Json = None
    ) -> Millis | None:
        """Extend a lease to ``now + ttl``; return its new end, or ``None`` if it was revoked."""

    async def leave(self, incarnation: str) -> None:
        """Unregister a node at shutdown, if it is still registered."""

    async def revoke_expired_leases(self, *, now: Millis, by: str) -> Sequence[Node]:
        """Delete the rows of nodes, other than ``by``, whose lease ended before ``now``.

        Those that published ``STAYS`` are recorded as lost, once the stored format is 7.
        """

    async def rescue(
        self, *, now: Millis, decide: Rescuer, limit: int = 1_000
    ) -> Sequence[Execution]:
        """Let ``decide`` update each execution that a dead node had claimed; return the results."""
