"""``tocsin database copy``; tests/integration/released compares what the API answers afterwards."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy import Column

from tests.support.postgres.postgres import new_database, shared_server
from tocsin.cli.main import run
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import DAY
from tocsin.node.replication.directory import NodeDirectory
from tocsin.store import sqlite
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.sql.all_tables import metadata
from tocsin.store.sql.common.columns import Id
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.transfer import endpoints
from tocsin.store.transfer.rows import copy_all_tables

pytestmark = pytest.mark.needs("postgres")

SOURCE, TARGET = "sqlite:///old.db", "sqlite:///new.db"
TEXTS = ("", "\\N", "a\tb\r\n\\.\n'\"%s", "Grüße 🔔", "007")
RUNS = f"UPDATE nodes SET lease_until = {1 << 46} WHERE name = '007'"


def query(file: str, statement: str) -> list[Any]:
    with closing(sqlite3.connect(file)) as conn, conn:
        return conn.execute(statement).fetchall()


def on_server(url: str, statement: str) -> list[Any]:
    return shared_server().execute(statement, url.rpartition("/")[2])


def contents(file: str) -> dict[str, set[Any]]:
    return {name: set(query(file, f"SELECT * FROM {name}")) for name in metadata.tables}


def value(column: Column[Any], number: int) -> object:
    if column.nullable and number == 4:
        return None
    if column.type is Id:
        return min_id_at_time(number * DAY // 2)
    if str(column) == "nodes.load":  # A trigger reads it.
        return json.dumps({"text": TEXTS[number]})
    kinds = {str: TEXTS[number], int: number - 1, bool: number % 2, bytes: b"\0\xff\\" * number}
    return kinds[column.type.python_type]


@pytest.fixture(autouse=True)
def _source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Awkward rows in every table, more than one batch of them."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(endpoints, "BATCH", 2)
    sqlite.migrate("old.db")
    with endpoints.SqliteEndpoint("old.db").write_transaction() as conn:
        for table in metadata.sorted_tables:
            rows = [{one.name: value(one, number) for one in table.c} for number in range(5)]
            conn.execute(table.insert(), rows)


def copy(capsys: pytest.CaptureFixture[str], source: str, target: str, code: int = 0) -> str:
    ended = run(["database", "copy", source, target])
    said = " ".join("".join(capsys.readouterr()).split())
    assert ended == code, said
    return said


@pytest.mark.slow
@pytest.mark.parametrize("has_tables", [False, True])
def test_every_row_goes_there_and_back(
    capsys: pytest.CaptureFixture[str], has_tables: bool
) -> None:
    server = new_database() if has_tables else shared_server().create()
    before = Path("old.db").read_bytes()
    Path("old.db.key").touch()
    assert f"TOCSIN_SECRET_KEY_FILE={Path.cwd()}/old.db.key" in copy(capsys, SOURCE, server)
    assert Path("old.db").read_bytes() == before
    said = copy(capsys, server, TARGET)
    assert f"copied {5 * len(metadata.tables)} rows" in said
    assert "TOCSIN_SECRET_KEY as before" in said
    assert contents("new.db") == contents("old.db")
    assert Path("new.db").stat().st_mode & 0o777 == 0o600

    assert "is not empty" in copy(capsys, SOURCE, server, 5)
    assert "is not empty" in copy(capsys, server, TARGET, 5)
    assert "is not empty" in copy(capsys, TARGET, TARGET, 5)
    assert contents("new.db") == contents("old.db")
    on_server(server, RUNS)
    assert "nodes still run" in copy(capsys, server, "sqlite:///third.db", 5)


def test_a_nodes_copy_is_a_source_and_no_target(capsys: pytest.CaptureFixture[str]) -> None:
    with closing(ReplicaFile(Path("old.db"))) as file:
        file.bootstrap("some")
    Path("old.db.cluster").mkdir()
    Path("old.db.cluster/node.json").write_text("{}")
    with NodeDirectory(SOURCE).locked():
        assert "stop all nodes" in copy(capsys, SOURCE, TARGET, 1)
    assert "one node's copy" in copy(capsys, SOURCE, TARGET)
    assert query("new.db", "SELECT 1 FROM sqlite_master WHERE name = 'replica'") == []
    assert "belongs to a node" in copy(capsys, TARGET, SOURCE, 5)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "words"),
    [
        ("UPDATE tallies SET data = char(0)", "table tallies holds what PostgreSQL cannot store"),
        ("UPDATE timers SET job_id = upper(job_id)", "differ from the 5 that were sent"),
        ("UPDATE tocsin_version SET version_num = '0005'", "tocsin migrate"),
        ("DROP TABLE tocsin_version", "name the source first"),
    ],
)
def test_a_failure_leaves_nothing(
    capsys: pytest.CaptureFixture[str], change: str, words: str
) -> None:
    server = shared_server().create()
    query("old.db", change)
    assert words in copy(capsys, SOURCE, server, 1)
    assert on_server(server, "SELECT 1 FROM pg_tables WHERE schemaname = 'public'") == []


def test_a_node_that_starts_meanwhile_undoes_the_copy() -> None:
    def start_node(_table: str, _count: int) -> None:
        query("old.db", RUNS)

    with pytest.raises(Conflict, match=r"nodes still run on old.db \(007\)"):
        copy_all_tables(
            endpoints.SqliteEndpoint("old.db"),
            endpoints.SqliteEndpoint("new.db"),
            copied=start_node,
        )
    assert not list(Path().glob("new*"))


def test_mistakes_are_named(capsys: pytest.CaptureFixture[str]) -> None:
    Path("notes.txt").write_text("not a database")
    assert "TARGET: 'new.db' is not a database; write sqlite:" in copy(capsys, SOURCE, "new.db", 2)
    assert "there is no file" in copy(capsys, TARGET, SOURCE, 1)
    assert "there is no directory" in copy(capsys, SOURCE, "sqlite:///no/new.db", 1)
    assert "no SQLite database" in copy(capsys, SOURCE, "sqlite:///notes.txt", 1)
    assert Path("notes.txt").read_text() == "not a database"
    said = copy(capsys, SOURCE, shared_server().url("absent").replace("@", ":hunter2@"), 1)
    assert "does not exist" in said
    assert "hunter2" not in said
