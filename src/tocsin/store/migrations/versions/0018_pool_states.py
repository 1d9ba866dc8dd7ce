"""Add the states of pools: paused by a user, or held back by a target's response."""

import sqlalchemy as sa
from alembic import op

revision = "0018"
down_revision = "0017"
branch_labels = None
depends_on = None

_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "pool_states",
        sa.Column("namespace", _Name, primary_key=True),
        sa.Column("pool", _Name, primary_key=True),
        sa.Column("paused", sa.Boolean, nullable=False),
        sa.Column("held_until", sa.BigInteger),
        sqlite_with_rowid=False,
    )
