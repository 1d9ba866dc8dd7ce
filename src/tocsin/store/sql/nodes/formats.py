"""Detection of nodes that an upgrade has not reached yet."""

from sqlalchemy import Connection, select, text

from tocsin.store.sql.common.rows import node_from_row
from tocsin.store.sql.nodes.tables import nodes

FORMAT = 5
FORMAT_REVISION = "0031"
"""The first revision of the schema that nodes of an older format refuse."""

_REVISION = text("SELECT version_num FROM tocsin_version")


def has_node_before(conn: Connection, data_format: int) -> bool:
    """Return whether a node with an older format is registered."""
    rows = conn.execute(select(nodes)).all()
    return any(node_from_row(row._asdict()).format < data_format for row in rows)


def is_upgrade_final(conn: Connection) -> bool:
    """Return whether no node of an older format is registered, and the last migration has run."""
    return str(conn.scalar(_REVISION)) >= FORMAT_REVISION and not has_node_before(conn, FORMAT)
