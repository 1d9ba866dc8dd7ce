"""Keep the numbers that jobs and monitors report, and their normal ranges."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0040"
down_revision = "0039"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "number_histories",
        sa.Column("subject_id", _Id, primary_key=True),
        sa.Column("warns", sa.Boolean, nullable=False),
        sa.Column("data", sa.Text, nullable=False),
    )
    op.create_index(
        "number_histories_warning",
        "number_histories",
        ["subject_id"],
        sqlite_where=sa.text("warns"),
        postgresql_where=sa.text("warns"),
    )
