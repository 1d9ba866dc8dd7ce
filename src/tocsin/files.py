"""Atomic replacement of small files that may contain secrets."""

import os
import tempfile
from pathlib import Path


def write_private_file(
    path: Path, data: bytes, *, mode: int = 0o600, keep_permissions: bool = False
) -> None:
    """Write a file atomically, also across a power cut; raise ``OSError`` on failure.

    With ``keep_permissions``, a file that already exists keeps its owner and mode.
    """
    descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    temporary = Path(name)
    try:
        with os.fdopen(descriptor, "wb") as file:
            os.fchmod(descriptor, mode)
            file.write(data)
            file.flush()
            os.fsync(descriptor)
        if keep_permissions and path.exists():
            status = path.stat()
            os.chown(temporary, status.st_uid, status.st_gid)
            temporary.chmod(status.st_mode)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
