"""Deciding which lines of the crontabs can move. This changes nothing."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from tocsin.standalone.adopt.command_files import Origin, file_path, read_origins, staged_commands
from tocsin.standalone.adopt.cron_session import find_pam_service, read_cron_session
from tocsin.standalone.adopt.differences import find_differences, find_status_problems
from tocsin.standalone.adopt.drift import Cron
from tocsin.standalone.adopt.obstacles import find_obstacle
from tocsin.standalone.adopt.server import Server
from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.cron.crontabs import (
    HostCrontab,
    enable_lines,
    find_crontabs,
    is_cronie,
)
from tocsin.standalone.cron.lines import CronLine, read_lines
from tocsin.standalone.runner.check import check_command
from tocsin.standalone.runner.config import Command, parse_config
from tocsin.standalone.runner.failure import Failed
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.policy import NotStarted, Policy
from tocsin.standalone.runner.schedules import read_schedules
from tocsin.standalone.timezone import system_timezone
from tocsin.standalone.watch.cron_results import find_shell
from tocsin.standalone.watch.line_keys import find_free_name, find_line_job, name_job

CONVERSION_TIMEOUT = 120
"""Seconds. A busy server may first have to start a worker."""


@dataclass
class Line:
    """A line of a crontab."""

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
    differences: Sequence[str] = ()
    """What will not be as it was, or may bring the line back."""
    has_misleading_status: bool = False
    """Whether it hides its failures or has a guard."""
    siblings: Sequence[str] = ()
    has_returned: bool = False
    """In an undo: whether cron already has a line for its work."""

    def require_consent(self, accepted: Sequence[str]) -> None:
        """Leave a line that has differences as it is, unless ``--accept`` names it."""
        if self.differences and not self.obstacle and self.command not in accepted:
            advice = f"To move it anyway, pass --accept {self.command}"
            self.command, self.obstacle = "", f"{'; '.join(self.differences)}. {advice}"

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

    def origin_of(self, line: Line) -> Origin:
        """Return what a command's file records about its line."""
        return Origin(self.crontab, line.text, staged=False, siblings=line.siblings)


def plan_adoption(
    names: Sequence[str], choices: Mapping[str, Any], files: ConfigFiles, server: Server
) -> list[CrontabPlan]:
    """Plan the move of the named crontabs, or of all; ``choices`` go to the server's converter."""
    request = {**_describe_host(), **choices}
    taken, origins = set(files.config.commands), read_origins(files)
    plans = [CrontabPlan(crontab, crontab.read()) for crontab in find_crontabs(names)]
    cron = Cron.read()
    returned = {
        (crontab, line.number): name
        for name, origin in origins.items()
        if not origin.staged
        for crontab, line in cron.find_duplicates(origin)
    }
    for plan in plans:
        plan.obstacle = find_obstacle(plan.crontab, plan.text, named=bool(names))
        if plan.obstacle:
            continue
        plan.staged = staged_commands(origins, plan.crontab)
        taken -= set(plan.staged)
        # A line is disabled while its command is staged only if an adoption was killed then.
        text = os.fsencode(enable_lines(plan.text, plan.staged)).decode(errors="replace")
        plan.lines = _convert(plan, text, {**request, "taken": sorted(taken)}, server)
        parsed = {line.number: line for line in read_lines(text, plan.crontab.user)}
        _name_lines(plan, parsed, taken, origins)
        for line in filter(lambda line: line.command, plan.lines):
            name, draft = line.command, ConfigFiles(files.path)
            draft.config = parse_config(line.table)
            command = draft.config.commands[name]
            _describe(line, plan, command, cron, find_shell(parsed[line.number]))
            if other := returned.get((plan.crontab, line.number)) or _find_duplicate(
                command, files, origins
            ):
                line.fail(
                    f"it may run twice, here and as {other} in {files.locate(other)}; remove one, "
                    "or end this line with '# other work'"
                )
            elif name not in plan.staged and file_path(files, name).exists():
                line.fail(f"the name {name} is in use in {files.directory}")
            else:
                _check(line, draft, server)
        taken.update(plan.staged, (line.command for line in plan.lines if line.command))
    return plans


def _name_lines(
    plan: CrontabPlan,
    parsed: Mapping[int, CronLine],
    taken: Collection[str],
    origins: Mapping[str, Origin],
) -> None:
    """Name the commands as the watcher names lines. One that is staged keeps its name."""
    used, staged = {*taken, *plan.staged}, list(plan.staged)
    for line in filter(lambda line: line.command, plan.lines):
        source = parsed[line.number]
        if kept := next((name for name in staged if origins[name].line == line.text), ""):
            staged.remove(kept)
            line.command = kept
        else:
            # A line that reports through "tocsin exec" is named after its monitor.
            own = (
                ""
                if find_monitor_names(source.command)
                else name_job(find_line_job(source), source.label)
            )
            line.command = find_free_name(own or line.command, used)
        used.add(line.command)
        key = json.dumps(line.command) if "." in line.command else line.command
        line.table = re.sub(r"(?m)^\[commands\..*", f"[commands.{key}]", line.table, count=1)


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
        "pam": find_pam_service(),
    }


def _convert(
    plan: CrontabPlan, text: str, request: Mapping[str, Any], server: Server
) -> list[Line]:
    try:
        found = server.call(
            "crontab", {**request, "text": text, "user": plan.crontab.user}, CONVERSION_TIMEOUT
        )
    except Failed as error:
        raise Failed(f"{plan.crontab}: {error}") from None
    texts = ["", *text.split("\n")]
    return [
        Line(
            line["number"],
            texts[line["number"]],
            line["command"],
            table=line["table"],
            obstacle=line["obstacle"],
        )
        for line in found["lines"]
    ]


def _describe(line: Line, plan: CrontabPlan, command: Command, cron: Cron, shell: str) -> None:
    """Add what only the host knows about a line that the server has converted."""
    above = plan.text.split("\n")[: line.number - 1]
    found = find_differences(plan.crontab, above, command.script or "")
    problems = find_status_problems(command.script or "", shell)
    line.differences, line.obstacle = [*filter(None, [line.obstacle]), *found, *problems], ""
    line.has_misleading_status = bool(problems)
    line.siblings = [
        other.summary
        for crontab, other in cron.find_duplicates(plan.origin_of(line))
        if (crontab, other.number) != (plan.crontab, line.number)
    ]
    if above and above[-1].startswith("#") and above[-1].isprintable():
        line.table = f"{above[-1]}\n{line.table}"


def _find_duplicate(new: Command, files: ConfigFiles, origins: Mapping[str, Origin]) -> str:
    """Return a command of the runner that may already do the work of a line."""
    for name, old in files.config.commands.items():
        if name in origins and origins[name].staged:
            continue
        # A command without a schedule may have a job on the server.
        cron = old.job.get("schedule", {}).get("cron")
        if (old.script, old.stdin, old.user or "root") == (
            new.script,
            new.stdin,
            new.user,
        ) and cron in (None, new.job["schedule"]["cron"]):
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
