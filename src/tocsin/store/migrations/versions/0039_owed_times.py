"""Record whether the scheduled times in a pause are owed, and which entries they are."""

import sqlalchemy as sa
from alembic import op

revision = "0039"
down_revision = "0038"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("past_pauses", sa.Column("owed", sa.Boolean))
    op.add_column("past_pauses", sa.Column("review_at", sa.BigInteger))
    op.add_column("undone_periods", sa.Column("paused_at", sa.BigInteger))
