"""Serialized WAL checkpoints, to avoid SQLite's WAL-reset bug.

Up to SQLite 3.51.2, two checkpoints in quick succession can lose pages if a concurrent write resets
the WAL: https://sqlite.org/wal.html#walresetbug.

On affected versions, only the process that holds the checkpoint lock runs checkpoints. The lock is
taken before the commit, whose not yet checkpointed pages then prevent a WAL reset.
"""

import fcntl
import sqlite3
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

CHECKPOINT_PAGES = 4_000
"""WAL pages (4 KiB) per checkpoint; the default of 1,000 recopies hot pages too often."""

CHECKPOINT_INTERVAL = 1.0
"""Minimum seconds between a process's checkpoints, so that a busy one copies hot pages less often.

A larger ``CHECKPOINT_PAGES`` would also lengthen each pause of a quiet node's writer.
"""

LOCK_RETRY_DELAY = 0.1

_FIXED_VERSIONS = ((3, 44, 6), (3, 50, 7), (3, 51, 3))
"""The first version with the WAL-reset fix in each release series."""


def has_wal_reset_fix(version: tuple[int, ...]) -> bool:
    """Return whether a SQLite version has the WAL-reset fix."""
    return version >= _FIXED_VERSIONS[-1] or any(
        version[:2] == first[:2] and version >= first for first in _FIXED_VERSIONS
    )


SERIALIZE_CHECKPOINTS = not has_wal_reset_fix(sqlite3.sqlite_version_info)


def autocheckpoint_pages() -> int:
    """Return the ``wal_autocheckpoint`` value for new connections; 0 disables auto-checkpoints."""
    return 0 if SERIALIZE_CHECKPOINTS else CHECKPOINT_PAGES


class CheckpointLock:
    """A cross-process lock on checkpointing one database file."""

    def __init__(self, path: str) -> None:
        # The WAL file is next to the symlink's target, and SQLite never locks it.
        self._log = f"{Path(path).resolve()}-wal"
        self._next = 0.0

    @contextmanager
    def allow_checkpoint(self, driver: sqlite3.Connection) -> Iterator[None]:
        """Allow a commit inside the ``with`` block to run a WAL checkpoint, if one is due.

        Skipped if another process holds the lock. Begin the transaction first, so the WAL exists.
        """
        if time.monotonic() < self._next:
            yield
            return
        with self._lock() as acquired:
            if not acquired:
                yield
                return
            driver.execute(f"PRAGMA wal_autocheckpoint = {CHECKPOINT_PAGES}")
            try:
                yield
            finally:
                self._next = time.monotonic() + CHECKPOINT_INTERVAL
                with suppress(sqlite3.Error):
                    driver.execute("PRAGMA wal_autocheckpoint = 0")

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Keep other processes from running checkpoints during the block; the WAL must exist."""
        if not SERIALIZE_CHECKPOINTS:
            yield
            return
        while True:
            with self._lock() as acquired:
                if acquired:
                    yield
                    return
            time.sleep(LOCK_RETRY_DELAY)

    @contextmanager
    def _lock(self) -> Iterator[bool]:
        """Try to hold the checkpoint lock for the block; yield whether it was acquired."""
        with ExitStack() as stack:
            acquired = True
            # A file system without flock supports only one process anyway.
            with suppress(OSError):
                log = stack.enter_context(Path(self._log).open("rb+", buffering=0))
                try:
                    fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    acquired = False
            yield acquired
