"""The tables of the few jobs that use ``{{ since }}`` or have a trigger URL."""

from sqlalchemy import BigInteger, Column, Index, Table

from tocsin.store.sql.common.columns import Id, Name, metadata

# A row is added when the job's first run with a window is claimed. It outlives the history.
job_windows = Table(
    "job_windows",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("covered_until", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

job_hooks = Table(
    "job_hooks",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("token_hash", Name, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
Index("job_hooks_token", job_hooks.c.token_hash, unique=True)
