"""Index the audit log by subject, for the timeline of an incident and the reason for a pause."""

import sqlalchemy as sa
from alembic import op

revision = "0017"
down_revision = "0016"
branch_labels = None
depends_on = None


def upgrade() -> None:
    by_id = sa.text("subject_type IN ('job', 'monitor', 'incident') AND action <> 'job.create'")
    op.create_index(
        "audit_subject_id",
        "audit",
        ["subject_id", "id"],
        sqlite_where=by_id,
        postgresql_where=by_id,
    )
    by_name = sa.text("subject_type IN ('execution', 'pool', 'silence')")
    op.create_index(
        "audit_subject_name",
        "audit",
        ["namespace", "subject_type", "subject_name", "id"],
        sqlite_where=by_name,
        postgresql_where=by_name,
    )
