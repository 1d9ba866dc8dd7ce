"""Nodes of a cluster that ended without a clean stop, and whether another took their place."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.components.problem import NODE_LOST, Problem
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import describe_time
from tocsin.domain.value import Value

STAYS = "stays"
"""The entry of a node's heartbeat that says whether its sudden end is a problem."""


class NodeStart(NamedTuple):
    """One start of a node's process, which may hold several leases in turn."""

    name: str
    at: Millis


class LostNode(Value, frozen=True, kw_only=True):
    """A node whose lease was revoked."""

    incarnation: str
    start: NodeStart
    last_seen: Millis
    peers: tuple[str, ...]
    """The names of the other nodes at that time. Their restart is no replacement."""
    taken: tuple[NodeStart, ...] = ()
    """The nodes that have replaced other lost nodes."""


def find_still_lost(lost: Sequence[LostNode], running: Sequence[NodeStart]) -> list[LostNode]:
    """Leave out the nodes that have returned or were replaced. A new node replaces one."""
    left, taken = list(lost), list[NodeStart]()
    for fits in (_has_returned, _is_replaced):
        for node in tuple(left):
            free = (start for start in running if start not in (*taken, *node.taken))
            if found := next((start for start in free if fits(node, start)), None):
                taken.append(found)
                left.remove(node)
    return [replace(node, taken=(*node.taken, *taken)) for node in left]


def _has_returned(node: LostNode, start: NodeStart) -> bool:
    return start == node.start or (start.name == node.start.name and start.at >= node.last_seen)


def _is_replaced(node: LostNode, start: NodeStart) -> bool:
    return start.name not in node.peers and start.at >= node.last_seen


def lost_node_problem(node: LostNode, timezone: str) -> Problem:
    """Describe a node on PostgreSQL that has not returned."""
    last_seen = describe_time(node.last_seen, timezone)
    return NODE_LOST.problem(
        node.start.name,
        since=node.last_seen,
        cause=f"The node was last seen at {last_seen}, and did not stop cleanly. It has neither "
        "returned nor been replaced",
        remedy="The other nodes do its work. Find out why it ended, and start it or another node. "
        "If you no longer need it, close this incident.",
    )


def absent_member_problem(name: str, *, has_stopped: bool) -> Problem:
    """Describe a member of a replicated cluster that does not respond, or was stopped."""
    return NODE_LOST.problem(
        name,
        cause="The node was stopped, and has not returned. It still counts towards the majority"
        if has_stopped
        else "The node does not respond, and did not stop cleanly. It is down, or cut off",
        remedy="The cluster stops if it loses its majority. Start the node again, or run "
        f"`tocsin cluster leave {name}` and add another.",
    )
