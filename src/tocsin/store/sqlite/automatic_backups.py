"""The backups that nobody asks for each time: the daily one, and the one before an upgrade."""

import fcntl
import os
import re
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import override

import structlog
from sqlalchemy import Connection

from tocsin.domain.doctor_findings import Finding, FindingReporter
from tocsin.domain.errors import StoreFull, TocsinError
from tocsin.domain.instant import SECOND, Millis
from tocsin.store import migrations
from tocsin.store.port.restores import MIGRATED_WITHOUT_BACKUP
from tocsin.store.sql.common.errors import translated_errors
from tocsin.store.sql.common.metadata_keys import swap_metadata
from tocsin.store.sqlite.backup_and_compaction import SPARE_BYTES, Progress, back_up, format_mib
from tocsin.store.sqlite.engine import connect, transaction
from tocsin.store.sqlite.errors import translate_error

log = structlog.stdlib.get_logger("tocsin.store")

KEPT = 7
KEPT_BESIDE = 2
GIB = 2**30

_TIME = "%Y%m%dT%H%M%SZ"


class BackupFolder:
    """The daily backups of one database in a directory. Other files there are never touched."""

    _kept = KEPT

    def __init__(self, database: str, folder: Path) -> None:
        self._database = database
        self.folder = folder.absolute()
        self._start, self._end = self._name_parts()
        self._name = re.compile(
            rf"{re.escape(self._start)}(\d{{8}}T\d{{6}}Z){re.escape(self._end)}"
        )

    def _name_parts(self) -> tuple[str, str]:
        return f"{Path(self._database).stem}-", ".db"

    def make_room(self) -> None:
        """Delete backups while the warning about the database's disk is due."""

    def _delete_oldest(self, *, besides: Path) -> None:
        earlier = [file for file in self.list_backups() if file != besides]
        for file in earlier[: 1 - self._kept]:
            file.unlink()
        self.make_room()

    def find_shortage(self) -> str | None:
        """Say why a new backup does not fit, if that is known in advance."""
        return None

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
            for file in self.folder.iterdir():
                if self._name.match(file.name) and ".partial" in file.name:
                    file.unlink()  # A process was killed while it wrote this.
            if shortage := self.find_shortage():
                raise StoreFull(shortage)
            made = datetime.fromtimestamp(now // SECOND, UTC)
            target = self.folder / f"{self._start}{made:{_TIME}}{self._end}"
            back_up(self._database, target, progress)
            self._delete_oldest(besides=target)
            return target


class BackupsBeside(BackupFolder):
    """The daily backups that nobody has asked for. They give way to the database on its disk."""

    _kept = KEPT_BESIDE

    def __init__(self, database: str) -> None:
        super().__init__(database, Path(database).parent)

    @override
    def _name_parts(self) -> tuple[str, str]:
        return f"{Path(self._database).name}.daily-", ""

    @override
    def make_room(self) -> None:
        for file in self.list_backups():
            if measure_spare_space(self.folder) < 0:
                file.unlink(missing_ok=True)
                log.warning("backup.deleted", file=str(file), reason="the disk is nearly full")

    @override
    def find_shortage(self) -> str | None:
        earlier = sum(file.stat().st_size for file in self.list_backups())  # It can replace them.
        missing = Path(self._database).stat().st_size - earlier - measure_spare_space(self.folder)
        return f"it lacks {format_mib(missing)} of free space" if missing > 0 else None


def find_reserve(disk_size: int) -> int:
    """Return the free space below which a disk causes a warning: 5 %, from 0.25 to 10 GiB."""
    return min(max(disk_size // 20, GIB // 4), 10 * GIB)


def measure_spare_space(folder: Path) -> int:
    """Return by how many bytes a disk's free space exceeds its reserve; it may be negative."""
    usage = shutil.disk_usage(folder)
    return usage.free - find_reserve(usage.total)


@contextmanager
def backup_before_migration(path: str, version: str, report: FindingReporter) -> Iterator[None]:
    """Back up a database that has an older schema or format, and let no other do so in the block.

    ``report`` receives the result. A failure does not prevent the migration.
    """
    if not _is_outdated(path):
        yield
        return
    with _locked(Path(path).absolute().parent):
        finding, target = None, Path(f"{path}.before-{version}").absolute()
        # After a migration that skipped a release, its backup is the only way back.
        is_migrated = not _check(path, migrations.next_revision)
        is_backed_up = is_migrated and _check(str(target), migrations.is_before_previous_release)
        if _is_outdated(path) and not is_backed_up:  # Another process may have had the lock.
            report(finding := _back_up_beside(path, target))
        yield
        if finding and finding.code == "no_backup":
            _record_missing_backup(path, finding)


def _record_missing_backup(path: str, finding: Finding) -> None:
    """Store the finding, so that a node opens a warning. An unattended upgrade has no reader."""
    record = f"{time.time_ns() // 1_000_000} {finding.problem}"
    with (
        suppress(TocsinError),
        translated_errors(translate_error, path),
        connect(path, "rw") as conn,
        transaction(conn, "BEGIN IMMEDIATE"),
    ):
        swap_metadata(conn, MIGRATED_WITHOUT_BACKUP, record)


def _is_outdated(path: str) -> bool:
    return _check(path, migrations.is_upgrade_due)


def _check(path: str, question: Callable[[Connection], object]) -> bool:
    # The migration reports what is wrong with the file.
    with suppress(TocsinError), translated_errors(translate_error, path):
        if os.path.isfile(path):  # noqa: PTH113  # `Path.is_file` may raise
            with connect(path, "rw", reader=True) as conn:
                return bool(question(conn))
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
