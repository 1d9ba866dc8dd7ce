"""Noticing that the files of an open database are gone, and saving what they still hold.

SQLite goes on writing to a deleted file without an error, and everything is lost when it closes it.
"""

import os
import shlex
import sqlite3
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import structlog

from tocsin.domain.errors import StoreLost
from tocsin.store.sqlite.drafts import draft_of, publish

log = structlog.stdlib.get_logger("tocsin.store")

CHECK_INTERVAL = 0.1
"""Seconds for which a check holds, so that a busy writer does not repeat it for each commit."""


def list_rescue_folders(lost: Path) -> Iterator[Path]:
    """Yield where to save the content of a lost file, best first.

    A missing folder is not created again, because it may be a disk that is no longer mounted.
    """
    yield lost.parent
    yield Path(os.path.expanduser("~"))  # noqa: PTH111  # `Path.home` may raise
    yield Path(tempfile.gettempdir())


class OpenFiles:
    """The database file and the write-ahead log that a process has open.

    It keeps a connection of its own. SQLite deletes the log only when the last connection closes,
    so a log that disappears is lost. The connection can also still read the lost files.
    """

    def __init__(self, path: str, driver: sqlite3.Connection) -> None:
        self._driver = driver
        driver.execute("SELECT count(*) FROM sqlite_master").fetchall()  # This opens the log.
        self._path = Path(path).absolute()
        files = (self._path, Path(f"{self._path.resolve()}-wal"))
        self._identities = {file: file.stat() for file in files}
        self._lock = threading.Lock()
        self._holds_until = 0.0
        self._remedy: str | None = None

    def require_in_place(self) -> None:
        """Raise ``StoreLost`` unless both paths still lead to the open files."""
        if time.monotonic() < self._holds_until:
            return
        lost = [file for file, known in self._identities.items() if _is_lost(file, known)]
        if not lost:
            self._holds_until, self._remedy = time.monotonic() + CHECK_INTERVAL, None
            return
        problem = f"{lost[0]} was deleted, moved or replaced while Tocsin was using it"
        with self._lock:
            if self._remedy is None:
                self._remedy = self._rescue(has_database=self._path not in lost)
                log.error("store.lost", problem=problem, remedy=self._remedy)
        raise StoreLost(f"{problem}; {self._remedy}")

    def _rescue(self, *, has_database: bool) -> str:
        """Save the data, and return what a person must do."""
        saved = self._save_copy()
        if has_database and self._move_log_into_database():
            spare = f"; {saved} is a spare copy" if saved else ""
            return f"the database has all its data again, so restart Tocsin{spare}"
        if saved is None:
            return "its data could not be saved, so stop Tocsin, and restore a backup"
        command = shlex.join([str(saved), "--database", f"sqlite:///{self._path}"])
        return (
            "its data is saved, so stop Tocsin; if you have moved its folder, start Tocsin there, "
            f"and otherwise put the folder in place and run: tocsin database restore {command}"
        )

    def _save_copy(self) -> Path | None:
        name = f"{self._path.name}.saved-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
        for folder in list_rescue_folders(self._path):
            with suppress(OSError, sqlite3.Error), draft_of(folder / name) as draft:
                self._driver.execute("VACUUM INTO ?", (str(draft),))
                publish(draft, folder / name)
                return folder / name
        return None

    def _move_log_into_database(self) -> bool:
        with suppress(sqlite3.Error):
            ((is_busy, _, _),) = self._driver.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
            return not is_busy
        return False


def _is_lost(file: Path, known: os.stat_result) -> bool:
    try:
        return not os.path.samestat(file.stat(), known)
    except OSError as error:  # A folder that this user may no longer enter still has its files.
        return isinstance(error, FileNotFoundError | NotADirectoryError)
