"""Serialized WAL checkpoints, to avoid SQLite's WAL-reset bug.

Up to SQLite 3.51.2, two connections that checkpoint in quick succession, while one of them or a
third writes, can lose pages: https://sqlite.org/wal.html#walresetbug. The second finds everything
copied, and the log is reset before it learns how far.

With such a library only the connection that holds the turn checkpoints, and it takes the turn
before its own commit. Its pages are then still to be copied, so nobody can reset the log first.
"""

import sqlite3
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

if sys.platform != "win32":
    import fcntl

PAGES = 4_000
"""Pages of 4 KiB in the log at which it is copied: the default of 1,000 would copy each page of a
busy index several times as often."""

EVERY = 0.1
"""Seconds between two turns of a process, so that they cost next to nothing."""

_MENDED = ((3, 44, 6), (3, 50, 7), (3, 51, 3))
"""The first versions without the fault; the older ones of them are the last of their series."""


def is_mended(version: tuple[int, ...]) -> bool:
    """Whether a version of the library may copy the log at any time."""
    return version >= _MENDED[-1] or any(
        version[:2] == first[:2] and version >= first for first in _MENDED
    )


TAKES_TURNS = sys.platform != "win32" and not is_mended(sqlite3.sqlite_version_info)
"""On Windows there are not several processes."""


def pages_by_itself() -> int:
    """The pages at which a connection copies the log after any commit; 0: it never does."""
    return 0 if TAKES_TURNS else PAGES


class Turns:
    """The turns of a process on one file."""

    def __init__(self, path: str) -> None:
        # It lies beside the file that a link leads to, and SQLite puts no lock of its own on it.
        self._log = f"{Path(path).resolve()}-wal"
        self._next = 0.0

    @contextmanager
    def around(self, driver: sqlite3.Connection) -> Iterator[None]:
        """Perhaps let a connection copy the log after the transaction that ends in this block.

        It must have begun to write, so that the log is there.
        """
        if not TAKES_TURNS or time.monotonic() < self._next:
            yield
            return
        with self._lock() as is_ours:
            if not is_ours:
                yield
                return
            driver.execute(f"PRAGMA wal_autocheckpoint = {PAGES}")
            try:
                yield
            finally:
                self._next = time.monotonic() + EVERY
                with suppress(sqlite3.Error):
                    driver.execute("PRAGMA wal_autocheckpoint = 0")

    @contextmanager
    def _lock(self) -> Iterator[bool]:
        """Whether no other process has the turn; none begins one in this block then."""
        with ExitStack() as held:
            is_ours = True
            # A file system without such locks is one that only a single process can work on.
            with suppress(OSError):
                log = held.enter_context(Path(self._log).open("rb+", buffering=0))
                try:
                    fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    is_ours = False
            yield is_ours
