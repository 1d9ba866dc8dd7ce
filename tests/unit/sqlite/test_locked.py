"""Waits and errors when another program has locked the file."""

import asyncio
import contextlib
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import pytest

from tocsin.domain.errors import StoreLocked
from tocsin.store.sqlite import SqliteStore, engine, migrate


@contextlib.contextmanager
def locked(path: Path) -> Iterator[None]:
    """Another program holds the lock to write."""
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        yield


async def test_all_waiting_writers_fail_together_and_later_ones_succeed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "tocsin.db"
    migrate(str(path))
    monkeypatch.setattr(engine, "LOCK_POLL_INTERVAL", 20)
    waits = 0
    begin = engine._begin_write_transaction

    def counted(driver: sqlite3.Connection) -> None:
        nonlocal waits
        waits += 1
        begin(driver)

    monkeypatch.setattr(engine, "_begin_write_transaction", counted)
    store = SqliteStore(path)
    await store.open()
    await store.ping()
    waits = 0
    with locked(path):
        answers = await asyncio.gather(*(store.ping() for _ in range(20)), return_exceptions=True)
        assert waits == 1, "each waits for the lock after the others"
        assert {type(answer) for answer in answers} == {StoreLocked}
        assert str(path) in str(answers[-1])
        assert "locked by another program" in str(answers[-1])
        assert (await store.storage_usage()).jobs == 0, "reads go on"
    await store.ping()
    await store.close()


class Contended:
    """A connection to a file that others lock; each look finds a version of its data."""

    def __init__(self, *versions: int) -> None:
        self._versions = list(versions)
        self.begun = False

    def execute(self, statement: str) -> Any:
        if statement.startswith("PRAGMA data_version"):
            return self
        if self._versions:
            error = sqlite3.OperationalError("database is locked")
            error.sqlite_errorcode = sqlite3.SQLITE_BUSY
            raise error
        self.begun = True
        return self

    def fetchone(self) -> tuple[int]:
        return (self._versions.pop(0),)


def test_a_writer_waits_longer_while_others_make_progress() -> None:
    busy = Contended(1, 2, 3, 4)
    engine._begin_write_transaction(cast("sqlite3.Connection", busy))
    assert busy.begun
    held = Contended(1, 2, 2, 3)
    with pytest.raises(sqlite3.OperationalError, match="locked"):
        engine._begin_write_transaction(cast("sqlite3.Connection", held))
