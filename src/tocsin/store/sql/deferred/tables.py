"""The table of deferred attempts."""

from sqlalchemy import (
    BigInteger,
    Column,
    Integer,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

OPEN_ATTEMPT = "check_at IS NOT NULL"

# Except for a clock correction, a row changes only while its execution's row is locked.
deferred_attempts = Table(
    "deferred_attempts",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("namespace", Name, nullable=False),
    Column("phase", Text, nullable=False),
    Column("worker", Name),
    # When a timeout may pass; null once the attempt has ended.
    Column("check_at", BigInteger),
    Column("data", Text, nullable=False),
)
partial_index("deferred_attempts_due", deferred_attempts.c.check_at, where=OPEN_ATTEMPT)
partial_index(
    "deferred_attempts_open",
    deferred_attempts.c.namespace,
    deferred_attempts.c.phase,
    deferred_attempts.c.worker,
    where=OPEN_ATTEMPT,
)
