"""The table of runners."""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    Table,
    Text,
    false,
)

from tocsin.store.sql.common.columns import Name, metadata

runners = Table(
    "runners",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("labels", Text, nullable=False),
    Column("key_hash", Name, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("last_seen_at", BigInteger),
    Column("host", Text, nullable=False),
    Column("revision", Integer, nullable=False, server_default="1"),
    Column("drained_at", BigInteger),
    Column("instances", Text),
    Column("allow_schedules", Boolean, nullable=False, server_default=false()),
    Index("runners_by_key", "key_hash", unique=True),
    sqlite_with_rowid=False,
)
