"""The file from which an interpreter reads a job's script, for as long as the run lasts."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.runner.policy import NotStarted, ProcessSpec

_FOLDERS = ("/tmp", "/dev/shm")  # noqa: S108
"""Every user can enter these. The second lets a script run that is to clean up a full disk."""


def new_folder_name() -> str:
    """Return a name for a run's folder that no other user can guess, and so create first."""
    return f"tocsin-{os.urandom(8).hex()}"


def write_script(spec: ProcessSpec, folder_name: str) -> ProcessSpec:
    """Write a process's script, if it has one, and return the process with the file's path.

    The interpreter is started with that path, so the file system need not allow executing it.
    """
    if (script := spec.script) is None:
        return spec
    reason = None
    for parent in _FOLDERS:
        path = Path(parent, folder_name, script.name)
        try:
            path.parent.mkdir(0o700)
            with os.fdopen(
                os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o500), "wb"
            ) as file:
                file.write(script.text.encode(errors="replace"))
                if spec.account.groups is not None:
                    os.fchown(file.fileno(), spec.account.uid, spec.account.gid)
            # A script that writes beside itself must fail, and not leave its results in /tmp.
            path.parent.chmod(0o555)
        except OSError as error:
            reason = error.strerror
            remove_script(folder_name, script.name)
        else:
            return spec._replace(argv=[*script.interpreter, str(path), *spec.argv])
    raise NotStarted(f"cannot write the script to {' or '.join(_FOLDERS)}: {reason}")


def remove_script(folder_name: str, name: str) -> None:
    """Remove a run's script and its folder, but nothing else that root may have put there."""
    for parent in _FOLDERS:
        with suppress(OSError):
            # Another user can have taken the name since a reboot, so follow no link.
            folder = os.open(Path(parent, folder_name), os.O_DIRECTORY | os.O_NOFOLLOW)
            try:
                os.fchmod(folder, 0o700)
                with suppress(FileNotFoundError):
                    os.unlink(name, dir_fd=folder)
            finally:
                os.close(folder)
            Path(parent, folder_name).rmdir()
