"""The records of nodes whose lease was revoked, one metadata key for each."""

from collections.abc import Sequence

from sqlalchemy import Connection, select

from tocsin.domain.components.lost_nodes import STAYS, LostNode, NodeStart
from tocsin.store.port import Node
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.metadata_keys import delete_metadata, has_prefix, set_metadata
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.nodes.tables import nodes

PREFIX = "lost_node/"

_LOST = StructCodec(LostNode)
_ALL = select(facts.c.value).where(has_prefix(PREFIX))


def record_lost_nodes(conn: Connection, lapsed: Sequence[Node]) -> None:
    """Record the lapsed nodes that were meant to stay, before their rows are deleted."""
    lost = [node for node in lapsed if isinstance(node.load, dict) and node.load.get(STAYS)]
    if not lost:
        return
    starts = [NodeStart(*row) for row in conn.execute(select(nodes.c.name, nodes.c.started_at))]
    starts += (earlier.start for earlier in list_lost_nodes(conn))
    for node in lost:
        record = LostNode(
            incarnation=node.incarnation,
            start=NodeStart(node.name, node.started_at),
            last_seen=node.heartbeat_at,
            peers=tuple(sorted({start.name for start in starts if start.at < node.heartbeat_at})),
        )
        set_metadata(conn, PREFIX + node.incarnation, _LOST.dump(record), if_value=None)


def list_lost_nodes(conn: Connection) -> list[LostNode]:
    """Implement ``ComponentStore.list_lost_nodes``."""
    found = _LOST.load_readable(conn.scalars(_ALL))
    return sorted(found, key=lambda node: (node.last_seen, node.incarnation))


def update_lost_nodes(
    conn: Connection, listed: Sequence[LostNode], kept: Sequence[LostNode]
) -> None:
    """Implement ``ComponentStore.update_lost_nodes``."""
    remaining = {node.incarnation: node for node in kept}
    for node in listed:
        key, before = PREFIX + node.incarnation, _LOST.dump(node)
        if (after := remaining.get(node.incarnation)) is None:
            delete_metadata(conn, key, if_value=before)
        else:
            set_metadata(conn, key, _LOST.dump(after), if_value=before)
