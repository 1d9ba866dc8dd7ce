"""Record which secrets may appear in a body, and allow those that stored bodies use."""

import json
import re

import sqlalchemy as sa
from alembic import op

revision = "0047"
down_revision = "0046"
branch_labels = None
depends_on = None

# `{{{{` is a literal `{{`. In JSON, a line break or a tab inside a placeholder is escaped.
_REFERENCE = re.compile(r"\{\{\{\{|\{\{(?:\s|\\[nrt])*secret\.([A-Za-z][\w-]*)")


def upgrade() -> None:
    op.add_column("secrets", sa.Column("in_body", sa.Boolean))
    conn, used = op.get_bind(), set[tuple[str, str]]()
    jobs = "SELECT namespace, spec FROM jobs WHERE status <> 'deleted' AND spec LIKE '%secret.%'"
    for namespace, spec in conn.execute(sa.text(jobs)):
        try:
            target = json.loads(spec)["target"]
            body = json.dumps([target.get("body"), target.get("body_text")], ensure_ascii=False)
        except ValueError, LookupError, TypeError, AttributeError:
            continue  # No node can run a job that is unreadable.
        used.update((namespace, name) for name in _REFERENCE.findall(body) if name)
    allow = sa.text("UPDATE secrets SET in_body = true WHERE namespace = :space AND name = :name")
    for namespace, name in sorted(used):
        conn.execute(allow, {"space": namespace, "name": name})
