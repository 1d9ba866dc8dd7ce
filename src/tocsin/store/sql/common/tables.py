"""The tables of idempotency keys and store-wide metadata."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Name, metadata, partial_index

requests = Table(
    "requests",
    metadata,
    Column("namespace", Text, primary_key=True),
    Column("operation", Text, primary_key=True),
    Column("key", Text, primary_key=True),
    Column("fingerprint", Text, nullable=False),
    Column("result", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
Index("requests_created", requests.c.created_at)
NO_DELIVERY = "operation <> 'hooks.deliver'"
"""Matches idempotency keys, which expire sooner than the ids of webhook deliveries."""
partial_index("requests_keys", requests.c.created_at, where=NO_DELIVERY)

# Store-wide key-value metadata.
facts = Table(
    "facts",
    metadata,
    Column("name", Name, primary_key=True),
    Column("value", Text, nullable=False),
    sqlite_with_rowid=False,
)
