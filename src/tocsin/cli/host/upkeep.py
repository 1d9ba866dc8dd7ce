"""``tocsin database backup`` and ``compact``, for a SQLite file."""

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.parameters import ServerDatabase
from tocsin.cli.display.output import print_line, print_note
from tocsin.domain.errors import Conflict, InvalidInput, NotFound, TocsinError

if TYPE_CHECKING:
    from tocsin.node.settings import Settings

PROGRESS_INTERVAL = 2.0
"""Seconds between two lines of progress."""


def backup(
    file: Annotated[Path, typer.Argument(help="The new file.")], database: ServerDatabase = None
) -> None:
    """Back up a SQLite database while nodes run, and verify the backup."""
    from tocsin.store.sqlite.backup_and_compaction import back_up, format_mib

    settings, path = sqlite_database(
        database,
        'Run pg_dump --format=custom --file=tocsin.dump "$TOCSIN_DATABASE", which works while '
        "nodes run. Keep the master key too, apart from the dump.",
    )
    if not file.parent.is_dir():
        raise CommandFailed(f"there is no directory {file.parent}", exit_code=ExitCode.NOT_FOUND)
    with failing_with("No backup was made."), interrupting_on_termination():
        size = back_up(path, file, ProgressPrinter())
    print_line(f"backed up {path} to {file} ({format_mib(size)}) and verified it")
    key = Path(settings.secret_key_file or f"{path}.key").absolute()
    where = key if settings.secret_key is None and key.exists() else "TOCSIN_SECRET_KEY"
    print_line(f"The backup does not hold the master key, which is in {where}.")
    print_line("Without it, secrets and channels cannot be restored: keep a copy elsewhere.")


def compact(database: ServerDatabase = None) -> None:
    """Shrink a SQLite file after history was deleted."""
    from tocsin.node.databases import is_replica
    from tocsin.store.sqlite import backup_and_compaction as upkeep

    settings, path = sqlite_database(
        database,
        "PostgreSQL needs no compaction: autovacuum makes the space of expired history "
        "reusable. VACUUM FULL would stop all jobs while it runs.",
    )
    with failing_with("Nothing was changed."):
        if is_replica(settings.database):
            from tocsin.node.replication.directory import NodeDirectory

            remedy = "stop it while the others run, compact, and start it again"
            with NodeDirectory(settings.database).locked(remedy):
                before, after = upkeep.compact(path, ProgressPrinter(), is_unused=True)
        else:
            before, after = upkeep.compact(path, ProgressPrinter())
    print_line(f"compacted {path} from {upkeep.format_mib(before)} to {upkeep.format_mib(after)}")


def sqlite_database(database: str | None, advice: str) -> tuple[Settings, str]:
    """Return the settings and the file's path; fail with ``advice`` on PostgreSQL."""
    from tocsin.cli.host.settings import effective_settings, invalid_settings_error
    from tocsin.node.databases import sqlite_path

    settings = effective_settings({} if database is None else {"database": database})
    try:
        path = sqlite_path(settings.database)
    except InvalidInput as error:
        raise invalid_settings_error(error) from None
    if path is None:
        raise CommandFailed("this command is for SQLite", exit_code=ExitCode.USAGE, hint=advice)
    return settings, path


@contextmanager
def failing_with(hint: str) -> Iterator[None]:
    """Report an error of the block with an exit code, and with a hint about what it has left."""
    try:
        yield
    except (TocsinError, OSError) as error:
        codes = {Conflict: ExitCode.CONFLICT, NotFound: ExitCode.NOT_FOUND}
        code = codes.get(type(error), ExitCode.FAILED)
        raise CommandFailed(str(error), exit_code=code, hint=hint) from error


@contextmanager
def interrupting_on_termination() -> Iterator[None]:
    """Treat SIGTERM and SIGHUP like Ctrl-C, so that the block cleans up. ``nohup`` still works."""
    is_main = threading.current_thread() is threading.main_thread()
    fatal = [
        number
        for number in signal.Signals
        if is_main and number.name in {"SIGTERM", "SIGHUP"}
        if signal.getsignal(number) is signal.SIG_DFL
    ]
    for number in fatal:
        signal.signal(number, signal.default_int_handler)
    try:
        yield
    finally:
        for number in fatal:
            signal.signal(number, signal.SIG_DFL)


class ProgressPrinter:
    """Prints each phase, and its progress while it lasts."""

    def __init__(self) -> None:
        self._phase = ""
        self._started = self._printed = 0.0

    def __call__(self, phase: str, done: float | None) -> None:
        """Report that a phase goes on, and which share of it is ``done``."""
        now = time.monotonic()
        if phase != self._phase:
            self._phase, self._started, self._printed = phase, now, now
            print_note(phase)
        elif now - self._printed >= PROGRESS_INTERVAL:
            self._printed = now
            share = "" if done is None else f"{min(done, 0.99):.0%} after "
            print_note(f"{phase}: {share}{now - self._started:.0f} s")
