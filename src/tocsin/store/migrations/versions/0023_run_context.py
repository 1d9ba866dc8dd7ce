"""Add the column for an execution's optional values, such as its parameters."""

import sqlalchemy as sa
from alembic import op

revision = "0023"
down_revision = "0022"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("executions", sa.Column("context", sa.Text))
