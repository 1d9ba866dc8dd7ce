"""Table definitions shared by SQLite and PostgreSQL.

Instants are milliseconds in 64-bit integers. Job and execution ids are canonical UUID text (native
UUIDs on PostgreSQL), so both dialects sort them alike. Definitions, attempts and other JSON are
stored as text, and always read and written whole.

Partial index conditions are constants, because SQLite uses such an index only if a query repeats
the condition verbatim. The conditions avoid ``IN`` with more than two values, which costs 5 µs per
written row.
"""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    SmallInteger,
    Table,
    Text,
    false,
    text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

# --- jobs ---------------------------------------------------------------------------------------

NOT_DELETED = "status <> 'deleted'"
DELETED = "status = 'deleted'"
RETIRED = "status = 'retired'"
PAUSED_OR_CANCELLED = "status IN ('paused', 'cancelled')"
"""Rare statuses, for which a partial index is worthwhile."""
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

# --- fires --------------------------------------------------------------------------------------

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

# --- nodes, counters and metadata ---------------------------------------------------------------

nodes = Table(
    "nodes",
    metadata,
    Column("incarnation", Name, primary_key=True),
    Column("name", Name, nullable=False),
    Column("address", Text, nullable=False),
    Column("version", Text, nullable=False),
    Column("started_at", BigInteger, nullable=False),
    Column("heartbeat_at", BigInteger, nullable=False),
    Column("lease_until", BigInteger, nullable=False),
    Column("load", Text),
    sqlite_with_rowid=False,
)

tallies = Table(
    "tallies",
    metadata,
    Column("minute", BigInteger, primary_key=True, autoincrement=False),
    # The incarnation; empty for executions ended by a user or a rescue. Suffixed with `@namespace`
    # outside `default`.
    Column("node", Text, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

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

counters = Table(
    "counters",
    metadata,
    # Concurrent writers use separate shards, which readers sum.
    Column("shard", SmallInteger, primary_key=True, autoincrement=False),
    # Suffixed with `@namespace` outside `default`.
    Column("name", Text, primary_key=True),
    Column("value", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

# Store-wide key-value metadata.
facts = Table(
    "facts",
    metadata,
    Column("name", Name, primary_key=True),
    Column("value", Text, nullable=False),
    sqlite_with_rowid=False,
)

# --- access -------------------------------------------------------------------------------------

ROTATED = "old_hash IS NOT NULL"
FIRST = "origin = 'first'"

api_keys = Table(
    "api_keys",
    metadata,
    Column("id", Id, primary_key=True),
    Column("name", Text, nullable=False),
    Column("prefix", Text, nullable=False),
    Column("hash", Name, nullable=False),
    Column("role", Text, nullable=False),
    Column("namespace", Name, nullable=False),
    Column("tags", Text),
    Column("actions", Text),
    Column("rate_limit", Text),
    Column("origin", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("created_by", Text, nullable=False),
    Column("expires_at", BigInteger),
    Column("last_used_at", BigInteger),
    Column("revoked_at", BigInteger),
    Column("old_hash", Name),
    Column("old_until", BigInteger),
)
Index("api_keys_hash", api_keys.c.hash, unique=True)
partial_index("api_keys_old_hash", api_keys.c.old_hash, where=ROTATED)
# Ensures a single bootstrap key, even if several nodes start at once on an empty database.
partial_index("api_keys_first", api_keys.c.origin, unique=True, where=FIRST)

sessions = Table(
    "sessions",
    metadata,
    Column("hash", Name, primary_key=True),
    Column("key_id", Id, nullable=False),
    Column("key_hash", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("expires_at", BigInteger, nullable=False),
    Column("address", Text, nullable=False),
    Column("identity", Text),
    sqlite_with_rowid=False,
)
Index("sessions_expires", sessions.c.expires_at)

# Written with every change and rarely read, so queries use the ids, which sort by time.
audit = Table(
    "audit",
    metadata,
    Column("id", Id, primary_key=True),
    Column("at", BigInteger, nullable=False),
    Column("namespace", Name, nullable=False),
    Column("actor_type", Text, nullable=False),
    Column("actor_id", Text),
    Column("actor_name", Text, nullable=False),
    Column("action", Name, nullable=False),
    Column("subject_type", Text, nullable=False),
    Column("subject_id", Text),
    Column("subject_name", Text, nullable=False),
    Column("address", Text),
    Column("before", Text),
    Column("after", Text),
    sqlite_with_rowid=False,
)
PAUSING = "action IN ('job.pause', 'job.resume')"
partial_index("audit_pauses", audit.c.namespace, audit.c.id, where=PAUSING)
PAUSING_BY_ID = f"({PAUSING} OR action IN ('monitor.pause', 'monitor.resume'))"
partial_index("audit_pauses_by_id", audit.c.subject_id, audit.c.id, where=PAUSING_BY_ID)
PAUSING_POOL = "action IN ('pool.pause', 'pool.resume')"
partial_index(
    "audit_pool_pauses", audit.c.namespace, audit.c.subject_name, audit.c.id, where=PAUSING_POOL
)
# Jobs are created far too often to index that as well.
KNOWN_BY_ID = "subject_type IN ('job', 'monitor', 'incident') AND action <> 'job.create'"
partial_index("audit_subject_id", audit.c.subject_id, audit.c.id, where=KNOWN_BY_ID)
KNOWN_BY_NAME = "subject_type IN ('execution', 'pool', 'silence')"
partial_index(
    "audit_subject_name",
    audit.c.namespace,
    audit.c.subject_type,
    audit.c.subject_name,
    audit.c.id,
    where=KNOWN_BY_NAME,
)
OF_SILENCE = "subject_type = 'silence'"
partial_index("audit_silences", audit.c.namespace, audit.c.id, where=OF_SILENCE)

# --- secrets ------------------------------------------------------------------------------------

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
    sqlite_with_rowid=False,
)

# --- runners ------------------------------------------------------------------------------------

runners = Table(
    "runners",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("labels", Text, nullable=False),
    Column("key_hash", Name, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("last_seen_at", BigInteger),
    Column("host", Text, nullable=False),
    Column("revision", Integer, nullable=False, server_default="1"),
    Column("drained_at", BigInteger),
    Column("instances", Text),
    Column("allow_schedules", Boolean, nullable=False, server_default=false()),
    Index("runners_by_key", "key_hash", unique=True),
    sqlite_with_rowid=False,
)
