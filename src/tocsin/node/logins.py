"""Save and delete the API keys that the CLI and the client read (``tocsin.client.logins``)."""

import json
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tocsin.client.logins import address_of, logins_file, read_logins, saved_key
from tocsin.files import write_private_file


def save_key(server: str, key: str) -> Path:
    """Save a server's API key, replacing any previous key; raises ``OSError`` if writing fails."""
    with _locked_file() as path:
        _write_logins(path, read_logins() | {address_of(server): key})
    return path


def forget_key(server: str) -> bool:
    """Delete a server's saved key and return whether it existed; raises ``OSError`` on failure."""
    if saved_key(server) is None:
        return False
    with _locked_file() as path:
        logins = read_logins()
        logins.pop(address_of(server), None)
        _write_logins(path, logins)
    return True


@contextmanager
def _locked_file() -> Iterator[Path]:
    """Lock the logins file against concurrent writers, and yield its path."""
    path = logins_file()
    _reject_other_users_home(path)
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    if sys.platform == "win32":
        yield path
        return
    import fcntl

    folder = os.open(path.parent, os.O_RDONLY)
    try:
        with suppress(OSError):  # a file system without locks
            fcntl.flock(folder, fcntl.LOCK_EX)
        yield path
    finally:
        os.close(folder)


def _reject_other_users_home(path: Path) -> None:
    """Raise ``OSError`` if root would write to another user's home (``sudo -E``)."""
    if sys.platform == "win32" or os.geteuid() != 0:
        return
    folder = next(parent for parent in path.parents if parent.exists())
    if folder.stat().st_uid != 0:
        raise PermissionError(f"{folder} belongs to another user")


def _write_logins(path: Path, logins: dict[str, str]) -> None:
    write_private_file(path, json.dumps(logins, indent=1, sort_keys=True).encode())
