"""Handing lines from cron to the runner and back, between two of cron's minutes."""

from __future__ import annotations

import os
import signal
import tempfile
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tocsin.files import write_private_file
from tocsin.standalone.adopt.command_files import file_path, pause_command, write_command
from tocsin.standalone.adopt.plan import CrontabPlan
from tocsin.standalone.adopt.server import Server
from tocsin.standalone.cron.crontabs import disable_lines, enable_lines, remove_lines
from tocsin.standalone.runner.failure import Failed
from tocsin.standalone.runner.files import ConfigFiles

BACKUPS = Path("/var/backups/tocsin")

STAGING_TIMEOUT = 30
PAUSE_TIMEOUT = 8
"""Seconds that the server has to store new jobs, and to pause those that go back."""

FIRST_SECOND = 8
"""The second of a minute by which cron and the runner have started what was due in it."""
LAST_SECOND = 38
"""The second from which too little of a minute is left to begin a handover."""
ROLLBACK_SECONDS = 7
"""How long before the next minute a line returns to cron if its job is still unconfirmed."""

_UNCONFIRMED = "the server has not confirmed its job; check the service: tocsin runner setup"


def back_up(plans: Sequence[CrontabPlan], files: ConfigFiles) -> Path:
    """Copy the crontabs and command files that will change into a new directory."""
    BACKUPS.mkdir(parents=True, exist_ok=True)
    directory = Path(tempfile.mkdtemp(prefix=time.strftime("%Y%m%d-%H%M%S-"), dir=BACKUPS))
    for plan in plans:
        name = plan.crontab.name.strip("/").replace("/", "-")
        write_private_file(directory / f"{name}.crontab", os.fsencode(plan.text))
        for command in (*plan.staged, *(line.command for line in plan.moving)):
            if (path := file_path(files, command)).exists():
                write_private_file(directory / path.name, path.read_bytes())
    return directory


def move_to_runner(plans: Sequence[CrontabPlan], files: ConfigFiles, server: Server) -> int:
    """Move the planned lines, and return the Unix time from which their jobs run.

    A line that could not move gets an obstacle, and cron keeps running it.
    """
    for plan in plans:
        _stage(plan, files)
    commands = [line.command for plan in plans for line in plan.lines if line.command]
    confirmed = server.confirm(files, commands, "paused", STAGING_TIMEOUT)
    for plan in plans:
        _leave_in_cron(plan, files, confirmed, _UNCONFIRMED)
    if not _moving_commands(plans):
        return 0
    with _between_minutes(files) as starts_at:
        confirmed = set()
        try:
            for plan in plans:
                _activate(plan, files, starts_at)
            timeout = starts_at - ROLLBACK_SECONDS - time.time()
            confirmed = server.confirm(files, _moving_commands(plans), "active", timeout)
        finally:
            with ExitStack() as rollbacks:  # One that fails does not stop the others.
                for plan in plans:
                    rollbacks.callback(_leave_in_cron, plan, files, confirmed, _UNCONFIRMED)
    return starts_at


def move_to_cron(plans: Sequence[CrontabPlan], files: ConfigFiles, server: Server | None) -> int:
    """Give the planned lines back, and return the Unix time from which cron runs them."""
    returned: list[str] = []
    with _between_minutes(files) as starts_at:
        try:
            for plan in plans:
                commands = {*plan.staged, *_moving_commands([plan])}
                try:
                    _enable_in_cron(plan, commands)
                    returned += commands
                except (Failed, OSError) as error:
                    for line in plan.moving:
                        line.fail(str(error))
            if server:  # It would warn about jobs that disappear while they are active.
                for command in returned:
                    pause_command(files, command)
                server.confirm(files, returned, "paused", PAUSE_TIMEOUT)
        finally:
            _remove_files(files, returned)
    return starts_at


def _stage(plan: CrontabPlan, files: ConfigFiles) -> None:
    lines = {line.command: line for line in plan.lines if line.command}
    _give_back(plan, files, set(plan.staged) - set(lines))
    files.directory.mkdir(exist_ok=True)
    for command, line in lines.items():
        write_command(file_path(files, command), plan.origin_of(line), line.table, None)


def _activate(plan: CrontabPlan, files: ConfigFiles, starts_at: int) -> None:
    if not plan.moving:
        return
    try:
        text = _read_unchanged(plan)
        plan.crontab.write(disable_lines(text, {line.number: line.command for line in plan.moving}))
        for line in plan.moving:
            write_command(
                file_path(files, line.command), plan.origin_of(line), line.table, starts_at
            )
    except (Failed, OSError) as error:
        _leave_in_cron(plan, files, (), str(error))


def _read_unchanged(plan: CrontabPlan) -> str:
    text = enable_lines(plan.crontab.read(), plan.staged)
    if text != enable_lines(plan.text, plan.staged):
        raise Failed("the crontab was edited in the meantime; run this command again")
    return text


def _leave_in_cron(
    plan: CrontabPlan, files: ConfigFiles, confirmed: Collection[str], reason: str
) -> None:
    """Roll back the moving lines that are not ``confirmed``."""
    lines = [line for line in plan.moving if line.command not in confirmed]
    _give_back(plan, files, [line.command for line in lines])
    for line in lines:
        line.fail(reason)


def _give_back(plan: CrontabPlan, files: ConfigFiles, commands: Collection[str]) -> None:
    """Let cron run these lines. This needs no server: a runner starts only what its files have."""
    if commands:
        _enable_in_cron(plan, commands)
        _remove_files(files, commands)


def _enable_in_cron(plan: CrontabPlan, commands: Collection[str]) -> None:
    text = ""
    with suppress(FileNotFoundError):  # The user has just removed the crontab.
        text = plan.crontab.read()
    doubled = {line.command for line in plan.lines if line.has_returned}.intersection(commands)
    if (enabled := enable_lines(remove_lines(text, doubled), commands)) != text:
        plan.crontab.write(enabled)


def _remove_files(files: ConfigFiles, commands: Collection[str]) -> None:
    for command in commands:
        file_path(files, command).unlink(missing_ok=True)


def _moving_commands(plans: Sequence[CrontabPlan]) -> list[str]:
    return [line.command for plan in plans for line in plan.moving]


@contextmanager
def _between_minutes(files: ConfigFiles) -> Iterator[int]:
    """Wait for the middle of a minute, ignore signals, and yield the Unix time of the next one."""
    while not FIRST_SECOND <= (second := time.time() % 60) < LAST_SECOND:
        wait = (FIRST_SECOND - second) % 60
        print(f"Waiting {wait:.0f} s, to switch between two of cron's minutes.", flush=True)
        time.sleep(wait + 0.1)
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP)
    handlers = {number: signal.signal(number, signal.SIG_IGN) for number in numbers}
    try:
        write_private_file(files.handover_mark, b"")
        yield (int(time.time()) // 60 + 1) * 60
        files.handover_mark.unlink()
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
