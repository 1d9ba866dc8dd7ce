"""Files of copies that are cheap to make, and their rows as plain SQL reads them."""

import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from tests.support.store.consensus import MemoryConsensus
from tocsin.store.replicated.log import HEADER, LOG, LogRecord
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.roster import CLUSTER, ClusterIdentity, encode_record
from tocsin.store.sqlite.statements import raw_connection

Rows = dict[str, frozenset[tuple[Any, ...]]]

IDENTITY = ClusterIdentity(id="cluster", token="token")

_IN_MEMORY = Path("/dev/shm")


@contextmanager
def quick_folder() -> Iterator[Path]:
    """A folder without a disk to wait for, for stores that run in the calling thread."""
    folder = Path(
        tempfile.mkdtemp(prefix="tocsin-", dir=_IN_MEMORY if _IN_MEMORY.is_dir() else None)
    )
    try:
        yield folder
    finally:
        shutil.rmtree(folder)


@cache
def first_copy() -> bytes:
    """The file with which a cluster was founded."""
    with quick_folder() as folder:
        with closing(ReplicaFile(folder / "first.db")) as copy:
            copy.bootstrap(IDENTITY.id)
        return copy.path.read_bytes()


async def found(consensus: MemoryConsensus) -> None:
    """Make it that of the cluster of ``first_copy``."""
    await consensus.compare_and_set({CLUSTER: encode_record(IDENTITY)}, when={})


def rows_in(driver: sqlite3.Connection) -> Rows:
    """All rows by table, and the definitions of tables and indexes."""
    schema = driver.execute("SELECT type, name, sql FROM sqlite_master").fetchall()
    tables = [name for kind, name, _ in schema if kind == "table"]
    rows = {name: frozenset(driver.execute(f"SELECT * FROM {name}")) for name in tables}
    return {**rows, "": frozenset(schema)}


def rows_of(path: Path) -> Rows:
    with closing(sqlite3.connect(path)) as driver:
        return rows_in(driver)


def entries(consensus: MemoryConsensus) -> list[LogRecord]:
    """The whole entries of the log, also the trimmed ones."""
    whole, data = [], b""
    for value in consensus.values(LOG):
        _, _, number, count = HEADER.unpack_from(value.data)
        data = (data if number else b"") + value.data[HEADER.size :]
        if number == count - 1:
            whole.append(LogRecord(revision=value.revision, data=data))
    return whole


def rebuilt(consensus: MemoryConsensus, folder: Path) -> Rows:
    """The rows of the first copy after the whole log."""
    with closing(ReplicaFile(folder / "rebuilt.db")) as copy:
        copy.path.write_bytes(first_copy())
        reads = entries(consensus)
        while copy.apply(reads):
            pass
        with copy._connection() as conn:
            return rows_in(raw_connection(conn))
