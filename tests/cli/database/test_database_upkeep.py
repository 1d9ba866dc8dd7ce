"""``tocsin database backup`` and ``compact``."""

import itertools
import os
import re
import shutil
import signal
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.cli.database.free_pages import WASTE
from tests.integration.released.releases import LATEST, read
from tests.support.processes.process import run_tocsin
from tests.support.scale import sampled
from tocsin.cli.host import upkeep as commands
from tocsin.cli.main import run
from tocsin.node.replication.directory import NodeDirectory
from tocsin.store.sqlite import backup_and_compaction

RUNNING = f"INSERT INTO nodes VALUES ('i', 'alpha', '', '', 0, 0, {1 << 46}, NULL)"


@pytest.fixture(autouse=True)
def database(tmp_path, monkeypatch):
    """An open connection to a file of the last release, whose log holds part of the data."""
    monkeypatch.chdir(tmp_path)
    Path("tocsin.db").write_bytes(read(LATEST, "sqlite.db"))
    with closing(sqlite3.connect("tocsin.db", isolation_level=None)) as conn:
        conn.executescript(f"PRAGMA journal_mode = WAL; DELETE FROM nodes; {WASTE}")
        conn.executescript("PRAGMA wal_checkpoint; INSERT INTO facts VALUES ('recent', '')")
        yield conn


@pytest.fixture
def tocsin(capsys):
    def command(*words, code=0):
        ended = run(["database", *words])
        output = " ".join("".join(capsys.readouterr()).split())
        assert ended == code, output
        return output

    return command


def dump(file):
    with closing(sqlite3.connect(file)) as conn:
        mark = """INSERT INTO "facts" VALUES('backup',"""
        return sorted(line for line in conn.iterdump() if not line.startswith(mark))


def backups():
    return list(Path().glob("backup*"))


def test_a_backup_is_complete_private_and_needs_no_lock(tocsin, database, monkeypatch):
    monkeypatch.setattr(commands, "PROGRESS_INTERVAL", 0)
    monkeypatch.setattr(backup_and_compaction, "_STEPS_PER_REPORT", 500)
    Path("tocsin.db.key").touch()
    database.execute("BEGIN IMMEDIATE")
    database.execute("DELETE FROM jobs")
    output = tocsin("backup", "backup.db")
    database.execute("ROLLBACK")
    assert re.search(r"copying: \d+% after .* verifying", output)
    assert f"master key, which is in {Path.cwd()}/tocsin.db.key" in output
    assert backups() == [Path("backup.db")]
    assert dump("backup.db") == dump("tocsin.db")
    assert Path("backup.db").stat().st_mode & 0o777 == 0o600
    for existing in ("backup.db", "tocsin.db"):
        assert "already exists" in tocsin("backup", existing, code=5)


def test_a_damaged_database_gives_no_backup(tocsin, database):
    database.executescript(
        """PRAGMA writable_schema = ON;
        UPDATE sqlite_master SET sql = replace(sql, 'created_at', 'name')
        WHERE name = 'jobs_created'"""
    )
    assert "fails its check" in tocsin("backup", "backup.db", code=1)
    assert backups() == []


def test_an_interrupted_backup_leaves_nothing(monkeypatch):
    monkeypatch.setattr(backup_and_compaction, "_STEPS_PER_REPORT", 100)

    calls = itertools.count()

    def interrupt(_phase, _done):
        if next(calls):  # During the statement.
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        backup_and_compaction.back_up("tocsin.db", Path("backup.db"), interrupt)
    assert backups() == []


STOPPED_BACKUP = """
import signal, sys
from tocsin.cli.host import upkeep
from tocsin.cli.main import run

def stop(self, phase, done):
    if phase == "verifying":
        signal.raise_signal(int(sys.argv[1]))

upkeep.ProgressPrinter.__call__ = stop
sys.exit(run(["database", "backup", "backup.db"]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("name", sampled(["SIGTERM", "SIGHUP"], "SIGTERM"))
def test_a_terminated_backup_leaves_nothing(name, tmp_path):
    (script := tmp_path / "stopped.py").write_text(STOPPED_BACKUP)
    code = run_tocsin(str(getattr(signal, name).value), script=script, env=os.environ).returncode
    assert (backups(), code) == ([], 130)


@pytest.mark.parametrize("words", [("backup", "backup.db"), ("compact",)])
def test_refusals_name_the_remedy(tocsin, words, monkeypatch):
    advice = tocsin(*words, "--database", "postgresql:///tocsin", code=2)
    assert ("pg_dump" if len(words) == 2 else "autovacuum") in advice
    assert "there is no database" in tocsin(*words, "--database", "sqlite:///none.db", code=4)
    usage = shutil.disk_usage(".")._replace(free=backup_and_compaction.SPARE_BYTES)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    assert "64.0 MiB for running nodes" in tocsin(*words, code=1)
    assert backups() == []


@pytest.mark.parametrize("words", [("backup", "backup.db"), ("compact",)])
def test_a_disk_that_fills_up_meanwhile_changes_nothing(database, words, capsys):
    import resource

    database.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    before, limits = dump("tocsin.db"), resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (65_536, limits[1]))
    try:
        assert run(["database", *words]) == 1
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert "no space is left" in " ".join(capsys.readouterr().err.split())
    assert (backups(), dump("tocsin.db")) == ([], before)


def test_a_small_database_shrinks_under_a_running_node(tocsin, database):
    database.execute(RUNNING)
    before, size = dump("tocsin.db"), Path("tocsin.db").stat().st_size
    assert "compacted tocsin.db from" in tocsin("compact")
    assert sum(file.stat().st_size for file in Path().glob("tocsin.db*")) < size / 4
    assert dump("tocsin.db") == before


def test_a_large_database_needs_its_nodes_stopped(tocsin, database, monkeypatch):
    monkeypatch.setattr(backup_and_compaction, "MAX_ONLINE_BYTES", 0)
    database.execute(RUNNING)
    assert "stop alpha first" in tocsin("compact", code=5)
    database.execute("DELETE FROM nodes")
    tocsin("compact")
    assert database.execute("PRAGMA freelist_count").fetchall() == [(0,)]


def test_a_replica_is_backed_up_online_and_compacted_while_it_is_stopped(
    tocsin, database, monkeypatch
):
    monkeypatch.setattr(backup_and_compaction, "MAX_ONLINE_BYTES", 0)
    database.executescript(f"{RUNNING}; CREATE TABLE replica (cluster, position)")
    directory = NodeDirectory("sqlite:///tocsin.db")
    with directory.locked():
        directory.update_metadata(name="beta")
        tocsin("backup", "backup.db")
        assert "while the others run" in tocsin("compact", code=1)
    tocsin("compact")
    assert dump("tocsin.db") == dump("backup.db")
