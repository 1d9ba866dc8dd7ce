"""The table of secrets."""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Integer,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Name, metadata

secrets = Table(
    "secrets",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("version", Integer, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("updated_at", BigInteger, nullable=False),
    Column("shown", Boolean, nullable=False),
    Column("previous_until", BigInteger),
    # Encrypted: nothing in the database can be read without the master key.
    Column("sealed", Text, nullable=False),
    Column("previous_sealed", Text),
    Column("in_body", Boolean),
    sqlite_with_rowid=False,
)
