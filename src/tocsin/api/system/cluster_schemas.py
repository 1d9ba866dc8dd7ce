"""Response schemas and JSON rendering for the cluster status."""

from typing import Annotated, Any, Literal

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant
from tocsin.api.system.replication_schemas import ReplicationOut, replication_json
from tocsin.domain.instant import format_instant
from tocsin.services.stats.cluster import (
    ClusterStatus,
    Coordination,
    DatabaseKind,
    NodeLoad,
    NodeStatus,
)


class LeaseOut(TypedDict):
    """A node's lease: its time-limited right to run the executions that it has claimed.

    Expiry is judged by the clock of the node that handled the request.
    """

    state: Annotated[
        Literal["held", "lapsed"],
        Field(
            description="`lapsed`: it was not renewed in time. The node starts no call; another "
            "one takes over what it holds, unless it renews before that."
        ),
    ]
    until: Instant
    remaining_ms: Annotated[int, Field(description="Time left; negative if it has lapsed.")]


class LoadOut(TypedDict):
    """A node's workload at its last heartbeat; values that it did not report are null."""

    held: Annotated[int | None, Field(description="Executions that it has claimed.")]
    max_held: int | None
    in_flight: Annotated[int | None, Field(description="Running calls.")]
    max_in_flight: int | None
    waiting_results: Annotated[int | None, Field(description="Results not yet stored.")]


class NodeOut(TypedDict):
    """A Tocsin server process in the cluster, with its lease and workload."""

    incarnation: Annotated[str, Field(description="Identifies one start of one process.")]
    name: str
    this: Annotated[bool, Field(description="Whether it is the responding node.")]
    address: Annotated[str, Field(description="Where its own API listens.")]
    version: str
    format: Annotated[
        int,
        Field(
            description="The newest format of stored data that it supports. A feature is rejected "
            "until every running node has its format."
        ),
    ]
    started_at: Instant
    uptime_ms: Annotated[
        int, Field(description="Until now; of a lapsed node until its last heartbeat.")
    ]
    heartbeat_at: Instant
    lease: LeaseOut
    load: LoadOut
    clock_offset_ms: Annotated[
        float | None,
        Field(description="Database clock minus node clock; null if not measured."),
    ]
    round_trip_ms: Annotated[
        float | None, Field(description="How long the measurement of the offset took.")
    ]
    clock_set_back_ms: Annotated[
        float | None,
        Field(
            description="How far the node's reference clock was set back in the last hour; null "
            "if not reported."
        ),
    ]
    capabilities: Annotated[
        list[str], Field(description="The targets it can execute besides `url` and `log`.")
    ]
    zone_rules: Annotated[
        str | None,
        Field(
            description="Version of the node's time zone rules, such as `2026f`; null if not "
            "reported."
        ),
    ]


class ThisNodeOut(TypedDict):
    """The node that handled this request."""

    name: str
    incarnation: Annotated[
        str | None, Field(description="null: it holds no lease, and is not among the nodes.")
    ]


class DatabaseOut(TypedDict):
    """The kind and schema version of the cluster's database."""

    kind: DatabaseKind
    schema_revision: Annotated[
        str, Field(description="The schema version known to the responding node.")
    ]


class LeaseCounts(TypedDict):
    """The numbers of nodes with a valid lease and with an expired lease."""

    held: int
    lapsed: int


class TotalsOut(TypedDict):
    """Node counts and workload, summed over the cluster."""

    nodes: int
    leases: LeaseCounts
    load: Annotated[LoadOut, Field(description="Of the healthy nodes.")]


class ClusterOut(TypedDict):
    """The cluster's status and its nodes, except nodes that stopped or had their lease revoked."""

    now: Annotated[Instant, Field(description="The reference time for leases and uptimes.")]
    this: ThisNodeOut
    database: DatabaseOut
    coordination: Annotated[
        Coordination,
        Field(
            description="`database`: all nodes claim work from one shared database. "
            "`replication`: each node has a copy, and the leader runs jobs. Clients must accept "
            "unknown values."
        ),
    ]
    leader: Annotated[
        str | None,
        Field(
            description="The leader's incarnation; null if there is none, as with a shared "
            "database."
        ),
    ]
    replication: Annotated[
        ReplicationOut | None, Field(description="null if the nodes share a database.")
    ]
    totals: TotalsOut
    nodes: Annotated[list[NodeOut], Field(description="By name, then by start.")]


def cluster_json(cluster: ClusterStatus) -> ClusterOut:
    """Render the cluster's status and nodes as JSON."""
    return {
        "now": format_instant(cluster.now),
        "this": {
            "name": cluster.this_name,
            "incarnation": cluster.this_incarnation or None,
        },
        "database": {
            "kind": cluster.database,
            "schema_revision": cluster.schema_revision,
        },
        "coordination": cluster.coordination,
        "leader": cluster.leader,
        "replication": replication_json(cluster.replication) if cluster.replication else None,
        "totals": {
            "nodes": len(cluster.members),
            "leases": {"held": cluster.valid_leases, "lapsed": cluster.expired_leases},
            "load": _render_load(cluster.load),
        },
        "nodes": [_render_node(member) for member in cluster.members],
    }


def _render_node(member: NodeStatus) -> NodeOut:
    node = member.node
    return {
        "incarnation": node.incarnation,
        "name": node.name,
        "this": member.this,
        "address": node.address,
        "version": node.version,
        "format": node.format,
        "started_at": format_instant(node.started_at),
        "uptime_ms": member.uptime,
        "heartbeat_at": format_instant(node.heartbeat_at),
        "lease": {
            "state": "held" if member.has_lease else "lapsed",
            "until": format_instant(node.lease_until),
            "remaining_ms": member.remaining,
        },
        "load": _render_load(member.load),
        "clock_offset_ms": member.clock_offset,
        "round_trip_ms": member.round_trip,
        "clock_set_back_ms": member.set_back,
        "capabilities": sorted(member.capabilities),
        "zone_rules": member.zone_rules,
    }


def _render_load(load: NodeLoad) -> LoadOut:
    return {
        "held": load.claimed,
        "max_held": load.max_claimed,
        "in_flight": load.in_flight,
        "max_in_flight": load.max_in_flight,
        "waiting_results": load.waiting_results,
    }


_LOAD = {"held": 431, "max_held": 20_000, "in_flight": 12, "max_in_flight": 1_000}
_LIVE_NODE: dict[str, Any] = {
    "incarnation": "5e0c2a4e-54f5-4c7d-9a3e-0f0d8f3b6c11",
    "name": "alpha",
    "this": True,
    "address": "http://10.0.0.11:8080",
    "version": "0.4.0",
    "format": 3,
    "started_at": "2026-11-21T09:30:00Z",
    "uptime_ms": 9_000_250,
    "heartbeat_at": "2026-11-21T11:59:59.900Z",
    "lease": {"state": "held", "until": "2026-11-21T12:00:04.900Z", "remaining_ms": 4_650},
    "load": _LOAD | {"waiting_results": 3},
    "clock_offset_ms": -1.0,
    "round_trip_ms": 0.4,
    "clock_set_back_ms": 0.0,
    "capabilities": [],
    "zone_rules": "2026f",
}
_DEAD_NODE = _LIVE_NODE | {
    "incarnation": "b64c9d1c-6d0e-4b8f-8a52-7c1f2f0f9d22",
    "name": "beta",
    "this": False,
    "address": "http://10.0.0.12:8080",
    "started_at": "2026-11-21T09:31:00Z",
    "uptime_ms": 8_932_000,
    "heartbeat_at": "2026-11-21T11:59:52Z",
    "lease": {"state": "lapsed", "until": "2026-11-21T11:59:57Z", "remaining_ms": -3_250},
    "load": _LOAD | {"held": 12, "in_flight": 0, "waiting_results": 0},
    "clock_offset_ms": 3.0,
    "round_trip_ms": 0.6,
}
EXAMPLE: dict[str, Any] = {
    "now": "2026-11-21T12:00:00.250Z",
    "this": {"name": "alpha", "incarnation": _LIVE_NODE["incarnation"]},
    "database": {"kind": "postgresql", "schema_revision": "0001"},
    "coordination": "database",
    "leader": None,
    "replication": None,
    "totals": {"nodes": 2, "leases": {"held": 1, "lapsed": 1}, "load": _LIVE_NODE["load"]},
    "nodes": [_LIVE_NODE, _DEAD_NODE],
}
"""An example response for a cluster of two nodes, one of which has just died."""
