"""Where SQLite's sessions would miss or refuse a change, and the hash that would show it."""

import asyncio
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import Cluster, scenario
from tests.support.build import job
from tests.support.store import drive
from tests.support.store.copies import entries, first_copy, rows_of
from tocsin.domain.errors import (
    StoreError,
)
from tocsin.store.replicated import session
from tocsin.store.replicated.checksum import ROWS, hash_all_rows
from tocsin.store.replicated.log import LogRecord
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.session import ReplicaUnusable
from tocsin.store.sqlite.statements import raw_connection


@pytest.fixture
def copy(tmp_path: Path) -> Iterator[ReplicaFile]:
    with closing(ReplicaFile(tmp_path / "copy.db")) as made:
        made.path.write_bytes(first_copy())
        yield made


@pytest.fixture
def driver(copy: ReplicaFile) -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(copy.path)) as made:
        yield made


def test_every_table_can_be_recorded(driver: sqlite3.Connection) -> None:
    def ask(query: str, *values: str) -> set[Any]:
        return {one for (one,) in driver.execute(query, values)}

    # A trigger also fires on the followers, so it may refuse a row, but must not write any.
    for other in ask("SELECT sql FROM sqlite_master WHERE type NOT IN ('table', 'index')"):
        assert re.fullmatch(r" SELECT RAISE\(ABORT, '[^']*'\); END", other.partition("BEGIN")[2])
    for table in ask("SELECT tbl_name FROM sqlite_master"):
        assert ask('SELECT "notnull" FROM pragma_table_info(?) WHERE pk', table) == {1}, table
        assert not ask("SELECT id FROM pragma_foreign_key_list(?)", table), table
        assert not ask("SELECT name FROM pragma_table_xinfo(?) WHERE hidden", table), table
        # Unlike a unique index, a constraint cannot be dropped while two rows swap their names.
        assert "u" not in ask("SELECT origin FROM pragma_index_list(?)", table), table


@scenario
async def test_two_jobs_swap_their_names_within_one_group(cluster: Cluster) -> None:
    leader, follower = await cluster.gather(2)
    a, b = job("a"), job("b")
    await drive.add(leader.store, a, b)
    rename = "UPDATE jobs SET name = '{1}' WHERE name = '{0}'"
    await asyncio.gather(*(write(leader, rename.format(*names)) for names in ("ax", "ba", "xb")))
    await cluster.agreed()
    assert len(entries(cluster.etcd)) == 2
    assert (await drive.view(follower.store, a)).job.name == "b"
    assert not cluster.taken_out


@scenario
async def test_a_delete_without_where_is_recorded_whenever_it_was_prepared(
    cluster: Cluster,
) -> None:
    leader, _ = await cluster.gather(2)
    with leader.copy._connection() as conn:
        raw_connection(conn).execute("DELETE FROM facts")
    await write(leader, fact("a"))
    await write(leader, "DELETE FROM facts")
    assert facts(await cluster.agreed()) == set()


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("DROP TABLE facts", "no table facts"),
        ("UPDATE tocsin_version SET version_num = '0001'", "schema 0001"),
    ],
)
def test_an_entry_for_other_tables_is_refused(
    copy: ReplicaFile, driver: sqlite3.Connection, change: str, reason: str
) -> None:
    entry = copy.begin(lambda conn: raw_connection(conn).execute(fact("a")).close())
    copy.close()
    driver.executescript(change)
    before = rows_of(copy.path)
    with pytest.raises(ReplicaUnusable, match=reason):
        copy.apply([LogRecord(revision=5, data=entry)])
    assert rows_of(copy.path) == before


def test_the_hash_counts_each_row_and_not_their_order_in_the_file() -> None:
    def hash_of(rows: list[Any]) -> str:
        with closing(sqlite3.connect(":memory:")) as driver:
            driver.execute("CREATE TABLE t (value, a, b, PRIMARY KEY (a, b))")
            driver.executemany("INSERT INTO t VALUES (?, ?, ?)", rows)
            return hash_all_rows(driver, wanted=lambda: True)

    rows = [(1, *divmod(n, 7)) for n in range(2 * ROWS + 1)]
    assert hash_of(rows) == hash_of(rows[::-1])
    changed = [
        hash_of([*rows[:n], (value, *divmod(n, 7)), *rows[n + 1 :]])
        for n in (0, ROWS - 1, ROWS, 2 * ROWS)
        for value in ("1", None, b"1")
    ]
    assert len({hash_of(rows), *changed}) == len(changed) + 1


def test_a_python_without_sessions_is_refused_with_the_cure(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(session._FUNCTIONS, "sqlite3session_not_built_in", (None, []))
    with pytest.raises(StoreError, match=r"session extension.*use the Python of Debian"):
        session.load_library.__wrapped__()


def test_a_python_with_an_unknown_connection_layout_is_refused(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(session, "NEWEST_PYTHON", (3, 10))
    with pytest.raises(StoreError, match=r"replication needs CPython .* is cpython 3\."):
        session.load_library.__wrapped__()


def test_the_native_handle_is_that_of_the_connection(driver: sqlite3.Connection) -> None:
    limit = sqlite3.SQLITE_LIMIT_LENGTH
    driver.setlimit(limit, 54_321)
    assert session.load_library().sqlite3_limit(session._native_handle(driver), limit, -1) == 54_321
