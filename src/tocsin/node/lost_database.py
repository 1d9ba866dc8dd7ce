"""The refusal to take a lost SQLite database for a first start.

A new, empty installation would run nothing and tell nobody, because the channels were in the lost
file. What an earlier installation has left behind shows that there was one.
"""

import glob
import shlex
from datetime import datetime
from pathlib import Path

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import SECOND, Millis
from tocsin.node import databases
from tocsin.node.settings import Settings
from tocsin.store import sqlite
from tocsin.store.sqlite.automatic_backups import BackupFolder, BackupsBeside
from tocsin.store.sqlite.restoring import read_backup_time


def require_database_in_place(settings: Settings) -> None:
    """Raise ``InvalidInput`` if the database is missing or empty, but its key or backups exist.

    A node of a replicated cluster gets its copy from the others.
    """
    if (path := databases.sqlite_path(settings.database)) is None or settings.replicated:
        return
    file = Path(path).absolute()
    # These come first, because a process that starts at the same time creates its tables first.
    backups, key = _list_backups(file, settings.backup_dir), Path(f"{file}.key")
    is_prepared = settings.secret_key_file and Path(settings.secret_key_file).absolute() == key
    keys = [key] if key.exists() and not is_prepared else []
    found = [*backups[-1:], *keys]
    if not found or sqlite.has_tables(path):
        return
    restore = shlex.join(
        [str(backups[-1]) if backups else "BACKUP", "--database", settings.database]
    )
    left = ["the backups"] * bool(backups) + ["the key file"] * len(keys)
    prepared = "" if backups else ", or name it in TOCSIN_SECRET_KEY_FILE if you have prepared it"
    raise InvalidInput.of(
        "database",
        f"{file} is {'empty' if file.exists() else 'missing'}, but an earlier installation has "
        f"left {' and '.join(map(str, found))}; put the database back, or restore it with "
        f"`tocsin database restore {restore}`; to start anew, move {' and '.join(left)} away"
        + prepared,
        "lost",
    )


def _list_backups(file: Path, folder: str | None) -> list[Path]:
    """List the copies that Tocsin has made of a database, oldest first."""
    folders = [BackupsBeside(str(file)), BackupFolder(str(file), file.parent)]
    if folder not in {None, "off"}:
        folders.append(BackupFolder(str(file), Path(str(folder))))
    made = {backup: at for backups in folders for backup, at in backups.list_backups().items()}
    for kind in ("before", "saved"):
        named = file.parent.glob(f"{glob.escape(file.name)}.{kind}-*[0-9Z]")
        made |= {backup: _find_time(backup) for backup in named if backup.is_file()}
    return sorted(made, key=lambda backup: (made[backup], backup))


def _find_time(backup: Path) -> Millis:
    """Return when a copy was made, or 0. The file's own time is lost when the folder is copied."""
    try:
        made = datetime.strptime(backup.name.rpartition("-")[2], "%Y%m%dT%H%M%S%z")
    except ValueError:  # The backup before an upgrade has the version in its name.
        return read_backup_time(backup) or 0
    return int(made.timestamp()) * SECOND
