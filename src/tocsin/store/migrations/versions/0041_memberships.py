"""Give an account a role for each namespace, and record who was shown each credential."""

import sqlalchemy as sa
from alembic import op

revision = "0041"
down_revision = "0040"
branch_labels = None
depends_on = None

_Name = sa.Text().with_variant(sa.Text(collation="C"), "postgresql")


def upgrade() -> None:
    op.add_column("access_people", sa.Column("mixed_roles", sa.Text))
    op.add_column("access_people", sa.Column("membership_links", sa.Text))
    op.create_table(
        "credential_holders",
        sa.Column("hash", _Name, primary_key=True),
        sa.Column("shown_to", _Name, primary_key=True),
        sqlite_with_rowid=False,
    )
