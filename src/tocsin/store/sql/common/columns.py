"""The SQLAlchemy metadata object, column types and index helper shared by all tables."""

from typing import Any

from sqlalchemy import Column, Index, MetaData, Text, text
from sqlalchemy.dialects.postgresql import UUID

metadata = MetaData()

Id = Text().with_variant(UUID(as_uuid=False), "postgresql")
Name = Text().with_variant(Text(collation="C"), "postgresql")
"""Text that is compared bytewise, regardless of the database's locale."""


def partial_index(name: str, *columns: Column[Any], where: str, unique: bool = False) -> Index:
    """Declare an index of the rows that match a SQL condition, for both dialects.

    On busy tables, write the condition with ``=``: SQLite builds a table for each ``IN``.
    """
    condition = text(where)
    return Index(name, *columns, unique=unique, sqlite_where=condition, postgresql_where=condition)
