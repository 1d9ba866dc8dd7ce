"""The table of components' problems."""

from sqlalchemy import (
    Column,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, metadata

component_problems = Table(
    "component_problems",
    metadata,
    Column("id", Id, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
