"""Index the runs for earlier periods by their period."""

import time

import sqlalchemy as sa
from alembic import op

revision = "0032"
down_revision = "0031"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text("original_fire_time IS NOT NULL OR retry_of IS NOT NULL")
    columns = ["job_id", "original_fire_time"]
    op.create_index(
        "executions_reruns",
        "executions",
        columns,
        if_not_exists=True,
        sqlite_where=where,
        postgresql_where=where,
    )
    # Earlier calls had no header Tocsin-Period, and their history shows that.
    op.execute(
        sa.text(
            "INSERT INTO facts (name, value) SELECT 'period_header_since', :now "
            "WHERE EXISTS (SELECT 1 FROM executions) ON CONFLICT DO NOTHING"
        ).bindparams(now=str(time.time_ns() // 1_000_000))
    )
