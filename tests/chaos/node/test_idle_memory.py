"""What an idle node loads, which decides how much memory it takes."""

import re
from pathlib import Path

from tests.support.processes.process import Tocsin
from tests.support.store.migrations import upgrade_to

UNUSED = {
    # The other commands, and their output.
    "tocsin.cli.main", "httpx", "yaml", "tocsin.importers",
    # Migrations, when the schema is new or up to date.
    "alembic",
    # Features that are not configured.
    "psycopg", "redis", "grpc", "authlib", "botocore", "aiormq", "apprise", "hvac", "joserfc",
    "google.auth", "opentelemetry.sdk", "opentelemetry.exporter", "holidays", "icalendar",
    "markdown_it",
}  # fmt: skip


def imported_modules(node: Tocsin) -> set[str]:
    """The modules that all starts of a node with ``PYTHONVERBOSE`` have imported."""
    return set(re.findall(r"^import '([\w.]+)'", node.log_path.read_text(), re.MULTILINE))


def test_an_idle_node_imports_nothing_that_it_does_not_use(tmp_path: Path) -> None:
    node = Tocsin(tmp_path)
    try:
        node.env["PYTHONVERBOSE"] = "1"
        node.start().terminate()
        node.start().get("/jobs", limit=1)
        imported = imported_modules(node)
    finally:
        node.close()
    assert "tocsin.engine.engine" in imported
    assert imported & UNUSED == set()


def test_a_node_that_migrates_imports_only_alembic_in_addition(tmp_path: Path) -> None:
    node = Tocsin(tmp_path, env={"PYTHONVERBOSE": "1"})
    upgrade_to("0029", node.database)
    try:
        imported = imported_modules(node.start())
    finally:
        node.close()
    assert imported & UNUSED == {"alembic"}
