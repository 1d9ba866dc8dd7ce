"""Conversion of SQLite errors to Tocsin errors that name the file and suggest a fix."""

import os
import shlex
import sqlite3
from collections import Counter
from pathlib import Path

from sqlalchemy.exc import DBAPIError

from tocsin.domain.errors import (
    InvalidInput,
    SchemaMismatch,
    StoreCorrupt,
    StoreError,
    StoreFull,
    StoreLocked,
    StoreUnavailable,
    TocsinError,
)

# https://www.sqlite.org/rescode.html
_BUSY, _LOCKED, _PROTOCOL = 5, 6, 15
_ERROR, _PERM, _NOMEM, _READONLY, _IOERR, _CORRUPT, _FULL, _CANTOPEN = 1, 3, 7, 8, 10, 11, 13, 14
_AUTH, _NOTADB = 23, 26
_IOERR_CORRUPTFS = _IOERR | (33 << 8)
_NO_SPACE = frozenset(
    # In order: a quota or file size limit, a failure to grow shared memory, and delayed allocation.
    _IOERR | (code << 8)
    for code in (3, 19, 6)  # IOERR_WRITE, IOERR_SHMSIZE, IOERR_TRUNCATE
)

damage_reports = Counter[str]()
"""By path, how often SQLite has called a file malformed in this process. See ``damage``."""


def translate_error(error: Exception, path: str) -> TocsinError | None:
    """Convert a database error to a ``TocsinError``; return ``None`` for other errors."""
    if isinstance(error, DBAPIError) and isinstance(error.orig, Exception):
        error = error.orig
    if isinstance(error, UnicodeEncodeError):
        return InvalidInput.of("", "holds text that is not Unicode (a lone surrogate)")
    if isinstance(error, OverflowError):
        return InvalidInput.of("", "holds a number beyond 64 bits")
    if not isinstance(error, sqlite3.Error):
        return None
    code = getattr(error, "sqlite_errorcode", 0)
    return _error_for_code(code, str(error), path)


def _error_for_code(code: int, message: str, path: str) -> StoreError:
    primary = code & 0xFF
    if primary in {_BUSY, _LOCKED, _PROTOCOL}:
        return StoreLocked(
            f"the database {path} is locked by another program ({message}); "
            "close what else has it open, such as a shell or a backup"
        )
    if primary == _FULL or code in _NO_SPACE:
        return StoreFull(
            f"no space is left on the file system of the database {path}, or a quota is reached "
            f"({message}); free some space, and Tocsin resumes automatically"
        )
    if primary in {_CORRUPT, _NOTADB} or code == _IOERR_CORRUPTFS:
        damage_reports[path] += 1
        return StoreCorrupt(
            f"the file {path} is damaged, or is no SQLite database ({message}); restore it from a "
            "backup with `tocsin database restore`, since a plain copy is damaged by an old "
            f"{Path(path).name}-wal beside it, or save what can be read with: sqlite3 FILE .recover"
        )
    if primary == _IOERR:
        return StoreUnavailable(
            f"reading or writing the database {path} failed ({message}); "
            "check the disk and the system's log"
        )
    if primary in {_CANTOPEN, _READONLY, _PERM, _AUTH}:
        return StoreUnavailable(
            f"the database {path} cannot be opened for writing ({message}); "
            f"{_permission_hint(path)}"
        )
    if primary == _NOMEM:
        return StoreUnavailable(f"there is no memory left for the database {path} ({message})")
    if primary == _ERROR and "no such " in message:
        return SchemaMismatch(
            f"the tables in {path} are not those of this program ({message}); run: tocsin migrate"
        )
    if "closed database" in message:
        return StoreUnavailable(f"the database {path} is closed")
    return StoreError(f"the database {path} refused a statement: {message}")


def _permission_hint(path: str) -> str:
    file = Path(path).absolute()
    folder = file.parent
    if not folder.is_dir():
        return f"there is no directory {folder}"
    files = [file.with_name(file.name + end) for end in ("", "-wal", "-shm")]
    unwritable = [
        file for file in (folder, *files) if file.exists() and not os.access(file, os.W_OK)
    ]
    if not unwritable or os.statvfs(folder).f_flag & os.ST_RDONLY:
        return "check that this user may write to both the file and the directory"
    user = os.getuid()
    others = [file for file in unwritable if file.stat().st_uid != user]
    paths = shlex.join(map(str, others or unwritable))
    if not others:
        return f"user {user} may not write there; run: chmod u+w {paths}"
    return (
        f"user {user} may not write there; as root run: chown {user}:{os.getgid()} {paths} "
        "(a folder that is mounted into a container: on the host, by its path there)"
    )
