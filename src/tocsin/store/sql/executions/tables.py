"""The tables of executions, their output and their windows."""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    LargeBinary,
    SmallInteger,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

LIVE = "finished_at IS NULL"
"""Claimed or pending."""
CLAIMED = "state = 'claimed'"
WAITING = "state = 'pending' AND NOT queued"
QUEUED = "state = 'pending' AND queued"
AWAITS_PARENTS = "state = 'pending' AND reason = 'upstream'"
PAST_PARENTS = "coalesce(reason, '') <> 'upstream'"
"""Of unfinished executions, those that do not wait for their job's parents."""
UNSUCCESSFUL = "finished_at IS NOT NULL AND state <> 'succeeded'"
"""Matches failed, cancelled and skipped executions, which are rare but often queried."""
RERUN = "original_fire_time IS NOT NULL OR retry_of IS NOT NULL"
"""Matches the runs for an earlier period."""
UNUSUAL_SUCCESS = "state = 'succeeded' AND (\"trigger\" <> 'schedule' OR finished_at > due + 60000)"
"""Matches the successes that were triggered, or that may have started over a minute late."""


executions = Table(
    "executions",
    metadata,
    Column("id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    # Mutable and indexed columns come first, so reading them skips the rest.
    Column("state", Text, nullable=False),
    Column("finished_at", BigInteger),
    Column("queued", Boolean, nullable=False),
    Column("owner", Name),
    Column("available_at", BigInteger),
    Column("lane", SmallInteger, nullable=False),
    Column("exact", Boolean, nullable=False),
    Column("reason", Text),
    Column("fire_time", BigInteger, nullable=False),
    Column("due", BigInteger, nullable=False),
    Column("trigger", Text, nullable=False),
    Column("namespace", Text, nullable=False),
    Column("job_name", Text, nullable=False),
    Column("job_version", Integer, nullable=False),
    Column("retry_of", Id),
    Column("skipped_until", BigInteger),
    Column("skipped_count", Integer),
    Column("attempt_count", Integer, nullable=False),
    # The error kind of the last attempt.
    Column("error_kind", Text),
    Column("input", Text),
    Column("attempts", Text),
    Column("original_fire_time", BigInteger),
    # A `RunContext`.
    Column("context", Text),
    # All rows are in one partition: see postgres/partitions.py.
    postgresql_partition_by="RANGE (id)",
)
Index("executions_job", executions.c.job_id, executions.c.id)
# Both indexes cover their conditions, for index-only counts. The second keeps each owner's rows in
# insertion order; ordered by id, each result would dirty a different page.
partial_index(
    "executions_live", executions.c.job_id, executions.c.id, executions.c.finished_at, where=LIVE
)
partial_index("executions_owned", executions.c.owner, executions.c.state, where=CLAIMED)
partial_index(
    "executions_waiting",
    executions.c.exact,
    executions.c.available_at,
    executions.c.id,
    executions.c.lane,
    where=WAITING,
)
partial_index("executions_queued", executions.c.job_id, executions.c.id, where=QUEUED)
partial_index("executions_notable", executions.c.state, executions.c.id, where=UNSUCCESSFUL)
partial_index(
    "executions_notable_job",
    executions.c.job_id,
    executions.c.state,
    executions.c.id,
    where=UNSUCCESSFUL,
)
partial_index(
    "executions_reruns", executions.c.job_id, executions.c.original_fire_time, where=RERUN
)
partial_index("executions_unusual", executions.c.id, where=UNUSUAL_SUCCESS)

# A row is added when the job's first run with a window is claimed. It outlives the history.
job_windows = Table(
    "job_windows",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("covered_until", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

trigger_bodies = Table(
    "trigger_bodies",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("data", LargeBinary, nullable=False),
)

output_chunks = Table(
    "output_chunks",
    metadata,
    Column("execution_id", Id, primary_key=True),
    Column("start_offset", BigInteger, primary_key=True, autoincrement=False),
    Column("end_offset", BigInteger, nullable=False),
    Column("attempt", Integer, nullable=False),
    Column("data", LargeBinary, nullable=False),
)

# No execution of the job between these two ids has succeeded: see success_gaps.py.
success_gaps = Table(
    "success_gaps",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("after_id", Id, nullable=False),
    Column("before_id", Id, nullable=False),
    sqlite_with_rowid=False,
)


EXECUTION_COLUMNS = tuple(column.name for column in executions.columns)
