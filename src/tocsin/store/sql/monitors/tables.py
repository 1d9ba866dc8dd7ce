"""The tables of monitors and their reports."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Integer,
    LargeBinary,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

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
