"""Where the private folders of a run lie, which only the job's user can enter."""

from __future__ import annotations

import os
import stat
from contextlib import suppress
from pathlib import Path

_LAST_RESORTS = ("/dev/shm", "/tmp")  # noqa: S108
"""Every user can write here. They let a script run that is to clean up a full disk."""


def name_folder() -> str:
    """Choose a name for a run's folder that no other user can guess, and so create first."""
    return f"tocsin-{os.urandom(8).hex()}"


def list_places(state_directory: Path, name: str) -> list[Path]:
    """Return where a run's folder may be, in the order of preference.

    A runner that is not root uses its home if other users can write above its state directory.
    """
    if os.geteuid() == 0:  # The job's user could not enter the state directory.
        own = ["/var/lib/tocsin-scripts", "/run/tocsin-scripts"]
    else:
        home = os.path.expanduser("~")  # noqa: PTH111  # pathlib raises for a user without a name
        own = [f"{state_directory}/scripts", f"{home}/.tocsin-scripts"]
    parents = [Path(os.path.realpath(parent)) for parent in (*own, *_LAST_RESORTS)]
    return [parent / name for parent in sorted(parents, key=_has_shared_ancestor)]


def _has_shared_ancestor(folder: Path) -> bool:
    """Whether another user could put files above a script, where Node.js looks for packages."""
    for ancestor in (folder, *folder.parents):
        with suppress(OSError):
            found = ancestor.stat()
            is_writable = found.st_mode & (stat.S_IWGRP | stat.S_IWOTH)
            if is_writable or found.st_uid not in {0, os.geteuid()}:
                return True
    return False


def create_folder(folder: Path) -> None:
    """Create a run's folder, which still belongs to the runner."""
    with suppress(FileExistsError):
        folder.parent.mkdir(0o700)
        folder.parent.chmod(0o711)
    folder.mkdir(0o700)


def open_own(path: str | Path, flags: int, within: int | None = None) -> int:
    """Open a run's folder or file. The job's user owns it and the runner may be root.

    So this follows no link, and does not wait for the writer of a pipe.
    """
    return os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=within)
