"""Interfaces and status types of the replicated store."""

from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from tocsin.domain.errors import StoreUnavailable


@dataclass(frozen=True, kw_only=True, slots=True)
class KeyValue:
    """A key's value at one revision; empty data means it was deleted."""

    key: str
    data: bytes
    revision: int


@dataclass(frozen=True, kw_only=True, slots=True)
class ConsensusResponse:
    """The values returned by a consensus request, and the global revision after it."""

    revision: int
    done: bool = True
    found: Sequence[KeyValue] = ()


class LogTrimmed(StoreUnavailable):
    """Raised if requested log entries were deleted; ``revision`` is the oldest that remains."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"the log is trimmed up to position {revision}")
        self.revision = revision


class Consensus(Protocol):
    """A key-value store whose writes are ordered by consensus, such as etcd.

    Methods raise ``StoreUnavailable`` if the service does not respond, and ``compare_and_set``
    raises ``StoreFull`` at the quota. A write that raised may still be applied later.
    """

    async def compare_and_set(
        self,
        put: Mapping[str, bytes],
        *,
        when: Mapping[str, int],
        otherwise: str | None = None,
        timeout: float,
    ) -> ConsensusResponse:
        """Write keys atomically if the keys in ``when`` have the given revisions (0: absent).

        Empty data deletes a key. If the condition fails, the response holds the keys under the
        prefix given in ``otherwise``.
        """

    async def read(self, prefix: str, *, at: int = 0) -> ConsensusResponse:
        """Read the keys that start with a prefix, as of revision ``at`` if it is given."""

    def watch(self, prefix: str, *, start: int) -> AsyncIterator[Sequence[KeyValue]]:
        """Stream the changes to keys under a prefix, from revision ``start``.

        Changes are ordered but may arrive late or twice, and old etcd versions drop some. Raises
        ``LogTrimmed`` if the revision has been compacted.
        """


class Peers(Protocol):
    """An RPC client for the other nodes of a cluster; failed requests raise ``StoreError``."""

    async def download_snapshot(self, address: str, into: Path) -> None:
        """Download a complete snapshot of a node's replica and sync it to disk."""

    async def call(self, address: str, method: str, params: Any, *, timeout: float) -> Any:
        """Make a JSON RPC call to a node; if ``NotLeader`` is raised, the call had no effect."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ReplicaInfo:
    """The replica state that a node publishes; new fields need defaults, for older nodes."""

    name: str
    address: str
    role: str = "follower"
    """``leader``, ``follower``, ``restoring`` while it has no usable copy, or ``stopped``."""
    position: int = 0
    lag_ms: int = 0
    """The age of the oldest announced log entry that the replica has not applied."""
    knows: str = ""
    """The newest schema revision that the node supports."""
    problem: str = ""
    checked: int = 0
    digest: str = ""
    """The hash of all rows at the log position ``checked``."""
    stopping: bool = False
    degraded: str = ""
    """Its impairment: why it should lead only as a last resort. The node stays ready."""

    @property
    def usable(self) -> bool:
        """Whether the replica is reachable and intact."""
        return self.role in {"leader", "follower"}


@dataclass(frozen=True, kw_only=True, slots=True)
class ReplicationOverview:
    """One node's view of a replicated cluster: its leader, replicas, log size and problems."""

    leader: str | None
    """The leader's name."""
    term: int
    copies: Sequence[ReplicaInfo]
    """Replicas sorted by name; unreachable replicas have the role ``silent``."""
    log_bytes: int
    quota_bytes: int
    problems: Sequence[str]
    voters: Sequence[str] = ()
    """The names of the nodes that count towards the majority; none with an external etcd."""

    @property
    def absent_voters(self) -> list[ReplicaInfo]:
        """The nodes that count towards the majority, and are stopped or silent."""
        absent = (copy for copy in self.copies if copy.role in {"stopped", "silent"})
        return [copy for copy in absent if copy.name in self.voters]

    @property
    def majority_risk(self) -> str:
        """A warning if so many nodes are absent that the rest are a bare majority; else empty."""
        voters, absent = len(self.voters), len(self.absent_voters)
        if not absent or voters - absent != voters // 2 + 1:
            return ""
        return f"only {voters - absent} of {voters} nodes run, so one more stop halts all jobs"


class Membership(Protocol):
    """Membership management for a replicated cluster."""

    def overview(self) -> ReplicationOverview:
        """Return the current replication state."""

    async def admit_node(self, address: str) -> str:
        """Add the new node at ``address`` to the cluster, and return its name.

        Raises ``TocsinError`` if the node cannot be added.
        """

    async def require_removable(self, name: str) -> ReplicaInfo:
        """Check that a node can be removed from the cluster, and return its replica state.

        Raises ``NotFound`` for an unknown name, ``Conflict`` if no majority would remain, and
        ``StoreError`` if etcd fails.
        """

    async def remove_node(self, copy: ReplicaInfo) -> None:
        """Remove a node from the cluster permanently; raises ``StoreError`` on failure."""
