"""Record the pauses whose work is to be run afterwards."""

import sqlalchemy as sa
from alembic import op

revision = "0058"
down_revision = "0057"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.add_column("past_pauses", sa.Column("is_held", sa.Boolean))
