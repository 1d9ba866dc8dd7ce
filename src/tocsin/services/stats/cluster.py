"""Cluster status, based on the node records in the store."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields
from typing import Literal, TypeAlias

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.store.port import Node, NodeReader
from tocsin.store.port.replication import Membership, ReplicationOverview

DatabaseKind: TypeAlias = Literal["sqlite", "postgresql"]

Coordination: TypeAlias = Literal["database", "replication"]
"""How nodes agree on who runs what.

``database``: they are equal, and claim from one database under its locks. ``replication``: each
has a copy, and one leads.
"""

_MAX_SAFE_INTEGER = 2**53
"""Larger numbers lose precision in JSON."""


@dataclass(frozen=True, kw_only=True, slots=True)
class NodeLoad:
    """A node's load at its last heartbeat. Values that it did not report are ``None``."""

    claimed: int | None = None
    max_claimed: int | None = None
    in_flight: int | None = None
    max_in_flight: int | None = None
    waiting_results: int | None = None


_LOAD_FIELDS = [field.name for field in fields(NodeLoad)]
_STORED_KEYS = {"claimed": "held", "max_claimed": "max_held"}
"""The fields of ``NodeLoad`` that a heartbeat stores under another name."""


@dataclass(frozen=True, kw_only=True, slots=True)
class NodeStatus:
    """A node with its lease and load status."""

    node: Node
    has_lease: bool
    """Whether its lease has not ended yet."""
    remaining: Millis
    """Time left on the lease; negative once expired."""
    uptime: Millis
    """Time from the node's start until now, or until its last heartbeat if the lease expired."""
    load: NodeLoad
    clock_offset: float | None
    """Milliseconds that the database's clock is ahead of the node's own."""
    round_trip: float | None
    """Milliseconds taken to measure the offset."""
    set_back: float | None
    """Milliseconds by which its clock was set back in the last hour."""
    capabilities: frozenset[str]
    zone_rules: str | None
    """The node's tzdata version, if reported."""
    this: bool
    """Whether this is the responding node."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ClusterStatus:
    """A snapshot of the cluster's nodes, load and replication status."""

    now: Millis
    this_name: str
    this_incarnation: str
    """The responding node's incarnation; empty without a lease."""
    members: Sequence[NodeStatus]
    valid_leases: int
    """The number of nodes whose lease is valid."""
    load: NodeLoad
    """The total reported load of the nodes with a lease."""
    database: DatabaseKind
    schema_revision: str
    coordination: Coordination = "database"
    leader: str | None = None
    """The leader's incarnation; ``None`` without a leader or without replication."""
    replication: ReplicationOverview | None = None

    @property
    def expired_leases(self) -> int:
        """The number of nodes whose lease has expired but has not been revoked yet."""
        return len(self.members) - self.valid_leases


class ClusterService:
    """Reports the cluster's status, using this node's clock to judge lease expiry."""

    def __init__(
        self,
        *,
        store: NodeReader,
        now: Callable[[], Millis],
        node_name: str,
        incarnation: Callable[[], str],
        database: DatabaseKind,
        schema_revision: str,
        membership: Membership | None = None,
    ) -> None:
        self.membership = membership
        self._store = store
        self._now = now
        self._node_name = node_name
        self._incarnation = incarnation
        self._database = database
        self._schema_revision = schema_revision

    async def snapshot(self) -> ClusterStatus:
        """Return the status of all registered nodes, ordered by name and start time."""
        nodes = await self._store.nodes()
        now, this = self._now(), self._incarnation()
        members = [_build_node_status(node, now=now, this=this) for node in nodes]
        alive = [member for member in members if member.has_lease]
        total = {
            name: sum(getattr(node.load, name) or 0 for node in alive) for name in _LOAD_FIELDS
        }
        seen = None if self.membership is None else self.membership.overview()
        leading = [node for node in nodes if seen is not None and node.name == seen.leader]
        return ClusterStatus(
            now=now,
            this_name=self._node_name,
            this_incarnation=this,
            members=members,
            valid_leases=len(alive),
            load=NodeLoad(**total),
            database=self._database,
            schema_revision=self._schema_revision,
            coordination="database" if seen is None else "replication",
            leader=leading[-1].incarnation if leading else None,
            replication=seen,
        )

    async def count_live_nodes(self) -> int:
        """Count the nodes that have a valid lease."""
        nodes = await self._store.nodes()
        now = self._now()
        return sum(_holds_lease(node, now) for node in nodes)


def _holds_lease(node: Node, now: Millis) -> bool:
    # Must match the comparison in `revoke_expired_leases`.
    return node.lease_until >= now


def _build_node_status(node: Node, *, now: Millis, this: str) -> NodeStatus:
    has_lease = _holds_lease(node, now)
    load = {name: _read_count(node.load, _STORED_KEYS.get(name, name)) for name in _LOAD_FIELDS}
    return NodeStatus(
        node=node,
        has_lease=has_lease,
        remaining=node.lease_until - now,
        uptime=max(0, (now if has_lease else node.heartbeat_at) - node.started_at),
        load=NodeLoad(**load),
        clock_offset=_read_float(node.load, "clock_offset_ms"),
        round_trip=_read_float(node.load, "round_trip_ms"),
        set_back=_read_float(node.load, "clock_set_back_ms"),
        capabilities=node.capabilities,
        zone_rules=_read_text(node.load, "zone_rules"),
        this=node.incarnation == this,
    )


def _read_count(reported: Json, name: str) -> int | None:
    value = _read_field(reported, name)
    return value if isinstance(value, int) and 0 <= value <= _MAX_SAFE_INTEGER else None


def _read_float(reported: Json, name: str) -> float | None:
    value = _read_field(reported, name)
    if not isinstance(value, int | float) or abs(value) > _MAX_SAFE_INTEGER or math.isnan(value):
        return None
    return float(value)


def _read_text(reported: Json, name: str) -> str | None:
    value = _read_field(reported, name)
    return value[:100] if isinstance(value, str) else None


def _read_field(reported: Json, name: str) -> Json:
    """Return a field of a node's load report; ``None`` if it is missing or a boolean."""
    value = reported.get(name) if isinstance(reported, dict) else None
    return None if isinstance(value, bool) else value
