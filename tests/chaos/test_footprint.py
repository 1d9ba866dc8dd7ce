"""What an idle node loads, which decides how much memory it takes."""

import re
from pathlib import Path

from tests.support.process import Tocsin

UNUSED = {
    # The other commands, and their output.
    "tocsin.cli.main", "rich", "pygments", "httpx", "yaml", "tocsin.importers",
    # Migrations, when the schema is new or up to date.
    "alembic",
    # FastAPI loads it when it analyzes the first route that has parameters.
    "pydantic.v1",
    # Features that are not configured.
    "psycopg", "redis", "grpc", "authlib", "botocore", "aiormq", "apprise", "hvac",
    "opentelemetry.sdk", "holidays", "icalendar", "markdown_it",
}  # fmt: skip


def test_an_idle_node_imports_nothing_that_it_does_not_use(tmp_path: Path) -> None:
    node = Tocsin(tmp_path)
    try:
        node.env["PYTHONVERBOSE"] = "1"
        node.start().terminate()
        node.start()
        imported = set(re.findall(r"^import '([\w.]+)'", node.log_path.read_text(), re.MULTILINE))
    finally:
        node.close()
    assert "tocsin.engine.engine" in imported
    assert imported & UNUSED == set()
