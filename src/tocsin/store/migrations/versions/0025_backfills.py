"""Add backfills."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0025"
down_revision = "0024"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "backfills",
        sa.Column("id", _Id, primary_key=True),
        sa.Column("job_id", _Id, nullable=False),
        sa.Column("check_at", sa.BigInteger),
        sa.Column("closed_at", sa.BigInteger),
        sa.Column("data", sa.Text, nullable=False),
    )
    op.create_index("backfills_job", "backfills", ["job_id", "id"])
    op.create_index("backfills_closed", "backfills", ["closed_at"])
    running = sa.text("check_at IS NOT NULL")
    op.create_index(
        "backfills_due", "backfills", ["check_at"], sqlite_where=running, postgresql_where=running
    )
