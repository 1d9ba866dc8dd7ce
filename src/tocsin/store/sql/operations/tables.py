"""The table of unfinished operations."""

from sqlalchemy import Column, Table, Text

from tocsin.store.sql.common.columns import Name, metadata

# See `Operation`.
unfinished_operations = Table(
    "unfinished_operations",
    metadata,
    Column("kind", Name, primary_key=True),
    Column("subject", Name, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("state", Text, nullable=False),
    Column("position", Name, primary_key=True),
    sqlite_with_rowid=False,
)
