"""Add the ranges of history without a success, and index pauses by subject."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0029"
down_revision = "0028"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "success_gaps",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("after_id", _Id, nullable=False),
        sa.Column("before_id", _Id, nullable=False),
        sqlite_with_rowid=False,
    )
    pausing = (
        "(action IN ('job.pause', 'job.resume') OR action IN ('monitor.pause', 'monitor.resume'))"
    )
    pausing_pool = "action IN ('pool.pause', 'pool.resume')"
    for name, table, columns, condition in (
        ("audit_pauses_by_id", "audit", ["subject_id", "id"], pausing),
        ("audit_pool_pauses", "audit", ["namespace", "subject_name", "id"], pausing_pool),
    ):
        where = sa.text(condition)
        op.create_index(name, table, columns, sqlite_where=where, postgresql_where=where)
