"""Give function targets to the jobs that version 0.1.0 stored with a made-up URL."""

import json
import re

import sqlalchemy as sa
from alembic import op

revision = "0051"
down_revision = "0050"
branch_labels = None
depends_on = None

_URL = re.compile(r"http://([^/]+)\.invalid/(?:functions/(.+)|routes(/.*))")
_JOBS = """SELECT id, name, spec FROM jobs
    WHERE namespace = 'default' AND status <> 'deleted' AND spec LIKE '%.invalid/%' ORDER BY id"""
_UPDATE = sa.text("UPDATE jobs SET spec = :new WHERE id = :id AND spec = :old")
_REQUIRE = sa.text(
    """INSERT INTO job_capabilities (job_id, capability) VALUES (:id, :capability)
    ON CONFLICT (job_id) DO UPDATE SET capability = excluded.capability"""
)


def upgrade() -> None:
    conn = op.get_bind()
    for job_id, name, old in conn.execute(sa.text(_JOBS)).all():
        try:
            spec = json.loads(old)
            found = _URL.fullmatch(spec["target"].pop("url"))
        except ValueError, LookupError, TypeError, AttributeError:
            continue  # It has another kind of target, or no node can read it.
        if found is None:
            continue
        function = f"{found[1]}/{found[2] or name}"
        spec["target"] |= {"function": function} | ({"path": found[3]} if found[3] else {})
        new = json.dumps(spec, separators=(",", ":"))
        if conn.execute(_UPDATE, {"id": job_id, "old": old, "new": new}).rowcount:
            conn.execute(_REQUIRE, {"id": job_id, "capability": f"function:{function}"})
