"""Restore the database that a release recorded."""

import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

from tests.integration.released.releases import read
from tests.store.postgres.roles import sql
from tests.support.postgres.postgres import shared_server
from tocsin.node import databases


def restored(kind: str, release: str, home: Path) -> str:
    """The URL of a database with what was stored."""
    if kind == "sqlite":
        (home / "tocsin.db").write_bytes(read(release, "sqlite.db"))
        return f"sqlite:///{home}/tocsin.db"
    server = shared_server()
    url = server.create()
    dump = read(release, "postgres.sql")
    subprocess.run(
        [server.binaries / "psql", "--quiet", "--set=ON_ERROR_STOP=1", url],
        input=dump.replace(b"SET transaction_timeout = 0;", b""),  # unknown before PostgreSQL 17
        stdout=subprocess.DEVNULL,
        check=True,
    )
    return url


def execute(url, statement):
    if not url.startswith("sqlite"):
        return sql(url, statement)
    with closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as conn, conn:
        return conn.execute(statement).fetchall()


def rerun_conversions(url):
    """Convert the rows of old shapes that a test has added to a current database."""
    execute(url, "UPDATE tocsin_version SET version_num = '0047'")
    execute(url, "ALTER TABLE period_marks DROP COLUMN outputs")  # Later migrations add them.
    execute(url, "ALTER TABLE access_people DROP COLUMN limited_roles")
    execute(url, "DROP INDEX undone_periods_latest")
    execute(url, "ALTER TABLE undone_periods DROP COLUMN is_latest")
    execute(url, "ALTER TABLE past_pauses DROP COLUMN is_bulk")
    execute(url, "DROP INDEX past_pauses_held")
    execute(url, "ALTER TABLE past_pauses DROP COLUMN is_held")
    assert databases.migrate(url)
