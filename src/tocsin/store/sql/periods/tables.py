"""What is recorded about periods besides their executions."""

from sqlalchemy import BigInteger, Boolean, Column, Index, Table, Text

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

past_schedules = Table(
    "past_schedules",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("replaced_at", BigInteger, primary_key=True, autoincrement=False),
    Column("schedule", Text, nullable=False),
    sqlite_with_rowid=False,
)

# The past and present pauses of jobs and monitors, which explain why a period has no run.
past_pauses = Table(
    "past_pauses",
    metadata,
    Column("subject_id", Id, primary_key=True),
    Column("began_at", BigInteger, primary_key=True, autoincrement=False),
    Column("ended_at", BigInteger),
    Column("by_rule", Boolean, nullable=False),
    Column("owed", Boolean),
    Column("review_at", BigInteger),
    Column("is_bulk", Boolean),
    Column("is_held", Boolean),
    sqlite_with_rowid=False,
)
HELD = "is_held"
partial_index("past_pauses_held", past_pauses.c.ended_at, past_pauses.c.subject_id, where=HELD)

# The latest mark of each period. `subject_id` is that of a job or a monitor.
period_marks = Table(
    "period_marks",
    metadata,
    Column("subject_id", Id, primary_key=True),
    Column("fire_time", BigInteger, primary_key=True, autoincrement=False),
    Column("trigger_id", Name, primary_key=True),
    Column("variant", Name, primary_key=True),
    Column("kind", Text, nullable=False),
    Column("marked_at", BigInteger, nullable=False),
    Column("marked_by", Text, nullable=False),
    Column("note", Text),
    Column("outputs", Text),
    sqlite_with_rowid=False,
)

# The list of undone work. It and the tables below are written under `lock_incidents`.
undone_periods = Table(
    "undone_periods",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("fire_time", BigInteger, primary_key=True, autoincrement=False),
    Column("trigger_id", Name, primary_key=True),
    Column("variant", Name, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("listed_at", BigInteger, nullable=False),
    Column("paused_at", BigInteger),  # Set if a pause caused it; equal for those of one range.
    Column("is_latest", Boolean),  # True if it is listed only as an untracked job's latest time.
    sqlite_with_rowid=False,
)
Index(
    "undone_periods_newest",
    *undone_periods.c["namespace", "fire_time", "job_id", "trigger_id", "variant"],
)
Index("undone_periods_listed", undone_periods.c.listed_at)
LATEST = "is_latest"
partial_index("undone_periods_latest", undone_periods.c.job_id, where=LATEST)

# Retention keeps the executions of these periods, so that an entry on the list can be repaired.
# Each entry has a row for its own period, and one for each period of a parent that it needs.
retained_periods = Table(
    "retained_periods",
    metadata,
    Column("entry_job_id", Id, primary_key=True),
    Column("entry_time", BigInteger, primary_key=True, autoincrement=False),
    Column("job_id", Id, primary_key=True),
    Column("fire_time", BigInteger, primary_key=True, autoincrement=False),
    sqlite_with_rowid=False,
)
Index("retained_periods_job", retained_periods.c.job_id, retained_periods.c.fire_time)

expired_undone_periods = Table(
    "expired_undone_periods",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("job_id", Id, primary_key=True),
    Column("periods", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)

# Warnings about undone work, which wait here until the check of components opens their incident.
# `id` is that of the job for a warning about its new entries, and otherwise that of the problem.
undone_warnings = Table(
    "undone_warnings",
    metadata,
    Column("id", Id, primary_key=True),
    Column("problem", Text, nullable=False),
    sqlite_with_rowid=False,
)
