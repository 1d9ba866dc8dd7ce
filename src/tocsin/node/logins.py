"""Save and delete the API keys that the CLI and the client read (``tocsin.client.logins``).

A client knows only a server's address, so one key is saved for each address. Several databases can
take turns there, as when a user starts Tocsin in another directory. A node therefore never discards
a key that it replaces. It moves it to ``replaced-keys.json``, beside the saved keys, where the node
of the other database finds it again.
"""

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
        if (previous := saved_key(server)) != key:
            _discard_replaced_key(previous)
        _write_logins(path, read_logins() | {address_of(server): key})
    return path


def save_key_keeping_previous(server: str, key: str) -> Path:
    """Save a server's API key, and keep the one that it replaces; raises ``OSError`` on failure."""
    with _locked_file() as path:
        logins, address = read_logins(), address_of(server)
        if (previous := logins.get(address, key)) != key:
            others = [kept for kept in read_replaced_keys() if kept != previous]
            _write_replaced_keys([previous, *others])
        _write_logins(path, logins | {address: key})
    return path


def read_replaced_keys() -> list[str]:
    """Return the keys that nodes have replaced, latest first; empty if the file is unreadable."""
    try:
        found = json.loads(_replaced_keys_file().read_text("utf-8"))
    except OSError, ValueError:
        return []
    return [key for key in found if isinstance(key, str)] if isinstance(found, list) else []


def forget_key(server: str) -> bool:
    """Delete a server's saved key and return whether it existed; raises ``OSError`` on failure."""
    if saved_key(server) is None:
        return False
    with _locked_file() as path:
        logins = read_logins()
        _discard_replaced_key(logins.pop(address_of(server), None))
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


def _replaced_keys_file() -> Path:
    return logins_file().with_name("replaced-keys.json")


def _discard_replaced_key(key: str | None) -> None:
    """Keep a node from saving a key again that the user has given up."""
    if key in (replaced := read_replaced_keys()):
        _write_replaced_keys([kept for kept in replaced if kept != key])


def _write_replaced_keys(keys: list[str]) -> None:
    write_private_file(_replaced_keys_file(), json.dumps(keys, indent=1).encode())
