"""The table of the pauses that are intended."""

from sqlalchemy import BigInteger, Column, Table

from tocsin.store.sql.common.columns import Name, metadata

# A row applies only to the pause that began at `paused_at`, so resuming needs no write here.
intended_pauses = Table(
    "intended_pauses",
    metadata,
    Column("namespace", Name, primary_key=True),
    Column("subject_id", Name, primary_key=True),
    Column("paused_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
