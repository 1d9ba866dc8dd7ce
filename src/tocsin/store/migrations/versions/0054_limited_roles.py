"""Store the tags and actions to which an account's roles are limited."""

import sqlalchemy as sa
from alembic import op

revision = "0054"
down_revision = "0053"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("access_people", sa.Column("limited_roles", sa.Text))
