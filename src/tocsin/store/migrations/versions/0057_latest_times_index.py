"""Index the entries of undone work that are only a job's latest time."""

import sqlalchemy as sa
from alembic import op

revision = "0057"
down_revision = "0056"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text("is_latest")
    op.create_index(
        "undone_periods_latest",
        "undone_periods",
        ["job_id"],
        if_not_exists=True,
        sqlite_where=where,
        postgresql_where=where,
    )
