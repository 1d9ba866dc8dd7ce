"""Add the column that counts the edits of a runner, so that concurrent ones are detected."""

import sqlalchemy as sa
from alembic import op

revision = "0016"
down_revision = "0015"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("runners", sa.Column("revision", sa.Integer, nullable=False, server_default="1"))
