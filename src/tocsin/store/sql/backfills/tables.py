"""The table of backfills."""

from sqlalchemy import BigInteger, Column, Index, Table, Text

from tocsin.store.sql.common.columns import Id, metadata, partial_index

RUNNING = "check_at IS NOT NULL"
OPEN = "closed_at IS NULL"

NO_BACKFILL = "trigger <> 'backfill'"
"""Matches the executions that a job's own alerts are about. A backfill has its own."""

backfills = Table(
    "backfills",
    metadata,
    Column("id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    Column("check_at", BigInteger),
    # When it ended; null while it is running or has failures to report.
    Column("closed_at", BigInteger),
    Column("data", Text, nullable=False),
)
Index("backfills_job", backfills.c.job_id, backfills.c.id)
Index("backfills_closed", backfills.c.closed_at)
partial_index("backfills_due", backfills.c.check_at, where=RUNNING)
