"""Add the time that each job's windows have covered, and the trigger URLs of jobs."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0026"
down_revision = "0025"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")
_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "job_windows",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("covered_until", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "job_hooks",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("token_hash", _Name, nullable=False),
        sa.Column("created_at", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_index("job_hooks_token", "job_hooks", ["token_hash"], unique=True)
