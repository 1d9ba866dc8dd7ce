"""Migrate a SQLite file to a given revision."""

from importlib import import_module
from pathlib import Path

from alembic import command
from alembic.config import Config
from alembic.operations import Operations
from alembic.runtime.migration import MigrationContext

from tocsin.store import migrations
from tocsin.store.sqlite.engine import connect, transaction


def upgrade_to(revision: str, path: Path) -> None:
    config = Config()
    config.set_main_option("script_location", str(Path(migrations.__file__).parent))
    conn = connect(str(path), "rwc")
    with transaction(conn, "BEGIN IMMEDIATE"):
        # It also begins SQLAlchemy's own transaction; or Alembic would, and end ours with it.
        assert migrations.current_revision(conn) is None
        config.attributes["connection"] = conn
        command.upgrade(config, revision)
    conn.close()


def convert_alert_rows(conn):
    """Run the migration of old alert rows on those that a test has written."""
    with Operations.context(MigrationContext.configure(conn)):
        import_module("tocsin.store.migrations.versions.0050_old_alert_rows").upgrade()
