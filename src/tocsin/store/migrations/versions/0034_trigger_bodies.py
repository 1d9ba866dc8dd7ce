"""Add the table for the long bodies of triggers."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0034"
down_revision = "0033"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "trigger_bodies",
        sa.Column("execution_id", _Id, primary_key=True),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
