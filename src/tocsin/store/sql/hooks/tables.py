"""The table of trigger URLs."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Table,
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
