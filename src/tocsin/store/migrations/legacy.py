"""The table ``alembic_version``, in which releases up to 0.2.0 kept the schema revision.

Other applications use that name too. The table is Tocsin's if it has the column ``MARK``, or if it
holds one of those releases' revisions next to Tocsin's tables, and ``tocsin_version`` is missing.
"""

from sqlalchemy import Connection, inspect

from tocsin.store.sql.nodes.formats import has_node_before

TABLE = "alembic_version"
MARK = "of_tocsin"

LAST_FORMAT = 3
"""The newest format whose nodes read this table."""


def read_revision(conn: Connection) -> str | None:
    """Return the table's only revision, or ``None``."""
    if "version_num" not in _column_names(conn):
        return None
    rows = conn.exec_driver_sql("SELECT version_num FROM alembic_version").all()
    return str(rows[0][0]) if len(rows) == 1 else None


def mark_as_own(conn: Connection) -> None:
    """Mark the table as Tocsin's."""
    conn.exec_driver_sql(f"ALTER TABLE {TABLE} ADD COLUMN {MARK} INTEGER")


def is_behind(conn: Connection, revision: str) -> bool:
    """Return whether the table is marked as Tocsin's, and holds another revision."""
    return MARK in _column_names(conn) and read_revision(conn) != revision


def write_revision(conn: Connection, revision: str) -> None:
    """Update the table if it is marked. Older nodes then refuse to start, except as replicas."""
    if is_behind(conn, revision):
        # Without parameters, because a replicated cluster logs the statement's text.
        conn.exec_driver_sql(f"UPDATE {TABLE} SET version_num = '{revision}'")  # noqa: S608


def has_readers(conn: Connection) -> bool:
    """Return whether a node that reads the table at its start is registered."""
    return has_node_before(conn, LAST_FORMAT + 1)


def _column_names(conn: Connection) -> set[str]:
    inspector = inspect(conn)
    columns = inspector.get_columns(TABLE) if inspector.has_table(TABLE) else ()
    return {column["name"] for column in columns}
