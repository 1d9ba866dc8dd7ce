"""Detection of nodes that an upgrade has not reached yet."""

from sqlalchemy import Connection, select

from tocsin.store.sql.common.rows import node_from_row
from tocsin.store.sql.nodes.tables import nodes


def has_node_before(conn: Connection, data_format: int) -> bool:
    """Return whether a node with an older format is registered."""
    rows = conn.execute(select(nodes)).all()
    return any(node_from_row(row._asdict()).format < data_format for row in rows)
