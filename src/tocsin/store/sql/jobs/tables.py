"""The tables of jobs and their timers."""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    SmallInteger,
    Table,
    Text,
    text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

NOT_DELETED = "status <> 'deleted'"
DELETED = "status = 'deleted'"
PAUSED_OR_CANCELLED = "status IN ('paused', 'cancelled')"
"""Rare statuses, for which a partial index is worthwhile."""
RETIRED = "status = 'retired'"
TIMED_PAUSE = "status = 'paused' AND paused_until IS NOT NULL"
EFFECTIVE_STATUS = """CASE
    WHEN jobs.status = 'active' AND jobs.kind <> 'on_demand'
      AND (SELECT own.fire_at FROM timers own WHERE own.job_id = jobs.id) IS NULL
    THEN 'completed' ELSE jobs.status END"""
"""A job's effective status: an active job with a schedule but without a timer is completed.

Storing it would rewrite a definition per one-shot fire. ``EXISTS`` may scan all timers.
"""

jobs = Table(
    "jobs",
    metadata,
    Column("id", Id, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("name", Name, nullable=False),
    Column("kind", Text, nullable=False),
    Column("status", Text, nullable=False),
    Column("version", Integer, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("updated_at", BigInteger, nullable=False),
    # The definition's size in bytes, as counted in `StorageUsage`.
    Column("size", Integer, nullable=False),
    # Case-folded search text.
    Column("search", Text, nullable=False),
    Column("spec", Text, nullable=False),
    Column("paused_version", Integer),
    Column("paused_at", BigInteger),
    Column("paused_until", BigInteger),
    Column("skipped_fire_at", BigInteger),
)
# Names of deleted jobs can be reused.
partial_index("jobs_name", jobs.c.namespace, jobs.c.name, unique=True, where=NOT_DELETED)
Index("jobs_created", jobs.c.namespace, jobs.c.created_at, jobs.c.id)
Index("jobs_updated", jobs.c.namespace, jobs.c.updated_at, jobs.c.id)
partial_index(
    "jobs_set_aside", jobs.c.namespace, jobs.c.status, jobs.c.id, where=PAUSED_OR_CANCELLED
)
partial_index("jobs_retired", jobs.c.namespace, jobs.c.id, where=RETIRED)
partial_index("jobs_timed_pause", jobs.c.paused_until, where=TIMED_PAUSE)
partial_index("jobs_deleted", jobs.c.updated_at, jobs.c.id, where=DELETED)
partial_index("jobs_deleted_name", jobs.c.namespace, jobs.c.name, jobs.c.id, where=DELETED)
NOT_ONE_OFF = f"kind <> 'at' AND {NOT_DELETED}"
partial_index("jobs_kind", jobs.c.namespace, jobs.c.kind, where=NOT_ONE_OFF)

USES_SECRET = "instr(spec, 'secret') > 0"  # noqa: S105  # a condition
USES_SECRET_POSTGRES = "strpos(spec, 'secret') > 0"  # noqa: S105
"""Matches the few definitions that may use a secret."""

Index(
    "jobs_using_secrets",
    jobs.c.namespace,
    jobs.c.id,
    sqlite_where=text(USES_SECRET),
    postgresql_where=text(USES_SECRET_POSTGRES),
)

job_tags = Table(
    "job_tags",
    metadata,
    Column("tag", Name, primary_key=True),
    Column("job_id", Id, primary_key=True),
    sqlite_with_rowid=False,
)
Index("job_tags_job", job_tags.c.job_id, job_tags.c.tag)

# Only for jobs that not every node can execute. The row is removed when the job is deleted.
job_capabilities = Table(
    "job_capabilities",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("capability", Text, nullable=False),
    sqlite_with_rowid=False,
)

FAILING = "last_state = 'failed'"

health = Table(
    "health",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("last_state", Text, nullable=False),
    Column("since", BigInteger, nullable=False),
    # Consecutive failures.
    Column("failures", Integer, nullable=False, server_default="0"),
    sqlite_with_rowid=False,
)
partial_index("health_failing", health.c.job_id, where=FAILING)

timers = Table(
    "timers",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("fire_at", BigInteger, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("lane", SmallInteger, nullable=False),
    Column("exact", Boolean, nullable=False),
    sqlite_with_rowid=False,
)
# A covering index for claims, in planning order.
Index(
    "timers_due",
    timers.c.exact,
    timers.c.due_at,
    timers.c.job_id,
    timers.c.lane,
    timers.c.fire_at,
)
# For lists of jobs by their next fire.
Index("timers_fire", timers.c.fire_at, timers.c.job_id)

# The jobs of a large batch that have yet to be inserted: see `staged_batches`.
job_batch_sections = Table(
    "job_batch_sections",
    metadata,
    Column("batch", Name, primary_key=True),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("created_at", BigInteger, nullable=False),
    Column("jobs", Text, nullable=False),
)
