"""A SQLite file of an earlier release is backed up before it is upgraded."""

import sqlite3
from contextlib import closing
from importlib.metadata import version
from types import SimpleNamespace

import pytest

from tests.integration.released.databases import restored
from tests.integration.released.releases import FORMATS, LATEST, MASTER_KEY
from tests.support.processes.process import Tocsin, wait_until
from tocsin.node import databases
from tocsin.store.migrations import HEAD
from tocsin.store.sqlite import automatic_backups


def schema(path):
    with closing(sqlite3.connect(path)) as conn:
        return conn.execute("SELECT * FROM tocsin_version").fetchall()


def migrate(url):
    findings = []
    databases.migrate(url, findings.append)
    databases.check_schema(url)
    return [finding.code for finding in findings]


@pytest.fixture
def backup(tmp_path):
    return tmp_path / f"tocsin.db.before-{version('tocsin')}"


def test_one_backup_has_the_old_schema_and_replaces_that_of_an_earlier_attempt(tmp_path, backup):
    url = restored("sqlite", "0037", tmp_path)
    before = schema(tmp_path / "tocsin.db")
    backup.write_text("from before a rollback")
    assert migrate(url) == ["backup"]
    assert migrate(url) == []
    assert schema(backup) == before != schema(tmp_path / "tocsin.db")
    assert list(tmp_path.glob("*before*")) == [backup]


def test_a_file_that_needs_only_a_new_format_is_backed_up_too(tmp_path, backup):
    url = restored("sqlite", LATEST, tmp_path)
    migrate(url)
    backup.unlink()
    assert migrate(url) == ["backup"]
    assert [row[:2] for row in schema(backup)] == [(HEAD, FORMATS[LATEST])]
    assert list(tmp_path.glob("*before*")) == [backup]


def test_without_room_the_migration_goes_on_and_says_so(tmp_path, backup, monkeypatch):
    url = restored("sqlite", "0037", tmp_path)
    monkeypatch.setattr(automatic_backups.shutil, "disk_usage", lambda _: SimpleNamespace(free=1))
    assert (migrate(url), backup.exists()) == (["no_backup"], False)


@pytest.mark.slow
def test_a_node_opens_a_warning_about_the_missing_backup(tmp_path, backup):
    restored("sqlite", "0045", tmp_path)
    backup.mkdir()  # The backup cannot take this name.
    with closing(
        Tocsin(tmp_path, env={"TOCSIN_SECRET_KEY": MASTER_KEY, "TOCSIN_AUTH": "off"})
    ) as node:
        node.start()

        def find_warning():
            problems = node.get("/alerting")["problems"]
            return [problem for problem in problems if problem["kind"] == "backup_skipped"]

        (warning,) = wait_until(find_warning, "the warning opens")
    assert warning["cause"].startswith("No backup was made before the migration")


def test_a_new_database_gets_none(tmp_path, backup):
    assert (migrate(f"sqlite:///{tmp_path}/tocsin.db"), backup.exists()) == ([], False)
