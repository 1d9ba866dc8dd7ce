"""Add tables for what format 5 stores in ``facts`` and ``documents``."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0035"
down_revision = "0034"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")
_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "unfinished_operations",
        sa.Column("kind", _Name, primary_key=True),
        sa.Column("subject", _Name, primary_key=True),
        sa.Column("namespace", _Name, nullable=False),
        sa.Column("state", sa.Text, nullable=False),
        sa.Column("position", _Name, primary_key=True),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "job_batch_sections",
        sa.Column("batch", _Name, primary_key=True),
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("created_at", sa.BigInteger, nullable=False),
        sa.Column("jobs", sa.Text, nullable=False),
    )
    op.create_table(
        "owner_records",
        sa.Column("namespace", _Name, primary_key=True),
        sa.Column("owner", _Name, primary_key=True),
        sa.Column("data", sa.Text, nullable=False),
    )
    op.create_table(
        "past_schedules",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("replaced_at", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("schedule", sa.Text, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "hook_refusals",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("reason", _Name, primary_key=True),
        sa.Column("data", sa.Text, nullable=False),
        sqlite_with_rowid=False,
    )
