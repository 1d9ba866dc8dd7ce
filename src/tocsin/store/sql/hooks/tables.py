"""The table of trigger URLs."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata

job_hooks = Table(
    "job_hooks",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("token_hash", Name, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
Index("job_hooks_token", job_hooks.c.token_hash, unique=True)

# See `Refusal`.
hook_refusals = Table(
    "hook_refusals",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("reason", Name, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
