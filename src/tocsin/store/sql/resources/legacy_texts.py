"""Format 5 stores batches and large records of owners in parts, as rows of ``documents``.

Their namespace is the key of the text, and their name is ``section.part``.
"""

from sqlalchemy import Connection, delete, func, select

from tocsin.store.sql.resources.tables import documents

IS_TEXT_PART = documents.c.kind == "text_part"


def read_text(conn: Connection, key: str) -> str:
    """Return a whole text."""
    query = select(documents.c.data).where(IS_TEXT_PART, documents.c.namespace == key)
    return "".join(conn.scalars(query.order_by(documents.c.name)))


def take_first_section(conn: Connection, key: str) -> str | None:
    """Delete the first section that a text still has, and return it."""
    name, of_text = documents.c.name, (IS_TEXT_PART, documents.c.namespace == key)
    if (first := conn.scalar(select(func.min(name)).where(*of_text))) is None:
        return None
    section = delete(documents).where(*of_text, name <= f"{first.partition('.')[0]}.9999")
    return "".join(
        row.data for row in sorted(conn.execute(section.returning(name, documents.c.data)))
    )
