"""Deciding which lines of the crontabs can move. This changes nothing."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from tocsin.standalone.adopt.command_files import adopted_commands, file_path, staged_commands
from tocsin.standalone.adopt.cron_session import read_cron_session
from tocsin.standalone.adopt.crontabs import (
    HostCrontab,
    disabled_lines,
    enable_lines,
    find_crontabs,
    is_cronie,
)
from tocsin.standalone.adopt.server import Server
from tocsin.standalone.runner.check import check_command
from tocsin.standalone.runner.config import Command, parse_config
from tocsin.standalone.runner.failure import Failed
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.policy import NotStarted, Policy
from tocsin.standalone.runner.schedules import read_schedules
from tocsin.standalone.timezone import system_timezone


@dataclass
class Line:
    """A line of a crontab. With both a ``command`` and an ``obstacle``, it gets a paused job."""

    number: int
    text: str
    command: str = ""
    """The name of the command that replaces it."""
    table: str = ""
    """That command in TOML."""
    obstacle: str = ""
    """Why it stays in cron."""
    failed: bool = False
    """Whether it should have moved, so that the command must not exit with 0."""

    def fail(self, reason: str) -> None:
        """Leave the line as it is, without a job."""
        self.command, self.obstacle, self.failed = "", reason, True


@dataclass
class CrontabPlan:
    """What happens to one crontab."""

    crontab: HostCrontab
    text: str = ""
    """The crontab as it was read."""
    staged: Sequence[str] = ()
    """The staged commands of an earlier adoption, which this one replaces."""
    lines: list[Line] = field(default_factory=list)
    obstacle: str = ""
    """Why all of it stays in cron."""

    @property
    def moving(self) -> list[Line]:
        """The lines that change hands."""
        return [line for line in self.lines if not line.obstacle]


def plan_adoption(
    names: Sequence[str], choices: Mapping[str, Any], files: ConfigFiles, server: Server
) -> list[CrontabPlan]:
    """Plan the move of the named crontabs, or of all; ``choices`` go to the server's converter."""
    request = {**_describe_host(), **choices}
    taken = set(files.config.commands)
    plans = [CrontabPlan(crontab) for crontab in find_crontabs(names)]
    for plan in plans:
        try:
            plan.text = plan.crontab.read()
            plan.obstacle = plan.crontab.find_obstacle(plan.text, named=bool(names))
        except Failed as error:  # such as that of a deleted user
            plan.obstacle = str(error)
        if not plan.obstacle:
            plan.staged = staged_commands(files, plan.crontab)
            try:
                _convert(plan, request, taken - set(plan.staged), files, server)
            except Failed as error:
                raise Failed(f"{plan.crontab}: {error}") from None
        taken.update(line.command for line in plan.lines if line.command)
    return plans


def _describe_host() -> dict[str, Any]:
    zone = system_timezone()
    if not zone and (time.timezone or time.daylight):
        raise Failed("this host's time zone has no name; run: timedatectl set-timezone ZONE")
    session = read_cron_session(int(time.time() * 1_000))
    return {
        "timezone": zone or "UTC",
        "environment": session.environment,
        "expired_users": list(session.expired_users),
        "cronie": is_cronie(),
    }


def _convert(
    plan: CrontabPlan,
    request: Mapping[str, Any],
    taken: set[str],
    files: ConfigFiles,
    server: Server,
) -> None:
    # A line is disabled while its command is staged only if an adoption was killed at that point.
    text = os.fsencode(enable_lines(plan.text, plan.staged)).decode(errors="replace")
    body = {**request, "text": text, "user": plan.crontab.user, "taken": sorted(taken)}
    running = {
        _identify(command): name for name, command in files.config.commands.items() if name in taken
    }
    texts = text.split("\n")
    for found in server.call("crontab", body)["lines"]:
        number, name = found["number"], found["command"]
        line = Line(number, texts[number - 1], name, found["table"], found["obstacle"])
        plan.lines.append(line)
        if not name:
            continue
        draft = ConfigFiles(files.path)
        draft.config = parse_config(line.table)
        if twin := running.get(_identify(draft.config.commands[name])):
            line.fail(f"it runs twice, here and as {twin} in {files.locate(twin)}; remove one")
        elif name in taken or (name not in plan.staged and file_path(files, name).exists()):
            line.fail(f"the name {name} is in use in {files.directory}")
        else:
            _check(line, draft, server)


def _identify(command: Command) -> tuple[object, ...]:
    cron = str(command.job.get("schedule", {}).get("cron"))
    return cron, command.script, command.stdin, command.user, *sorted(command.env.items())


def _check(line: Line, draft: ConfigFiles, server: Server) -> None:
    """Leave a line in cron if ``tocsin runner --check`` would reject its command."""
    try:
        check_command(Policy(draft, free_form=False), line.command)
    except NotStarted as error:  # Cron cannot run it either.
        line.command, line.obstacle = "", str(error)
        return
    if errors := server.call("check", {"schedules": read_schedules(draft)})["schedule_errors"]:
        line.fail("; ".join(f"{error['field']} {error['message']}".strip() for error in errors))


def plan_undo(names: Sequence[str], files: ConfigFiles) -> list[CrontabPlan]:
    """Plan to give the adopted lines of the named crontabs, or of all, back to cron."""
    plans = []
    for crontab in find_crontabs(names):
        try:
            plan = CrontabPlan(crontab, crontab.read(), staged_commands(files, crontab))
        except Failed as error:
            plan = CrontabPlan(crontab, obstacle=str(error))
        adopted = adopted_commands(files, crontab)
        for number, name, text in disabled_lines(plan.text):
            line = Line(number, text, name)
            if name not in adopted:  # It may run under another name.
                line.fail(
                    f"{file_path(files, name)} is gone, or has lost its first line, or has other "
                    "commands; make sure that no job runs this line, and enable it by hand"
                )
            plan.lines.append(line)
        plans.append(plan)
    return plans
