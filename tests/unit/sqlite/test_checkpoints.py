"""Checkpoints take turns, because concurrent ones can corrupt a file in some SQLite versions."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import Connection

from tocsin.store.sqlite import checkpoints
from tocsin.store.sqlite.engine import ConnectionPool

PAGE = 4_096


@pytest.fixture
def two(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[ConnectionPool, ...]]:
    """What two processes have on one file, with a library that has the fault."""
    monkeypatch.setattr(checkpoints, "SERIALIZE_CHECKPOINTS", True)
    monkeypatch.setattr(checkpoints, "CHECKPOINT_PAGES", 10)
    monkeypatch.setattr(checkpoints, "CHECKPOINT_INTERVAL", 0.0)
    path = tmp_path / "tocsin.db"
    with closing(sqlite3.connect(path)) as made:
        made.execute("CREATE TABLE pages (content)")
    both = ConnectionPool(str(path)), ConnectionPool(str(path))
    for one in both:
        one.open()
        one.write(lambda conn: None)
    yield both
    for one in both:
        one.close()


def fill(conn: Connection) -> None:
    """Write more pages than the log may hold."""
    conn.exec_driver_sql("INSERT INTO pages VALUES (zeroblob(20 * 4096))")


def copied(one: ConnectionPool) -> int:
    """How many pages the file itself has."""
    return Path(one.path).stat().st_size // PAGE


def test_the_writer_that_fills_the_log_checkpoints_it(two: tuple[ConnectionPool, ...]) -> None:
    for number in range(1, 5):
        two[number % 2].write(fill)
        assert copied(two[0]) > 20 * number


@pytest.mark.parametrize("has_bug", [True, False])
def test_checkpoints_keep_their_distance(two, monkeypatch, has_bug) -> None:
    monkeypatch.setattr(checkpoints, "SERIALIZE_CHECKPOINTS", has_bug)
    monkeypatch.setattr(checkpoints, "CHECKPOINT_INTERVAL", 3_600)
    two[0].write(fill)
    assert (before := copied(two[0])) > 20
    two[0].write(fill)
    assert copied(two[0]) == before


def test_only_one_process_checkpoints_at_a_time(two: tuple[ConnectionPool, ...]) -> None:
    one, other = two
    assert one._checkpoint_lock is not None
    with closing(sqlite3.connect(one.path, isolation_level=None)) as driver:
        with one._checkpoint_lock.allow_checkpoint(driver):
            before = copied(one)
            other.write(fill)
            assert copied(one) == before
        other.write(fill)
        assert copied(one) > before


@pytest.mark.parametrize(
    ("version", "mended"),
    [
        ((3, 40, 1), False),
        ((3, 44, 5), False),
        ((3, 44, 6), True),
        ((3, 45, 0), False),
        ((3, 50, 6), False),
        ((3, 50, 7), True),
        ((3, 51, 2), False),
        ((3, 51, 3), True),
        ((3, 53, 0), True),
    ],
)
def test_sqlite_versions_with_the_checkpoint_bug_are_recognized(
    version: tuple[int, ...], mended: bool
) -> None:
    assert checkpoints.has_wal_reset_fix(version) is mended


def test_commits_and_checkpoints_flush_the_drives_cache_on_macos(two) -> None:
    def read(conn: Connection) -> list[int]:
        names = ("fullfsync", "checkpoint_fullfsync", "synchronous")
        return [conn.exec_driver_sql(f"PRAGMA {name}").scalar_one() for name in names]

    assert two[0].write(read) == [1, 1, 2]
