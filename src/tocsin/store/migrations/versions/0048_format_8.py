"""Keep out the nodes before 0.9.0, which would write the rows that the next revisions convert.

No migration runs beside such nodes, so none of them is left.
"""

import time

import sqlalchemy as sa
from alembic import op

revision = "0048"
down_revision = "0047"
branch_labels = None
depends_on = None

_HAS_HISTORY = "SELECT 1 FROM jobs UNION ALL SELECT 1 FROM monitors LIMIT 1"
_RECORD = sa.text("INSERT INTO facts (name, value) VALUES (:name, :now) ON CONFLICT DO NOTHING")


def upgrade() -> None:
    conn, now = op.get_bind(), str(time.time_ns() // 1_000_000)
    stored = conn.execute(sa.text("SELECT format FROM tocsin_version")).scalar_one()
    op.execute("UPDATE tocsin_version SET format = 8 WHERE format < 8")
    # Without these times, old history would be judged by the rules of the newer formats.
    for number in range(stored + 1, 9) if conn.scalar(sa.text(_HAS_HISTORY)) else ():
        conn.execute(_RECORD, {"name": f"format_{number}_since", "now": now})
    # Nodes up to 0.2.0 publish no format, but refuse a revision that they do not know.
    inspector = sa.inspect(conn)
    if inspector.has_table("alembic_version") and any(
        column["name"] == "of_tocsin" for column in inspector.get_columns("alembic_version")
    ):
        op.execute("UPDATE alembic_version SET version_num = '0048'")
