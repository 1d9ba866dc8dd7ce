"""Index the pauses whose work is to be run afterwards."""

import sqlalchemy as sa
from alembic import op

revision = "0059"
down_revision = "0058"
branch_labels = None
depends_on = None


def upgrade() -> None:
    where = sa.text("is_held")
    op.create_index(
        "past_pauses_held",
        "past_pauses",
        ["ended_at", "subject_id"],
        if_not_exists=True,
        sqlite_where=where,
        postgresql_where=where,
    )
