"""Add marks, past pauses and the list of undone work."""

import time

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0037"
down_revision = "0036"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")
_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "past_pauses",
        sa.Column("subject_id", _Id, primary_key=True),
        sa.Column("began_at", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("ended_at", sa.BigInteger),
        sa.Column("by_rule", sa.Boolean, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "period_marks",
        sa.Column("subject_id", _Id, primary_key=True),
        sa.Column("fire_time", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("trigger_id", _Name, primary_key=True),
        sa.Column("variant", _Name, primary_key=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("marked_at", sa.BigInteger, nullable=False),
        sa.Column("marked_by", sa.Text, nullable=False),
        sa.Column("note", sa.Text),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "undone_periods",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("fire_time", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("trigger_id", _Name, primary_key=True),
        sa.Column("variant", _Name, primary_key=True),
        sa.Column("namespace", _Name, nullable=False),
        sa.Column("listed_at", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "retained_periods",
        sa.Column("entry_job_id", _Id, primary_key=True),
        sa.Column("entry_time", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("fire_time", sa.BigInteger, primary_key=True, autoincrement=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "expired_undone_periods",
        sa.Column("namespace", _Name, primary_key=True),
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("periods", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "undone_warnings",
        sa.Column("id", _Id, primary_key=True),
        sa.Column("problem", sa.Text, nullable=False),
        sqlite_with_rowid=False,
    )
    where = sa.text("by_rule AND ended_at IS NULL")
    op.create_index(
        "past_pauses_by_rule",
        "past_pauses",
        ["subject_id"],
        sqlite_where=where,
        postgresql_where=where,
    )
    newest = ["namespace", "fire_time", "job_id", "trigger_id", "variant"]
    op.create_index("undone_periods_newest", "undone_periods", newest)
    op.create_index("undone_periods_listed", "undone_periods", ["listed_at"])
    op.create_index("retained_periods_job", "retained_periods", ["job_id", "fire_time"])
    # Earlier calls had no header Tocsin-Period-Key, and their history shows that.
    op.execute(
        sa.text(
            "INSERT INTO facts (name, value) SELECT 'period_key_since', :now "
            "WHERE EXISTS (SELECT 1 FROM executions) ON CONFLICT DO NOTHING"
        ).bindparams(now=str(time.time_ns() // 1_000_000))
    )
