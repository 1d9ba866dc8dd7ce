"""The backups that nobody asks for each time: the daily one, and the one before an upgrade."""

import fcntl
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

from tocsin.domain.doctor_findings import Finding, FindingReporter
from tocsin.domain.errors import StoreFull, TocsinError
from tocsin.domain.instant import SECOND, Millis
from tocsin.store import migrations
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sqlite.backup_and_compaction import SPARE_BYTES, Progress, back_up, format_mib
from tocsin.store.sqlite.engine import connect
from tocsin.store.sqlite.errors import translate_error

KEPT = 7

_TIME = "%Y%m%dT%H%M%SZ"


class BackupFolder:
    """The daily backups of one database. Other files in the directory are never touched."""

    def __init__(self, database: str, folder: Path) -> None:
        self._database = database
        self.folder = folder.absolute()
        self._stem = Path(database).stem
        self._name = re.compile(rf"{re.escape(self._stem)}-(\d{{8}}T\d{{6}}Z)\.db")

    def list_backups(self) -> dict[Path, Millis]:
        """Return when each backup was made, oldest first."""
        found = {}
        for file in sorted(self.folder.iterdir()) if self.folder.is_dir() else ():
            if match := self._name.fullmatch(file.name):
                with suppress(ValueError):
                    made = datetime.strptime(match[1], _TIME).replace(tzinfo=UTC)
                    found[file] = int(made.timestamp()) * SECOND
        return found

    def has_backup_within(self, age: Millis, now: Millis) -> bool:
        """Whether a backup is newer than ``age``. One that is dated far ahead does not count."""
        return any(abs(now - made) < age for made in self.list_backups().values())

    def add_backup(self, age: Millis, now: Millis, progress: Progress) -> Path | None:
        """Make a backup and delete the oldest, unless another process has made one within ``age``.

        Raises ``TocsinError`` or ``OSError``, and deletes no backup unless the new one is verified.
        """
        # Only the last part is created: a missing parent may be a disk that is not mounted.
        self.folder.mkdir(mode=0o700, exist_ok=True)
        with _locked(self.folder):
            if self.has_backup_within(age, now):
                return None
            earlier = list(self.list_backups())
            for file in self.folder.iterdir():
                if self._name.match(file.name) and ".partial" in file.name:
                    file.unlink()  # A process was killed while it wrote this.
            made = datetime.fromtimestamp(now // SECOND, UTC)
            target = self.folder / f"{self._stem}-{made:{_TIME}}.db"
            back_up(self._database, target, progress)
            for file in earlier[: 1 - KEPT]:
                file.unlink()
            return target


@contextmanager
def backup_before_migration(path: str, version: str, report: FindingReporter) -> Iterator[None]:
    """Back up a database that has an older schema or format, and let no other do so in the block.

    ``report`` receives the result. A failure does not prevent the migration.
    """
    if not _is_outdated(path):
        yield
        return
    with _locked(Path(path).absolute().parent):
        if _is_outdated(path):  # Another process may have had the lock.
            report(_back_up_beside(path, Path(f"{path}.before-{version}").absolute()))
        yield


def _is_outdated(path: str) -> bool:
    # The migration reports what is wrong with the file.
    with suppress(TocsinError), translated_errors(translate_error, path):
        if os.path.isfile(path):  # noqa: PTH113  # `Path.is_file` may raise
            with connect(path, "rw", reader=True) as conn:
                return migrations.is_upgrade_due(conn)
    return False


def _back_up_beside(path: str, target: Path) -> Finding:
    # An existing backup is from an earlier attempt to upgrade, and lacks what has happened since.
    fresh = Path(f"{target}.new")
    try:
        for left in target.parent.iterdir():
            if left.name.startswith(fresh.name):
                left.unlink()
        # The migration may need as much again, for the write-ahead log.
        needed = 2 * Path(path).stat().st_size + SPARE_BYTES
        if (free := shutil.disk_usage(target.parent).free) < needed:
            raise StoreFull(f"{format_mib(free)} are free, and {format_mib(needed)} are needed")
        back_up(path, fresh, lambda *_: None)
        if _is_outdated(str(fresh)):
            fresh.replace(target)
        else:  # Another node has made its backup, and raised the format since.
            fresh.unlink()
    except (TocsinError, OSError) as error:
        problem = f"no backup was made before the migration: {str(error).partition('; ')[0]}"
        return Finding(code="no_backup", problem=problem, remedy="keep your last backup")
    problem = f"backed up the database to {target} before the migration"
    return Finding(code="backup", problem=problem, remedy="delete it once you trust this version")


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Wait for the lock of a directory. Where there is none, as on NFS, go on without it."""
    descriptor = None
    try:
        with suppress(OSError):
            descriptor = os.open(folder, os.O_RDONLY)
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        if descriptor is not None:
            os.close(descriptor)
