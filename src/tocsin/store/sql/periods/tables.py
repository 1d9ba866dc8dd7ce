"""The table of earlier schedules."""

from sqlalchemy import BigInteger, Column, Table, Text

from tocsin.store.sql.common.columns import Id, metadata

past_schedules = Table(
    "past_schedules",
    metadata,
    Column("job_id", Id, primary_key=True),
    Column("replaced_at", BigInteger, primary_key=True, autoincrement=False),
    Column("schedule", Text, nullable=False),
    sqlite_with_rowid=False,
)
