"""The daily backup of a SQLite database, and its problem."""

import asyncio
import threading
from contextlib import suppress
from pathlib import Path

import structlog

from tocsin.domain.components.problem import BACKUP_FAILING, Problem
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import TocsinError
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.engine.loop import MaintenanceTask
from tocsin.node.databases import sqlite_path
from tocsin.node.settings import Settings
from tocsin.node.watchdog_reasons import WatchdogStore, is_empty
from tocsin.store.sqlite.automatic_backups import BackupFolder, BackupsBeside

log = structlog.stdlib.get_logger("tocsin.store")

CHECK_INTERVAL: Millis = MINUTE
RETRY_INTERVAL: Millis = 10 * MINUTE
MAX_AGE: Millis = DAY - CHECK_INTERVAL // 2
"""Slightly under a day, so that the backups do not come a little later each day."""


def find_backup_folder(settings: Settings) -> BackupFolder | None:
    """Return where a node keeps its daily backups, if it makes any."""
    path = sqlite_path(settings.database)
    if path is None or settings.backup_dir == "off":
        return None
    if settings.backup_dir:
        return BackupFolder(path, Path(settings.backup_dir))
    return None if settings.demo else BackupsBeside(path)


def check_backups(settings: Settings) -> CheckResult:
    """Name the newest daily backup, or say why there is none."""
    if (path := sqlite_path(settings.database)) is None:
        return CheckResult(skipped=True, detail="back up PostgreSQL with pg_dump")
    if (backups := find_backup_folder(settings)) is None:
        return CheckResult(skipped=True, detail="this node makes none; see TOCSIN_BACKUP_DIR")
    if Path(path).exists() and (shortage := backups.find_shortage()):
        problem = f"the next daily backup does not fit into {backups.folder}: {shortage}"
        remedy = "make room, or set TOCSIN_BACKUP_DIR to a directory on another disk, or to off"
        return CheckResult(findings=[Finding(code="no_backup", problem=problem, remedy=remedy)])
    if newest := max(backups.list_backups(), default=None):
        return CheckResult(detail=f"the newest is {newest}")
    return CheckResult(skipped=True, detail="none yet; they begin with the first job or monitor")


class DailyBackup:
    """Makes a backup whenever the directory has none of the last day."""

    def __init__(self, backups: BackupFolder, store: WatchdogStore) -> None:
        self._backups = backups
        self._store = store
        self._problems: list[Problem] = []
        self._error_type: type | None = None

    def maintenance_task(self) -> MaintenanceTask:
        """Return the periodic task, which does not run while a restored database is held.

        In a replicated cluster, each node backs up its own copy.
        """
        return MaintenanceTask(
            name="backup",
            interval=lambda: (RETRY_INTERVAL if self._problems else CHECK_INTERVAL) / SECOND,
            step=self.step,
            on_followers=True,
        )

    def problems(self, _now: Millis) -> list[Problem]:
        """Return the problem of the last attempt, if it failed."""
        return self._problems

    async def step(self, now: Millis) -> None:
        """Make a backup if one is due."""
        try:
            if await self._is_due(now) and (file := await self._back_up(now)):
                log.info("backup.made", file=str(file))
        except (TocsinError, OSError) as error:
            log.error("backup.failed", error=str(error))  # noqa: TRY400  # a traceback would not help
            # The text names a new file each time, which would edit the incident's messages.
            if type(error) is not self._error_type:
                self._error_type, self._problems = type(error), [self._describe(error)]
        else:
            self._error_type, self._problems = None, []

    async def _is_due(self, now: Millis) -> bool:
        backups = self._backups

        def is_wanted() -> bool:
            backups.make_room()
            return not backups.has_backup_within(MAX_AGE, now)

        if not await asyncio.to_thread(is_wanted):
            return False
        # A backup of an empty database would displace a good one, or delay the first useful one.
        return not await is_empty(self._store, now)

    async def _back_up(self, now: Millis) -> Path | None:
        stopped = threading.Event()

        def interrupt_if_stopped(_phase: str, _done: float | None) -> None:
            if stopped.is_set():
                raise KeyboardInterrupt  # The backup cleans up as it does after Ctrl-C.

        def work() -> Path | None:
            with suppress(KeyboardInterrupt):
                return self._backups.add_backup(MAX_AGE, now, interrupt_if_stopped)
            return None

        try:
            return await asyncio.to_thread(work)
        finally:
            stopped.set()

    def _describe(self, error: Exception) -> Problem:
        reason = error.strerror if isinstance(error, OSError) else None
        return BACKUP_FAILING.problem(
            "daily",
            cause=f"The backup to {self._backups.folder} failed: {reason or error}",
            remedy="Check that the node can create and write that directory and that it has room, "
            "or set another in TOCSIN_BACKUP_DIR. The node tries again every 10 minutes, and keeps "
            "the earlier backups.",
        )
