"""SQLite files that Tocsin shares with another application, or with an older release."""

import os
import sqlite3
import sys
from contextlib import closing

import pytest

from tests.integration.released.releases import LAST_WITH_ALEMBIC_TABLE, read
from tocsin.domain.errors import SchemaMismatch
from tocsin.store import migrations
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.sqlite import check_database, checks, list_blockers, migrate

OTHER_APPLICATION = """
    DROP TABLE IF EXISTS alembic_version;
    CREATE TABLE alembic_version (version_num TEXT PRIMARY KEY);
    INSERT INTO alembic_version VALUES ('0012')"""
REVISION = "SELECT version_num FROM alembic_version"


@pytest.fixture
def path(tmp_path):
    return tmp_path / "tocsin.db"


def sql(path, script="", query="SELECT name FROM sqlite_master"):
    with closing(sqlite3.connect(path)) as conn:
        return conn.executescript(script).execute(query).fetchall()


@pytest.mark.parametrize(
    ("script", "words"),
    [
        ("CREATE TABLE Jobs (x)", "needs: jobs; give Tocsin a file of its own"),
        ("CREATE TABLE replica (x)", "needs: replica"),
        ("PRAGMA encoding = 'UTF-16le'; CREATE TABLE x (x)", "encoding UTF-16le"),
    ],
)
def test_an_unsuitable_new_file_is_refused(path, script, words):
    before = sql(path, script)
    with pytest.raises(SchemaMismatch, match=words):
        migrate(str(path))
    assert len(check_database(str(path))) == 1
    assert sql(path) == before


def test_another_applications_revision_is_neither_read_nor_changed(path):
    sql(path, OTHER_APPLICATION)
    assert migrate(str(path))
    assert check_database(str(path)) == []
    with closing(ReplicaFile(path)) as replica:
        replica.bootstrap("cluster")
        assert replica.schema == migrations.HEAD
    assert sql(path, query="SELECT * FROM alembic_version") == [("0012",)]


def test_the_first_releases_see_a_revision_that_they_refuse(path):
    path.write_bytes(read(LAST_WITH_ALEMBIC_TABLE, "sqlite.db"))
    sql(path, "DELETE FROM nodes; INSERT INTO nodes VALUES ('i', 'old', '', '', 0, 0, 0, NULL)")
    assert migrate(str(path))
    assert sql(path, query=REVISION) == [("0048",)]

    sql(path, OTHER_APPLICATION)  # It takes the name over.
    assert not migrate(str(path))
    assert sql(path, query=REVISION) == [("0012",)]


def test_an_installation_with_a_replaced_table_starts_with_a_warning(path):
    migrate(str(path))
    sql(path, "DROP TABLE sessions; CREATE TABLE sessions (x)")
    found = []
    migrate(str(path), found.append)
    assert [finding.problem.rpartition(": ")[2] for finding in found] == ["sessions"]


def test_the_holder_of_the_write_lock_is_named(path, monkeypatch):
    monkeypatch.setattr(checks, "LONG_TRANSACTION", 1)
    sql(path, "CREATE TABLE x (x)")
    assert list_blockers(str(path)) == []
    with closing(sqlite3.connect(path)) as other:
        other.execute("BEGIN IMMEDIATE")
        (blocker,) = list_blockers(str(path))
    assert sys.platform != "linux" or f"process {os.getpid()} (" in blocker.problem
