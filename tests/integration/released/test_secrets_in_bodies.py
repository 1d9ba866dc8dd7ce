"""The upgrade allows in bodies the secrets that stored bodies use, and no others."""

import json

import pytest
from sqlalchemy import create_engine, text

from tests.integration.released.databases import restored
from tocsin.node import databases

TARGETS = {
    "IN_JSON": {"body": {"login": ["{{\tsecret.IN_JSON }}"]}},
    "IN_TEXT": {"body_text": "key={{secret.IN_TEXT}}"},
    "IN_HEADER": {"headers": {"X-Key": "{{ secret.IN_HEADER }}"}},
    "ESCAPED": {"body": "{{{{ secret.ESCAPED }}"},
}


@pytest.mark.parametrize(
    "kind", ["sqlite", pytest.param("postgres", marks=pytest.mark.needs("postgres"))]
)
def test_the_upgrade_allows_the_secrets_of_stored_bodies(kind, tmp_path):
    url = restored(kind, "0045", tmp_path)
    engine = create_engine(url.replace("postgresql://", "postgresql+psycopg://"))
    with engine.begin() as conn:
        live = "SELECT id FROM jobs WHERE namespace = 'default' AND status = 'active' LIMIT 4"
        for job_id, (name, target) in zip(
            conn.scalars(text(live)).all(), TARGETS.items(), strict=True
        ):
            spec = json.dumps({"target": {"url": "https://example.com/", **target}})
            conn.execute(
                text("UPDATE jobs SET spec = :spec WHERE id = :id"), {"spec": spec, "id": job_id}
            )
            columns = "namespace, name, version, created_at, updated_at, shown, sealed"
            values = "'default', :name, 1, 0, 0, false, 'sealed'"
            conn.execute(text(f"INSERT INTO secrets ({columns}) VALUES ({values})"), {"name": name})
    databases.migrate(url)
    with engine.connect() as conn:
        allowed = conn.scalars(text("SELECT name FROM secrets WHERE in_body ORDER BY name")).all()
    engine.dispose()
    assert allowed == ["IN_JSON", "IN_TEXT"]
