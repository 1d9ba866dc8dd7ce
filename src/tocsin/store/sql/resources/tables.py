"""The table of configuration documents."""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Integer,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Name, metadata

# Small configuration documents: channels, rules, silences, boards.
documents = Table(
    "documents",
    metadata,
    Column("kind", Name, primary_key=True),
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("version", Integer, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("updated_at", BigInteger, nullable=False),
    Column("enabled", Boolean, nullable=False),
    Column("data", Text, nullable=False),
    # Encrypted credentials.
    Column("sealed", Text),
    sqlite_with_rowid=False,
)

# With row ids, because SQLite otherwise reads all of each row that a search passes.
owner_records = Table(
    "owner_records",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("owner", Name, primary_key=True),
    Column("data", Text, nullable=False),
)
