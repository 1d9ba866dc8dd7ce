"""Index the retired jobs."""

import sqlalchemy as sa
from alembic import op

revision = "0046"
down_revision = "0045"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text("status = 'retired'")
    op.create_index(
        "jobs_retired",
        "jobs",
        ["namespace", "id"],
        if_not_exists=True,
        sqlite_where=where,
        postgresql_where=where,
    )
