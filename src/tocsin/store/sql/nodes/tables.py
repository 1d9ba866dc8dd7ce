"""The table of nodes."""

from sqlalchemy import (
    BigInteger,
    Column,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Name, metadata

nodes = Table(
    "nodes",
    metadata,
    Column("incarnation", Name, primary_key=True),
    Column("name", Name, nullable=False),
    Column("address", Text, nullable=False),
    Column("version", Text, nullable=False),
    Column("started_at", BigInteger, nullable=False),
    Column("heartbeat_at", BigInteger, nullable=False),
    Column("lease_until", BigInteger, nullable=False),
    Column("load", Text),
    sqlite_with_rowid=False,
)
