"""The file beside a SQLite database that holds its ``IdleTimes``.

The file is mapped into memory and never synced, so the kernel writes its one page about twice a
minute. Its content survives ``kill -9``. If it is lost, an outage only seems to have begun earlier.
"""

import mmap
import os
import sqlite3
import stat
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from zlib import crc32

import msgspec
from sqlalchemy import Connection

from tocsin.store.sql.common.idle_times import INFO_KEY, Advance
from tocsin.store.sqlite.statements import raw_connection

SUFFIX = "-idle"

SIZE = 512
"""The file holds a checksum and JSON, padded with spaces. Every pipe takes this much at once."""

READ_TRIES = 3
"""A read that overlaps a write fails its checksum."""

_DECODER = msgspec.json.Decoder(dict[str, Advance])


def attach_idle_file(conn: Connection, database: str) -> None:
    """Make the queries of a connection use the idle times of its database."""
    conn.info[INFO_KEY] = IdleFile(Path(database).resolve(), raw_connection(conn))


class IdleFile:
    """The ``IdleTimes`` of one connection. Only the holder of the write lock may ``keep`` any."""

    def __init__(self, database: Path, driver: sqlite3.Connection) -> None:
        self._database = database
        self._path = Path(f"{database}{SUFFIX}")
        self._driver = driver
        self._allowed_at: int | None = None
        """The connection's count of changed rows at which times may be kept."""
        self._kept: dict[str, Advance] = {}
        self._page: _MappedFile | None = None

    def read(self) -> Mapping[str, Advance]:
        """Return the file's times, or this connection's own if the file is missing or damaged."""
        if self._page is not None and self._page.is_in_place():
            return self._kept
        with suppress(OSError, msgspec.DecodeError):
            for _ in range(READ_TRIES):
                with self._path.open("rb", buffering=0) as file:
                    content = file.read(SIZE)
                if content == _with_checksum(content[8:]):
                    return _DECODER.decode(content[8:])
        return self._kept

    def keep(self, key: str, advance: Advance) -> bool:
        """Write a time to the file, if that is allowed and works."""
        if self._allowed_at != self._driver.total_changes:
            return False
        kept = (self._kept if self._page else {}) | {key: advance}
        with suppress(OSError):
            self._page = self._page or _MappedFile(self._path, like=self._database)
            if self._page.is_in_place():
                self._page.write(_with_checksum(msgspec.json.encode(kept).ljust(SIZE - 8)))
                self._kept = kept
                return True
        self.allow(False)
        return False

    def allow(self, allowed: bool) -> None:
        """Implement ``IdleTimes.allow``."""
        self._allowed_at = self._driver.total_changes if allowed else None
        if not allowed and self._page is not None:
            self._page.close()
            self._page = None

    def discard(self) -> None:
        """Delete the file, if this connection has created it."""
        if self._page is not None and self._page.is_in_place():
            with suppress(OSError):
                self._path.unlink()
        self.allow(False)


class _MappedFile:
    """A new file of ``SIZE`` bytes.

    ``write(2)`` would change the file's date each time, which the file system's journal commits
    every few seconds.
    """

    def __init__(self, path: Path, *, like: Path) -> None:
        self._path = path
        model = like.stat()
        path.unlink(missing_ok=True)
        with ExitStack() as stack, path.open("xb+", buffering=0) as file:
            with suppress(OSError):
                os.fchmod(file.fileno(), stat.S_IMODE(model.st_mode))
                os.fchown(file.fileno(), model.st_uid, model.st_gid)
            file.truncate(SIZE)
            self._inode = os.fstat(file.fileno()).st_ino
            self._memory = stack.enter_context(mmap.mmap(file.fileno(), SIZE))
            self._pipe = os.pipe()
            for end in self._pipe:
                stack.callback(os.close, end)
            self.close = stack.pop_all().close

    def is_in_place(self) -> bool:
        """Return whether the path still leads to this file."""
        with suppress(OSError):
            return self._path.stat().st_ino == self._inode
        return False

    def write(self, content: bytes) -> None:
        """Replace the content; raises ``OSError`` if the disk is full or has become read-only."""
        # An assignment to the memory would then end the process with SIGBUS, so the kernel copies.
        os.write(self._pipe[1], content)
        if os.readv(self._pipe[0], [self._memory]) != len(content):
            raise OSError(f"{self._path} was written in part")


def _with_checksum(content: bytes) -> bytes:
    return b"%08x%b" % (crc32(content), content)
