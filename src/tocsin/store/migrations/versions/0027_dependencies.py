"""Add the links between jobs and their parents, the parents' results, and the waits for them."""

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0027"
down_revision = "0026"
branch_labels = None
depends_on = None

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")


def upgrade() -> None:
    op.create_table(
        "job_parents",
        sa.Column("job_id", _Id, primary_key=True),
        sa.Column("parent_id", _Id, primary_key=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("position", sa.SmallInteger, nullable=False),
        sa.Column("stale_since", sa.BigInteger),
        sa.Column("rescheduled_at", sa.BigInteger),
        sa.Column("last_period", sa.BigInteger),
        sqlite_with_rowid=False,
    )
    op.create_index("job_parents_children", "job_parents", ["parent_id", "job_id"])
    _create_partial_index("job_parents_stale", "job_parents", ["stale_since"])
    op.create_table(
        "parent_results",
        sa.Column("parent_id", _Id, primary_key=True),
        sa.Column("period", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("succeeded", sa.Boolean, nullable=False),
        sa.Column("at", sa.BigInteger, nullable=False),
        sqlite_with_rowid=False,
    )
    op.create_table(
        "parent_waits",
        sa.Column("execution_id", _Id, primary_key=True),
        sa.Column("parent_id", _Id, primary_key=True),
        sa.Column("job_id", _Id, nullable=False),
        sa.Column("period", sa.BigInteger),
        sa.Column("check_at", sa.BigInteger, nullable=False),
        sa.Column("report_from", sa.BigInteger),
        sqlite_with_rowid=False,
    )
    op.create_index("parent_waits_parent", "parent_waits", ["parent_id", "period"])
    op.create_index("parent_waits_job", "parent_waits", ["job_id", "check_at"])
    op.create_index("parent_waits_due", "parent_waits", ["check_at"])
    _create_partial_index("parent_waits_unreported", "parent_waits", ["parent_id", "report_from"])


def _create_partial_index(name: str, table: str, columns: list[str]) -> None:
    where = sa.text(f"{columns[-1]} IS NOT NULL")
    op.create_index(name, table, columns, sqlite_where=where, postgresql_where=where)
