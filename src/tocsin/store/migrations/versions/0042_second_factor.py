"""Give an account a second factor."""

import sqlalchemy as sa
from alembic import op

revision = "0042"
down_revision = "0041"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("access_people", sa.Column("second_factor", sa.Text))
