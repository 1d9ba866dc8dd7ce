"""The columns with which jobs are written and read."""

from sqlalchemy import ColumnElement, literal_column

from tocsin.store.sql.jobs.tables import EFFECTIVE_STATUS, jobs

PAUSE_COLUMNS = ("paused_version", "paused_at", "paused_until", "skipped_fire_at")
"""Columns that are null in a new job, and so are left out of inserts."""


JOB_COLUMNS = tuple(column.name for column in jobs.columns if column.name not in PAUSE_COLUMNS)


READ_JOB_COLUMNS = (
    "id",
    "namespace",
    "name",
    "status",
    "version",
    "created_at",
    "updated_at",
    "spec",
    *PAUSE_COLUMNS,
)
"""The columns needed to decode a job; the status is ``EFFECTIVE_STATUS``."""


READ_JOB_SQL = ", ".join(
    f"{EFFECTIVE_STATUS} AS status" if name == "status" else name for name in READ_JOB_COLUMNS
)


STATUS: ColumnElement[str] = literal_column(EFFECTIVE_STATUS).label("status")


READ_JOB = tuple(STATUS if name == "status" else jobs.c[name] for name in READ_JOB_COLUMNS)
