"""The tables of monitors and alerts, following the conventions of ``tables``.

Internal state is JSON in the ``data`` column; fields that queries need have their own columns.
"""

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    LargeBinary,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

# --- monitors -----------------------------------------------------------------------------------

monitors = Table(
    "monitors",
    metadata,
    Column("id", Id, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("name", Name, nullable=False),
    Column("ping_id", Id, nullable=False),
    Column("slug", Name, nullable=False),
    Column("scheduler_id", Name),
    Column("origin", Text, nullable=False),
    Column("version", Integer, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("updated_at", BigInteger, nullable=False),
    Column("search", Text, nullable=False),
    Column("spec", Text, nullable=False),
    sqlite_with_rowid=False,
)
Index("monitors_name", monitors.c.namespace, monitors.c.name, unique=True)
Index("monitors_ping", monitors.c.ping_id, unique=True)
Index("monitors_slug", monitors.c.namespace, monitors.c.slug)
REGISTERED = "scheduler_id IS NOT NULL"
partial_index(
    "monitors_scheduler",
    monitors.c.namespace,
    monitors.c.scheduler_id,
    unique=True,
    where=REGISTERED,
)

monitor_tags = Table(
    "monitor_tags",
    metadata,
    Column("tag", Name, primary_key=True),
    Column("monitor_id", Id, primary_key=True),
    sqlite_with_rowid=False,
)

CHECK_SCHEDULED = "look_at IS NOT NULL"
"""Matches monitors and incidents that have a scheduled check."""
NOT_UP = "health <> 'up'"

# Monitor state, kept apart from the definition because every report changes it.
watches = Table(
    "watches",
    metadata,
    Column("monitor_id", Id, primary_key=True),
    Column("health", Text, nullable=False),
    Column("due_at", BigInteger),
    Column("look_at", BigInteger),
    # Total reports received, which determines when to trim history.
    Column("reports", BigInteger, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
partial_index("watches_look", watches.c.look_at, watches.c.monitor_id, where=CHECK_SCHEDULED)
partial_index("watches_not_up", watches.c.health, watches.c.monitor_id, where=NOT_UP)

reports = Table(
    "reports",
    metadata,
    Column("monitor_id", Id, primary_key=True),
    Column("id", Id, primary_key=True),
    Column("at", BigInteger, nullable=False),
    Column("said", Text, nullable=False),
    # The size in bytes of the body in `report_bodies`.
    Column("size", Integer, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

report_bodies = Table(
    "report_bodies",
    metadata,
    Column("monitor_id", Id, primary_key=True),
    Column("id", Id, primary_key=True),
    Column("body", LargeBinary, nullable=False),
)

transitions = Table(
    "transitions",
    metadata,
    Column("monitor_id", Id, primary_key=True),
    Column("id", Id, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

# Periods in which no node could receive reports.
outages = Table(
    "outages",
    metadata,
    Column("started_at", BigInteger, primary_key=True, autoincrement=False),
    Column("ended_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

# --- alerts -------------------------------------------------------------------------------------

# Deferred signals and pause requests. `at` is roughly the time, strictly increasing per subject.
signals = Table(
    "signals",
    metadata,
    Column("at", BigInteger, primary_key=True, autoincrement=False),
    Column("subject_id", Id, primary_key=True),
    Column("sign", Text, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

Index("signals_subject", signals.c.subject_id, signals.c.at)

OPEN = "closed_at IS NULL"
CLOSED = "closed_at IS NOT NULL"

incidents = Table(
    "incidents",
    metadata,
    Column("id", Id, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("number", BigInteger, nullable=False),
    Column("cause", Text),
    Column("closed_at", BigInteger),
    Column("look_at", BigInteger),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
Index("incidents_number", incidents.c.number, unique=True)
Index("incidents_listed", incidents.c.namespace, incidents.c.id)
partial_index("incidents_open", incidents.c.namespace, incidents.c.id, where=OPEN)
partial_index("incidents_cause", incidents.c.cause, incidents.c.id, where=OPEN)
partial_index("incidents_closed", incidents.c.closed_at, where=CLOSED)
partial_index("incidents_look", incidents.c.look_at, where=CHECK_SCHEDULED)

STILL_DOWN = "recovered_at IS NULL"
"""Matches the unrecovered subjects of open incidents."""
NOT_RECOVERED = """data NOT LIKE '%"recovered_at":%'"""
"""Also matches subjects whose incident closed while they were down.

This index predicate is exact only while no field of ``Subject`` has keys that a user chooses.
"""

incident_subjects = Table(
    "incident_subjects",
    metadata,
    Column("incident_id", Id, primary_key=True),
    Column("subject_id", Id, primary_key=True),
    Column("recovered_at", BigInteger),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
partial_index("incident_subjects_down", incident_subjects.c.subject_id, where=STILL_DOWN)
Index("incident_subjects_subject", incident_subjects.c.subject_id, incident_subjects.c.incident_id)
_BY_END = (incident_subjects.c.subject_id, incident_subjects.c.recovered_at)
Index("incident_subjects_end", *_BY_END)
partial_index("incident_subjects_dismissed", *_BY_END, where=NOT_RECOVERED)

HAS_PENDING = "wanted > told"
"""The entry has a pending message."""

notices = Table(
    "notices",
    metadata,
    Column("incident_id", Id, primary_key=True),
    Column("channel", Name, primary_key=True),
    Column("telling", Text, nullable=False),
    # The sequence numbers of the pending message and of the last delivered one.
    Column("wanted", Integer, nullable=False),
    Column("told", Integer, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("tries", Integer, nullable=False),
    Column("since", BigInteger, nullable=False),
    Column("reference", Text),
    Column("error", Text),
    # NULL in rows that version 0.1 inserted. `priority` is also NULL while nothing is pending.
    Column("namespace", Name),
    Column("priority", Integer),
    Column("digest", Id),
    Column("data", Text),
    sqlite_with_rowid=False,
)
partial_index("notices_due", notices.c.due_at, where=HAS_PENDING)
partial_index(
    "notices_queue",
    notices.c.namespace,
    notices.c.channel,
    notices.c.priority,
    notices.c.due_at,
    notices.c.incident_id,
    where=HAS_PENDING,
)
IN_DIGEST = "digest IS NOT NULL"
partial_index("notices_digest", notices.c.digest, where=IN_DIGEST)

HAS_WORK = "due_at IS NOT NULL"

channel_states = Table(
    "channel_states",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("channel", Name, primary_key=True),
    # When to check the channel for due messages.
    Column("due_at", BigInteger),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
partial_index("channel_states_due", channel_states.c.due_at, where=HAS_WORK)

UNCHECKED = "check_at IS NOT NULL"

# The jobs that the sweep checks. With `ended_at`, a row also stands for `LostPeriods`.
job_deadlines = Table(
    "job_deadlines",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("due", BigInteger, nullable=False),
    Column("ended_at", BigInteger),
    Column("replaced", Integer, nullable=False),
    Column("check_at", BigInteger),
    sqlite_with_rowid=False,
)
partial_index("job_deadlines_check", job_deadlines.c.check_at, where=UNCHECKED)

component_problems = Table(
    "component_problems",
    metadata,
    Column("id", Id, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

deliveries = Table(
    "deliveries",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("channel", Name, primary_key=True),
    Column("id", Id, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

# --- settings -----------------------------------------------------------------------------------

# Small configuration documents: channels, rules, silences, boards.
documents = Table(
    "documents",
    metadata,
    Column("kind", Name, primary_key=True),
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("version", Integer, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("updated_at", BigInteger, nullable=False),
    Column("enabled", Boolean, nullable=False),
    Column("data", Text, nullable=False),
    # Encrypted credentials.
    Column("sealed", Text),
    sqlite_with_rowid=False,
)
