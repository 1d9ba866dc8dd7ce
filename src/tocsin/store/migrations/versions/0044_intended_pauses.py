"""Record which long pauses are intended."""

import sqlalchemy as sa
from alembic import op

revision = "0044"
down_revision = "0043"
branch_labels = None
depends_on = None

_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.create_table(
        "intended_pauses",
        sa.Column("namespace", _Name, primary_key=True),
        sa.Column("subject_id", _Name, primary_key=True),
        sa.Column("paused_at", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
