"""The user's state directory, and a record in it of the warnings that were printed."""
# ruff: noqa: PTH103, PTH111, PTH116, PTH118  # pathlib is slow to import

from __future__ import annotations

import os
import sys
import time
import zlib
from contextlib import suppress

REPEAT_WARNING_AFTER = 30 * 86_400
"""Seconds until an unattended program repeats a warning."""


def state_directory() -> str:
    """Return ``$XDG_STATE_HOME/tocsin``, ignoring a ``HOME`` of another user (``sudo -E``)."""
    if directory := os.environ.get("XDG_STATE_HOME"):
        return os.path.join(directory, "tocsin")
    home = os.path.expanduser("~")
    with suppress(OSError, KeyError):  # writing a file surfaces the error
        if sys.platform != "win32" and os.stat(home).st_uid != os.geteuid():
            import pwd

            home = pwd.getpwuid(os.geteuid()).pw_dir
    return os.path.join(home, ".local", "state", "tocsin")


def claim_warning(*key: str) -> bool:
    """Return whether to print the warning that ``key`` identifies, and record that it was.

    cron mails whatever a job prints, so only a terminal gets a warning on every run. Elsewhere, one
    that cannot be recorded is not printed.
    """
    if os.isatty(2):
        return True
    folder = os.path.join(state_directory(), "warned")
    path = os.path.join(folder, f"{zlib.crc32(ascii(key).encode()):08x}")
    with suppress(OSError):
        if time.time() - os.stat(path).st_mtime < REPEAT_WARNING_AFTER:
            return False
    try:
        os.makedirs(folder, mode=0o700, exist_ok=True)
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
        os.utime(path)
    except OSError:
        return False
    return True
