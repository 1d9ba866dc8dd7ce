"""Restore the database that a release recorded."""

import subprocess
from pathlib import Path

from tests.integration.released.releases import read
from tests.support.postgres.postgres import shared_server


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
