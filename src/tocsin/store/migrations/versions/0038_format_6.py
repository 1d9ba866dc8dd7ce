"""Raise the stored format to 6, because this version writes no older one.

No migration runs beside nodes of an older format, so none of them is left to misread the data.
"""

from alembic import op

revision = "0038"
down_revision = "0037"
branch_labels = None
depends_on = None


def upgrade() -> None:
    op.execute("UPDATE tocsin_version SET format = 6 WHERE format < 6")
