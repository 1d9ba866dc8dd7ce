"""Migrate a SQLite file to a given revision."""

from pathlib import Path

from alembic import command
from alembic.config import Config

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
