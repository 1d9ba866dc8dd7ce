"""Record which entries of undone work are only a job's latest time, and which pauses are bulk."""

import sqlalchemy as sa
from alembic import op

revision = "0056"
down_revision = "0055"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("past_pauses", sa.Column("is_bulk", sa.Boolean))
    op.add_column("undone_periods", sa.Column("is_latest", sa.Boolean))
