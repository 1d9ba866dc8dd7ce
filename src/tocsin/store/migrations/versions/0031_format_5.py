"""Change no table. The new number makes 0.3.0, which cannot read format 5, refuse the database."""

revision = "0031"
down_revision = "0030"
branch_labels = None
depends_on = None


def upgrade() -> None:
    pass
