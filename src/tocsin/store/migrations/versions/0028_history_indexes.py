"""Index by time a subject's incidents, idempotency keys, and the audit entries of silences."""

import sqlalchemy as sa
from alembic import op

revision = "0028"
down_revision = "0027"
branch_labels = None
depends_on = None


def upgrade() -> None:
    by_end = ["subject_id", "recovered_at"]
    not_recovered = """data NOT LIKE '%"recovered_at":%'"""
    op.create_index("incident_subjects_end", "incident_subjects", by_end)
    for name, table, columns, condition in (
        ("incident_subjects_dismissed", "incident_subjects", by_end, not_recovered),
        ("requests_keys", "requests", ["created_at"], "operation <> 'hooks.deliver'"),
        ("audit_silences", "audit", ["namespace", "id"], "subject_type = 'silence'"),
    ):
        where = sa.text(condition)
        op.create_index(name, table, columns, sqlite_where=where, postgresql_where=where)
