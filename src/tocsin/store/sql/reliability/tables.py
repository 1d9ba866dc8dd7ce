"""The tables of reliability reports."""

from sqlalchemy import BigInteger, Column, Index, Integer, SmallInteger, Table, Text

from tocsin.store.sql.common.columns import Id, Name, metadata

# One row per transaction that ended executions, until it is rolled up.
reliability_journal = Table(
    "reliability_journal",
    metadata,
    Column("id", Name, primary_key=True),
    # The earliest fire time, and the number of results.
    Column("fired_at", BigInteger, nullable=False),
    Column("size", Integer, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

# Many jobs and monitors share a row; one row each would cost a write per daily fire.
reliability_days = Table(
    "reliability_days",
    metadata,
    Column("day", Integer, primary_key=True, autoincrement=False),
    Column("namespace", Name, primary_key=True),
    Column("shard", SmallInteger, primary_key=True, autoincrement=False),
    Column("data", Text, nullable=False),
)

# The last name and tags of deleted monitors and of purged recurring jobs.
reliability_labels = Table(
    "reliability_labels",
    metadata,
    Column("id", Id, primary_key=True),
    Column("deleted_at", BigInteger, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
Index("reliability_labels_deleted", reliability_labels.c.deleted_at)

# What reports need of the incidents that were purged. Ids sort by the time of opening.
reliability_incidents = Table(
    "reliability_incidents",
    metadata,
    Column("id", Id, primary_key=True),
    Column("namespace", Name, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)

# The outbox entry of each digest, and of each channel's daily summary: its newest message, pending
# unless `due_at` is NULL.
reliability_digests = Table(
    "reliability_digests",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("name", Name, primary_key=True),
    Column("channel", Name, nullable=False),
    # The day after the period that the message covers; for a daily summary, its own day.
    Column("period_end", Integer, nullable=False),
    Column("due_at", BigInteger),
    Column("tries", Integer, nullable=False),
    Column("data", Text, nullable=False),
    sqlite_with_rowid=False,
)
