"""The stored format, which says what every node can read.

A trigger on ``nodes`` refuses a node of an older format. That also stops one that has passed the
check at its start, or that registers again after losing its lease.
"""

from sqlalchemy import Connection, Integer, Text, column, select, table, update

from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import Millis
from tocsin.store.port import Node
from tocsin.store.sql.common.metadata_keys import get_metadata, swap_metadata
from tocsin.store.sql.common.rows import node_from_row
from tocsin.store.sql.nodes.tables import nodes

version = table(
    "tocsin_version",
    column("version_num", Text),
    column("format", Integer),
    column("hidden_revision", Text),  # See `migrations.legacy`.
)
"""Alembic's table, with one row."""

STORED_FORMAT = select(version.c.format)

_UPGRADE_TIME = "format_{}_since"


def load_format(conn: Connection) -> int:
    """Return the stored format."""
    return int(conn.execute(STORED_FORMAT).scalar_one())


def store_format(conn: Connection, number: int) -> None:
    """Store a format, whichever nodes are registered."""
    conn.execute(update(version).values(format=number))


def list_nodes_before(conn: Connection, number: int) -> list[Node]:
    """Return the registered nodes that have an older format, by name."""
    rows = conn.execute(select(nodes).order_by(nodes.c.name))
    return [node for row in rows if (node := node_from_row(row._asdict())).format < number]


def load_upgrade_time(conn: Connection, number: int) -> Millis:
    """Return when the stored format rose to ``number``, or 0 if it began there.

    Ask only for a format from 7 to 9, which migrations give to every database.
    """
    return int(get_metadata(conn, _UPGRADE_TIME.format(number)) or 0)


def raise_format(conn: Connection, now: Millis) -> bool:
    """Implement ``NodeStore.raise_format``."""
    # The trigger shares this lock, so a node that is registering is either listed or refused.
    stored = conn.execute(STORED_FORMAT.with_for_update()).scalar_one()
    if stored >= FORMAT or list_nodes_before(conn, FORMAT):
        return False
    store_format(conn, FORMAT)
    for number in range(stored + 1, FORMAT + 1):
        swap_metadata(conn, _UPGRADE_TIME.format(number), str(now))
    return True
