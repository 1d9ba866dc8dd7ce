"""Checks of where stdout and stderr lead, which decide how a command's output is captured."""
# ruff: noqa: PTH116, PTH123, PTH208  # pathlib is slow to import

from __future__ import annotations

import os
import stat
from contextlib import suppress

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

_CHUNK = 1_048_576


def can_relay_output(stream: int) -> bool:
    """Return whether an output stream is a pipe, a socket or ``/dev/null``.

    Relaying output to anything else could hide write errors, such as a full disk, from the command.
    """
    info = os.fstat(stream)
    is_null = stat.S_ISCHR(info.st_mode) and info.st_rdev == os.stat(os.devnull).st_rdev
    return is_null or stat.S_ISFIFO(info.st_mode) or stat.S_ISSOCK(info.st_mode)


def is_stdout_piped_to_command() -> bool:
    """Return whether stdout, but not stderr, is piped to another command; false outside Linux."""
    info = os.fstat(1)
    if not stat.S_ISFIFO(info.st_mode) or os.path.sameopenfile(1, 2):
        return False
    with suppress(OSError):
        for pid in filter(str.isdecimal, os.listdir("/proc")):
            with suppress(OSError):  # it has ended, or belongs to another user
                if os.readlink(f"/proc/{pid}/fd/0") == f"pipe:[{info.st_ino}]":  # noqa: PTH115
                    return True
    return False


class LogFile:
    """The file that standard error is redirected to, if any."""

    def __init__(self) -> None:
        self._size_before = os.fstat(2).st_size

    def has_stdout(self) -> bool:
        """Return whether standard output goes to this file too."""
        return stat.S_ISREG(os.fstat(2).st_mode) and os.path.sameopenfile(1, 2)

    def read(self, limit: int | None = None) -> Iterable[bytes]:
        """Return the chunks that this run has written so far, or only their last ``limit`` bytes.

        They are read when they are used. A log that cannot be read has none.
        """
        with suppress(OSError):
            info = os.fstat(2)
            if stat.S_ISREG(info.st_mode):
                truncated = info.st_size < self._size_before
                start = 0 if truncated else self._size_before
                if limit is not None:
                    start = max(start, info.st_size - limit)
                return _read_log(start, info.st_size)
        return ()


def _read_log(start: int, end: int) -> Iterable[bytes]:
    with suppress(OSError):
        for offset in range(start, end, _CHUNK):
            size = min(_CHUNK, end - offset)
            try:
                yield os.pread(2, size, offset)
            except OSError:  # shells open it write-only
                with open(_log_path(), "rb") as file:
                    yield os.pread(file.fileno(), size, offset)


def _log_path() -> bytes:
    import fcntl

    get_path: int | None = getattr(fcntl, "F_GETPATH", None)  # macOS
    if get_path is None:
        return b"/proc/self/fd/2"
    return fcntl.fcntl(2, get_path, bytes(1_024)).partition(b"\0")[0]
