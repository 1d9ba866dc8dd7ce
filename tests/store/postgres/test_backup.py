"""The backup of docs/operations/database.md and its restore, by the commands that stand there."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.support.postgres.postgres import shared_server
from tocsin.store.postgres import check_schema, migrate

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]

DOCS = (Path(__file__).parents[3] / "docs/operations/database.md").read_text()
PART = DOCS.split("\n### PostgreSQL\n")[1].split("\n#")[0]
COMMANDS = re.findall(r"^\$ (.*)$", PART, flags=re.MULTILINE)
TABLES = "SELECT relname FROM pg_class WHERE relkind IN ('r', 'p') ORDER BY relname"


@pytest.fixture
def server():
    server = shared_server()
    begin = DOCS.split("## Create a PostgreSQL database")[1]
    for statement in re.findall(r"^CREATE .*;$", begin, flags=re.MULTILINE):
        server.execute(statement)
    yield server
    for name in ("tocsin", "shared"):
        server.execute(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")
    server.execute("DROP ROLE tocsin")


def back_up_change_and_restore(server, url, database, schema, commands, folder):
    environment = os.environ | {
        "PATH": f"{server.binaries}{os.pathsep}{os.environ['PATH']}",
        "PGHOST": "127.0.0.1",
        "PGPORT": str(server.port),
        "TOCSIN_DATABASE": url,
    }

    def run(command):
        ended = subprocess.run(
            ["sh", "-c", command],
            cwd=folder,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
        )
        assert ended.returncode == 0, ended.stderr
        assert "error" not in ended.stderr.lower()

    migrate(url)
    server.execute(f"INSERT INTO {schema}.facts (name, value) VALUES ('kept', '1')", database)
    before = server.execute(TABLES, database)
    dump, *restore = commands
    run(dump)
    # What a newer version has made since then is in its way when that migrates again.
    server.execute(f"CREATE TABLE {schema}.newer (id integer)", database)
    server.execute(f"DELETE FROM {schema}.facts", database)
    for command in restore:
        run(command)
    assert server.execute(TABLES, database) == before
    kept = server.execute(f"SELECT value FROM {schema}.facts WHERE name = 'kept'", database)
    assert kept == [("1",)]
    check_schema(url)


def test_the_documented_restore_brings_back_the_database_as_it_was(server, tmp_path):
    url = f"postgresql://tocsin:change-me@127.0.0.1:{server.port}/tocsin"
    back_up_change_and_restore(server, url, "tocsin", "public", COMMANDS[:3], tmp_path)


def test_the_restore_of_a_schema_leaves_another_application_alone(server, tmp_path):
    server.execute("CREATE DATABASE shared ENCODING 'UTF8' TEMPLATE template0")
    server.execute("CREATE TABLE jobs AS SELECT 7 AS id", "shared")
    server.execute("CREATE SCHEMA tocsin AUTHORIZATION tocsin", "shared")
    url = f"postgresql://tocsin:change-me@127.0.0.1:{server.port}/shared"
    url += "?options=-csearch_path%3Dtocsin"
    back_up_change_and_restore(server, url, "shared", "tocsin", COMMANDS[3:], tmp_path)
    assert server.execute("SELECT id FROM public.jobs", "shared") == [(7,)]
