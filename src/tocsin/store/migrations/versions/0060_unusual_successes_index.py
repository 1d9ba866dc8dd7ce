"""Index the successes that were triggered, or that ended over a minute after they were due."""

import sqlalchemy as sa
from alembic import op

revision = "0060"
down_revision = "0059"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text(
        "state = 'succeeded' AND (\"trigger\" <> 'schedule' OR finished_at > due + 60000)"
    )
    op.create_index(
        "executions_unusual",
        "executions",
        ["id"],
        if_not_exists=True,
        sqlite_where=where,
        postgresql_where=where,
    )
