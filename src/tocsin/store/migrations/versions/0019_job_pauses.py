"""Add the columns that hold a job's pause and its skipped fire time."""

import sqlalchemy as sa
from alembic import op

revision = "0019"
down_revision = "0018"
branch_labels = None
depends_on = None

TIMED_PAUSE = sa.text("status = 'paused' AND paused_until IS NOT NULL")


def upgrade() -> None:
    op.add_column("jobs", sa.Column("paused_version", sa.Integer))
    op.add_column("jobs", sa.Column("paused_at", sa.BigInteger))
    op.add_column("jobs", sa.Column("paused_until", sa.BigInteger))
    op.add_column("jobs", sa.Column("skipped_fire_at", sa.BigInteger))
    op.create_index(
        "jobs_timed_pause",
        "jobs",
        ["paused_until"],
        sqlite_where=TIMED_PAUSE,
        postgresql_where=TIMED_PAUSE,
    )
