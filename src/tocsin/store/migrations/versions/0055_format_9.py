"""Raise the stored format to 9, because this version writes no older one.

No migration runs beside nodes of an older format, so none of them is left to misread the data.
Rows of format 8 need no conversion: a job without the list ``defaults`` keeps its values, and an
exact timer is claimed ahead again after its next fire.
"""

import time

import sqlalchemy as sa
from alembic import op

revision = "0055"
down_revision = "0054"
branch_labels = None
depends_on = None

_RAISE = sa.text("UPDATE tocsin_version SET format = 9 WHERE format < 9")
_HAS_HISTORY = sa.text("SELECT 1 FROM jobs UNION ALL SELECT 1 FROM monitors LIMIT 1")
_RECORD = sa.text(
    "INSERT INTO facts (name, value) VALUES ('format_9_since', :now) ON CONFLICT DO NOTHING"
)


def upgrade() -> None:
    conn = op.get_bind()
    # A node records the time of each format that it raises, and it will begin with the next one.
    if conn.execute(_RAISE).rowcount and conn.scalar(_HAS_HISTORY):
        conn.execute(_RECORD, {"now": str(time.time_ns() // 1_000_000)})
