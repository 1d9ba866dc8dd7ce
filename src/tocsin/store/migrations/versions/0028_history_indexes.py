"""Index the ends of a subject's incidents, and idempotency keys apart from webhook deliveries."""

import sqlalchemy as sa
from alembic import op

revision = "0028"
down_revision = "0027"
branch_labels = None
depends_on = None


def upgrade() -> None:
    by_end = ["subject_id", "recovered_at"]
    op.create_index("incident_subjects_end", "incident_subjects", by_end)
    not_recovered = sa.text("""data NOT LIKE '%"recovered_at":%'""")
    op.create_index(
        "incident_subjects_dismissed",
        "incident_subjects",
        by_end,
        sqlite_where=not_recovered,
        postgresql_where=not_recovered,
    )
    keys = sa.text("operation <> 'hooks.deliver'")
    op.create_index(
        "requests_keys", "requests", ["created_at"], sqlite_where=keys, postgresql_where=keys
    )
