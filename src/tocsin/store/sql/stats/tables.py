"""The tables of running totals."""

from sqlalchemy import (
    BigInteger,
    Column,
    SmallInteger,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import metadata

tallies = Table(
    "tallies",
    metadata,
    Column("minute", BigInteger, primary_key=True, autoincrement=False),
    # The incarnation; empty for executions ended by a user or a rescue. Suffixed with `@namespace`
    # outside `default`.
    Column("node", Text, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

counters = Table(
    "counters",
    metadata,
    # Concurrent writers use separate shards, which readers sum.
    Column("shard", SmallInteger, primary_key=True, autoincrement=False),
    # Suffixed with `@namespace` outside `default`.
    Column("name", Text, primary_key=True),
    Column("value", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
