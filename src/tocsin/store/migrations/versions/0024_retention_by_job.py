"""Add the marks of retention, and prepare one partition on PostgreSQL to hold all executions."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0024"
down_revision = "0023"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "history_marks",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("successes_since", sa.BigInteger, nullable=False),
        sa.Column("examined_id", _Id, nullable=False),
        sqlite_with_rowid=False,
    )
    if op.get_bind().dialect.name == "postgresql":
        # Until a vacuum, the indexes of unfinished rows keep entries of finished ones. With
        # statistics of job_id, the runs of a job that was once busy would be searched by id.
        op.execute(
            "ALTER TABLE executions_default ALTER job_id SET STATISTICS 0, SET ("
            "autovacuum_vacuum_scale_factor = 0.02, vacuum_index_cleanup = on, "
            "vacuum_truncate = off)"
        )
