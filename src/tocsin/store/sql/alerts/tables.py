"""The tables of incidents and the outbox."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Integer,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index
from tocsin.store.sql.monitors.tables import CHECK_SCHEDULED

# The signals that could not be applied yet, and the requests of rules to pause jobs. `at` orders a
# subject's signals: it is about their time, but always increases.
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
"""Matches the subjects that are down, and those whose incident closed while they were down.

It searches the JSON text for the key ``recovered_at``. That is exact only as long as no field of
``Subject`` has keys that a user chooses.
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
"""Matches the outbox entries (rows of ``notices``) that have a message to send."""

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
    Column("digest", Id),  # The id of a combined message.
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
IS_COMBINED = "digest IS NOT NULL"
partial_index("notices_digest", notices.c.digest, where=IS_COMBINED)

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

# The jobs that the periodic sweep checks for overdue runs. If `ended_at` is set, the job has
# skipped or cancelled runs that no success has made up for (`LostPeriods`).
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

deliveries = Table(
    "deliveries",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("channel", Name, primary_key=True),
    Column("id", Id, primary_key=True),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

# The unsent messages of jobs with `notify_output`. A row changes only under the incident lock.
output_messages = Table(
    "output_messages",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("channel", Name, primary_key=True),
    Column("execution_id", Id, primary_key=True),
    Column("job_id", Id, nullable=False),
    Column("due_at", BigInteger, nullable=False),
    Column("tries", Integer, nullable=False),
    Column("data", Text, nullable=False),
)
