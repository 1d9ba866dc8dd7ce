"""Index jobs by kind, deleted jobs by name, and tags by job."""

import sqlalchemy as sa
from alembic import op

revision = "0030"
down_revision = "0029"
branch_labels = None
depends_on = None


def upgrade() -> None:
    for name, columns, condition in (
        ("jobs_kind", ["namespace", "kind"], "kind <> 'at' AND status <> 'deleted'"),
        ("jobs_deleted_name", ["namespace", "name", "id"], "status = 'deleted'"),
    ):
        where = sa.text(condition)
        op.create_index(name, "jobs", columns, sqlite_where=where, postgresql_where=where)
    op.create_index("job_tags_job", "job_tags", ["job_id", "tag"])
