"""Replacing a SQLite database by a copy of a backup."""

import errno
import fcntl
import os
import shlex
import sqlite3
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import msgspec

from tocsin.domain.errors import Conflict, NotFound, SchemaMismatch, StoreCorrupt, StoreError
from tocsin.domain.instant import Millis
from tocsin.store import migrations
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.restores.record import BACKUP_MARK, BackupMark
from tocsin.store.sqlite import idle_file
from tocsin.store.sqlite.backup_and_compaction import Progress, copy_verified
from tocsin.store.sqlite.drafts import publish
from tocsin.store.sqlite.engine import connect
from tocsin.store.sqlite.errors import translate_error

_LOCK_START, _LOCK_BYTES = 0x4000_0000, 512
"""The bytes that SQLite locks: https://sqlite.org/fileformat2.html#the_lock_byte_page"""


@contextmanager
def locked_unused(database: Path) -> Iterator[None]:
    """Keep nodes off a database during the block; raises ``Conflict`` if one has it open.

    This reads nothing, so it also works on a damaged file. The block must not open the file.
    """
    with ExitStack() as stack:
        if database.exists():
            file = stack.enter_context(database.open("rb+"))
            try:
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, _LOCK_BYTES, _LOCK_START)
            except OSError as error:
                if error.errno not in {errno.EACCES, errno.EAGAIN}:
                    raise
                raise Conflict(
                    f"a node or another program is using {database}; stop it first"
                ) from None
        yield


def copy_backup(backup: Path, draft: Path, progress: Progress) -> None:
    """Copy a backup of Tocsin, together with its own ``-wal`` file, without changing it."""
    if not backup.is_file():
        raise NotFound(f"there is no file {backup.absolute()}")
    if not os.access(backup, os.R_OK):
        raise StoreError(
            f"user {os.getuid()} may not read {backup}; as root run: "
            f"chown {os.getuid()} {shlex.quote(str(backup.absolute()))}"
        )
    has_log = Path(f"{backup}-wal").exists()
    uri = f"{backup.absolute().as_uri()}?{'mode=ro' if has_log else 'immutable=1'}"
    try:
        with (
            translated_errors(translate_error, str(backup)),
            closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as source,
        ):
            if backup.stat().st_size:
                copy_verified(source, str(backup), draft, progress)
    except StoreCorrupt:
        raise StoreCorrupt(
            f"{backup} is damaged, or is no SQLite database; unpack it if it is compressed, use "
            "pg_restore for a dump of PostgreSQL, or choose an earlier backup"
        ) from None
    with translated_errors(translate_error, str(draft)), connect(str(draft), "rw") as conn:
        if migrations.current_revision(conn) is None:
            raise SchemaMismatch(f"{backup} has no tables of Tocsin; name a backup of its database")


def read_backup_time(backup: Path) -> Millis | None:
    """Return the time that a backup has recorded for itself; ``None`` if that cannot be read."""
    uri = f"{backup.absolute().as_uri()}?immutable=1"
    with (
        suppress(sqlite3.Error, msgspec.DecodeError),
        closing(sqlite3.connect(uri, uri=True)) as source,
    ):
        for (mark,) in source.execute("SELECT value FROM facts WHERE name = ?", [BACKUP_MARK]):
            return msgspec.json.decode(mark, type=BackupMark).made_at
    return None


def put_in_place(draft: Path, database: Path) -> Path | None:
    """Make a closed draft the database; return the new name of the file that it replaces."""
    kept = Path(f"{database}.replaced-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}")
    while kept.exists():
        kept = Path(f"{kept}.1")
    had_database = database.exists()
    # The log goes first. Beside another database, SQLite would apply it to that one.
    for end in ("-wal", "-journal", ""):
        if (old := Path(f"{database}{end}")).exists():
            old.rename(f"{kept}{end}")
    for end in ("-shm", idle_file.SUFFIX):
        Path(f"{database}{end}").unlink(missing_ok=True)
    publish(draft, database)
    return kept if had_database else None
