"""Deciding which lines of the crontabs can move. This changes nothing."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from tocsin.standalone.adopt.command_files import Origin, file_path, read_origins, staged_commands
from tocsin.standalone.adopt.cron_session import read_cron_session
from tocsin.standalone.adopt.obstacles import find_obstacle
from tocsin.standalone.adopt.server import Server
from tocsin.standalone.cron.crontabs import (
    HostCrontab,
    enable_lines,
    find_crontabs,
    is_cronie,
)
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
    taken, origins = set(files.config.commands), read_origins(files)
    plans = [CrontabPlan(crontab, crontab.read()) for crontab in find_crontabs(names)]
    for plan in plans:
        plan.obstacle = find_obstacle(plan.crontab, plan.text, named=bool(names))
        if plan.obstacle:
            continue
        plan.staged = staged_commands(origins, plan.crontab)
        taken -= set(plan.staged)
        plan.lines = _convert(plan, {**request, "taken": sorted(taken)}, server)
        for line in filter(lambda line: line.command, plan.lines):
            name, draft = line.command, ConfigFiles(files.path)
            draft.config = parse_config(line.table)
            origin = Origin(plan.crontab, line.text, staged=False)
            if twin := _find_twin(draft.config.commands[name], origin, files, origins):
                line.fail(
                    f"it may run twice, here and as {twin} in {files.locate(twin)}; remove one, "
                    "or end this line with a comment if it is other work"
                )
            elif name in taken or (name not in plan.staged and file_path(files, name).exists()):
                line.fail(f"the name {name} is in use in {files.directory}")
            else:
                _check(line, draft, server)
        taken.update(plan.staged, (line.command for line in plan.lines if line.command))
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


def _convert(plan: CrontabPlan, request: Mapping[str, Any], server: Server) -> list[Line]:
    # A line is disabled while its command is staged only if an adoption was killed at that point.
    text = os.fsencode(enable_lines(plan.text, plan.staged)).decode(errors="replace")
    try:
        found = server.call("crontab", {**request, "text": text, "user": plan.crontab.user})
    except Failed as error:
        raise Failed(f"{plan.crontab}: {error}") from None
    texts = ["", *text.split("\n")]
    return [
        Line(
            line["number"], texts[line["number"]], line["command"], line["table"], line["obstacle"]
        )
        for line in found["lines"]
    ]


def _find_twin(
    new: Command, origin: Origin, files: ConfigFiles, origins: Mapping[str, Origin]
) -> str:
    """Return a command of the runner that may already do the work of a line."""
    for name, old in files.config.commands.items():
        if name in origins and origins[name].staged:
            continue
        # A command without a schedule may have a job on the server.
        cron = old.job.get("schedule", {}).get("cron")
        if origins.get(name) == origin or (
            (old.script, old.stdin, old.user or "root") == (new.script, new.stdin, new.user)
            and cron in (None, new.job["schedule"]["cron"])
        ):
            return name
    return ""


def _check(line: Line, draft: ConfigFiles, server: Server) -> None:
    """Leave a line in cron if ``tocsin runner --check`` would reject its command."""
    try:
        check_command(Policy(draft, free_form=False), line.command)
    except NotStarted as error:  # Cron cannot run it either.
        line.command, line.obstacle = "", str(error)
        return
    if errors := server.call("check", {"schedules": read_schedules(draft)})["schedule_errors"]:
        line.fail("; ".join(f"{error['field']} {error['message']}".strip() for error in errors))
