"""Drop an index that only nodes of format 6 used, which cannot run beside this version."""

from alembic import op

revision = "0043"
down_revision = "0042"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.drop_index("past_pauses_by_rule", table_name="past_pauses")
