"""Link jobs to their failure handlers."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0045"
down_revision = "0044"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")
_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "failure_handlers",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("namespace", _Name, nullable=False),
        sa.Column("handler_name", _Name, nullable=False),
        sa.Column("stale_since", sa.BigInteger),
        sqlite_with_rowid=False,
    )
    op.create_index(
        "failure_handlers_users", "failure_handlers", ["namespace", "handler_name", "job_id"]
    )
    stale = sa.text("stale_since IS NOT NULL")
    op.create_index(
        "failure_handlers_stale",
        "failure_handlers",
        ["namespace", "stale_since"],
        sqlite_where=stale,
        postgresql_where=stale,
    )
