"""Backup and compaction of a SQLite file, also while nodes use it."""

import os
import shutil
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TypeAlias

from sqlalchemy import Connection

from tocsin.domain.errors import (
    Conflict,
    NotFound,
    SchemaMismatch,
    StoreCorrupt,
    StoreFull,
)
from tocsin.domain.instant import Millis
from tocsin.store import migrations
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.nodes.heartbeats import list_nodes
from tocsin.store.sql.restores.record import BACKUP_MARK, BackupMark
from tocsin.store.sqlite.checkpoints import CheckpointLock
from tocsin.store.sqlite.drafts import draft_of, publish
from tocsin.store.sqlite.engine import connect
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.idle_file import attach_idle_file
from tocsin.store.sqlite.statements import raw_connection

Progress: TypeAlias = Callable[[str, float | None], None]
"""Called often with the current phase, and the fraction of it that is done if that is known."""

MIB = 1024 * 1024

SPARE_BYTES = 64 * MIB
"""Space that stays free on the database's file system, for the writes of running nodes."""

MAX_ONLINE_BYTES = 32 * MIB
"""The most data that is compacted under running nodes, whose writes wait meanwhile."""

CHECKPOINT_TIMEOUT = 300
"""Milliseconds that the last step of a compaction waits for readers, while writers wait too."""

_STEPS_PER_REPORT = 20_000


def back_up(path: str, target: Path, progress: Progress) -> int:
    """Write a verified, compact snapshot to a new file, and return its size.

    The copy gets a mark, by which a node recognizes it as a backup. Takes no lock that a writer
    needs. On failure, raises ``TocsinError`` or ``OSError`` and
    leaves no file.
    """
    if os.path.lexists(target):
        raise Conflict(f"{target} already exists; name a new file")
    with _open(path, reader=True) as conn:
        driver, made_at = raw_connection(conn), time.time_ns() // 1_000_000
        driver.execute("PRAGMA query_only = OFF")  # It would also forbid writing the backup.
        with draft_of(target) as draft:
            copy_verified(driver, path, draft, progress)
            _add_mark(draft, made_at)
            publish(draft, target)
    return target.stat().st_size


def copy_verified(driver: sqlite3.Connection, source: str, draft: Path, progress: Progress) -> None:
    """Copy an open database into an empty file, and check the copy's integrity."""
    size = _used_bytes(driver)
    _require_space(draft.parent, size, source)
    with _reporting(driver, lambda: progress("copying", draft.stat().st_size / size)):
        _copy(driver, draft)
    _verify(draft, source, progress)


def compact(path: str, progress: Progress, *, is_unused: bool = False) -> tuple[int, int]:
    """Return the file's free pages to the file system; return its size before and after.

    Raises ``Conflict`` if running nodes would wait too long; with ``is_unused``, the caller has
    made sure that none uses the file. A failure changes nothing.
    """
    folder = Path(path).resolve().parent
    with _open(path, reader=False) as conn:
        driver = raw_connection(conn)
        before, size = _total_bytes(driver), _used_bytes(driver)
        if size > MAX_ONLINE_BYTES:
            if not is_unused:
                attach_idle_file(conn, path)
                _require_nodes_stopped(conn, size, before)
            # The default directory is often small, or in memory.
            quoted = str(folder).replace("'", "''")
            driver.execute("PRAGMA temp_store = FILE")
            driver.execute(f"PRAGMA temp_store_directory = '{quoted}'")
        # One copy is built, and then written to the write-ahead log.
        _require_space(folder, 2 * size, path)
        with CheckpointLock(path).hold():
            with _reporting(driver, lambda: progress("rewriting", None)):
                driver.execute("VACUUM")
            # If a reader is in the way, the file shrinks at a node's next checkpoint.
            driver.execute(f"PRAGMA busy_timeout = {CHECKPOINT_TIMEOUT}")
            driver.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
        return before, _total_bytes(driver)


def format_mib(size: int) -> str:
    """Format a byte count for a message."""
    return f"{size / MIB:,.1f} MiB"


@contextmanager
def _open(path: str, *, reader: bool) -> Iterator[Connection]:
    if not Path(path).is_file():
        raise NotFound(f"there is no database {Path(path).absolute()}; name it with --database")
    with translated_errors(translate_error, path), connect(path, "rw", reader=reader) as conn:
        # Any revision will do: a backup precedes the migration.
        if migrations.current_revision(conn) is None:
            raise SchemaMismatch(f"{path} has no tables of Tocsin; name it with --database")
        yield conn


def _total_bytes(driver: sqlite3.Connection) -> int:
    query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
    return int(driver.execute(query).fetchall()[0][0])


def _used_bytes(driver: sqlite3.Connection) -> int:
    query = """SELECT (page_count - freelist_count) * page_size
        FROM pragma_page_count, pragma_freelist_count, pragma_page_size"""
    return int(driver.execute(query).fetchall()[0][0])


def _require_space(folder: Path, size: int, database: str) -> None:
    is_shared = folder.stat().st_dev == Path(database).stat().st_dev
    needed = size + SPARE_BYTES if is_shared else size
    free = shutil.disk_usage(folder).free
    if free < needed:
        spare = f", including {format_mib(SPARE_BYTES)} for running nodes" if is_shared else ""
        raise StoreFull(
            f"{folder.absolute()} has {format_mib(free)} free, but {format_mib(needed)} are "
            f"needed{spare}; free some space, or back up to another disk"
        )


def _require_nodes_stopped(conn: Connection, size: int, total: int) -> None:
    now = time.time_ns() // 1_000_000
    if names := [node.name for node in list_nodes(conn) if node.lease_until > now]:
        raise Conflict(
            f"compacting would free at least {format_mib(total - size)}, but no job could run "
            f"while {format_mib(size)} are rewritten; stop {', '.join(names)} first, or leave the "
            "space, which new data reuses"
        )


@contextmanager
def _reporting(driver: sqlite3.Connection, report: Callable[[], None]) -> Iterator[None]:
    """Call ``report`` during the block's statements, and let Ctrl-C end them."""
    report()
    driver.set_progress_handler(report, _STEPS_PER_REPORT)
    try:
        yield
    except sqlite3.OperationalError as error:
        # The driver swallows an exception in the handler, and interrupts the statement.
        if error.sqlite_errorcode == sqlite3.SQLITE_INTERRUPT:
            raise KeyboardInterrupt from None
        raise
    finally:
        driver.set_progress_handler(None, 0)


def _add_mark(draft: Path, made_at: Millis) -> None:
    with closing(sqlite3.connect(draft)) as copy, copy:
        # The oldest schemas have no metadata.
        if copy.execute("SELECT 1 FROM sqlite_master WHERE name = 'facts'").fetchall():
            stored = dict(
                copy.execute("SELECT name, value FROM facts WHERE name = ?", [LAST_AVAILABLE_AT])
            )
            mark = BackupMark(made_at, stored.get(LAST_AVAILABLE_AT)).encode()
            copy.execute("REPLACE INTO facts (name, value) VALUES (?, ?)", (BACKUP_MARK, mark))


def _copy(driver: sqlite3.Connection, draft: Path) -> None:
    try:
        driver.execute("VACUUM INTO ?", (str(draft.absolute()),))
    except sqlite3.Error as error:
        if isinstance(translate_error(error, ""), StoreFull):
            message = f"no space is left in {draft.parent.absolute()} ({error}); use another disk"
            raise StoreFull(message) from error
        raise


def _verify(draft: Path, source: str, progress: Progress) -> None:
    with closing(sqlite3.connect(draft)) as copy:
        copy.execute("PRAGMA cache_size = -65536")
        with _reporting(copy, lambda: progress("verifying", None)):
            ((result,),) = copy.execute("PRAGMA integrity_check(1)").fetchall()
    if result != "ok":
        raise StoreCorrupt(
            f"the copy of {source} fails its check ({result.splitlines()[-1]}), so the database "
            "or a disk is damaged; keep your earlier backups"
        )
