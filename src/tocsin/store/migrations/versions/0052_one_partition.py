"""Merge the daily partitions of ``executions`` that PostgreSQL had up to 0.2.0.

Versions 0.3.0 to 0.9.0 did that in the background, and emptied a large day in batches after
detaching it as ``executions_moving_DATE``.
"""

import sqlalchemy as sa
from alembic import op

revision = "0052"
down_revision = "0051"
branch_labels = None
depends_on = None

_DAYS = """SELECT relname, relispartition FROM pg_class
    WHERE relname ~ '^executions_(p|moving_)[0-9]{8}$' AND relkind = 'r'
        AND pg_table_is_visible(oid)
    ORDER BY relname"""


def upgrade() -> None:
    conn = op.get_bind()
    if conn.dialect.name != "postgresql":
        return
    for day, is_attached in conn.execute(sa.text(_DAYS)).all():
        if is_attached:
            op.execute(f"ALTER TABLE executions DETACH PARTITION {day}")
        # Its own columns: a migration may have added others since it was detached.
        columns = ", ".join(f'"{column["name"]}"' for column in sa.inspect(conn).get_columns(day))
        op.execute(f"INSERT INTO executions ({columns}) SELECT * FROM {day} ON CONFLICT DO NOTHING")  # noqa: S608
        op.execute(f"DROP TABLE {day}")
    op.execute("DELETE FROM facts WHERE name = 'history_moving_until'")
