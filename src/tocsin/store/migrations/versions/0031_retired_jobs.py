"""Index the retired jobs."""

import sqlalchemy as sa
from alembic import op

revision = "0031"
down_revision = "0030"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text("status = 'retired'")
    op.create_index(
        "jobs_retired", "jobs", ["namespace", "id"], sqlite_where=where, postgresql_where=where
    )
