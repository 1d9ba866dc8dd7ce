"""Deciding which adopted lines can go back to cron. This changes nothing."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from tocsin.standalone.adopt.command_files import Origin, file_path, read_origins, staged_commands
from tocsin.standalone.adopt.drift import Cron
from tocsin.standalone.adopt.plan import CrontabPlan, Line
from tocsin.standalone.cron.crontabs import disabled_lines, enable_lines, find_crontabs
from tocsin.standalone.cron.lines import CronLine, read_lines
from tocsin.standalone.runner.config import Command
from tocsin.standalone.runner.files import ConfigFiles


def plan_undo(names: Sequence[str], files: ConfigFiles) -> list[CrontabPlan]:
    """Plan to give the adopted lines of the named crontabs, or of all, back to cron."""
    origins, cron = read_origins(files), Cron.read()
    plans = {
        crontab: CrontabPlan(crontab, crontab.read(), staged_commands(origins, crontab))
        for crontab in find_crontabs(names)
    }
    for plan in plans.values():
        _add_disabled_lines(plan, origins, files)
    found = {line.command for plan in plans.values() for line in plan.lines}
    for command, origin in origins.items():
        if command not in found and not origin.staged and (origin.crontab in plans or not names):
            plan = plans.setdefault(origin.crontab, CrontabPlan(origin.crontab))
            plan.lines.append(Line(0, origin.line, command))
    for plan in plans.values():
        text = enable_lines(plan.text, {line.command for line in plan.lines})
        restored = {line.number: line for line in read_lines(text, plan.crontab.user)}
        for line in plan.moving:
            line.has_returned = bool(cron.find_duplicates(origins[line.command]))
            _compare(line, restored.get(line.number), files)
    _keep_parents([line for plan in plans.values() for line in plan.moving], files)
    return list(plans.values())


def _add_disabled_lines(
    plan: CrontabPlan, origins: Mapping[str, Origin], files: ConfigFiles
) -> None:
    for number, command, text in disabled_lines(plan.text):
        plan.lines.append(line := Line(number, text, command))
        # A system crontab may have been renamed, but no user can claim another's command.
        if command not in origins or origins[command].crontab.user != plan.crontab.user:
            line.fail(
                f"{file_path(files, command)} is gone, invalid, without its first lines, or has "
                "other commands; make sure that no job runs this line, and enable it by hand"
            )


def _compare(line: Line, restored: CronLine | None, files: ConfigFiles) -> None:
    if line.has_returned:
        line.differences = ["cron has a new line for it, so the old one is not restored"]
    elif restored is None:
        line.fail(
            "the crontab has lost this line, so its job keeps running; put the line back and "
            f"repeat this command, or delete {file_path(files, line.command)}"
        )
    elif changed := _list_changes(restored, files.config.commands[line.command]):
        line.differences = [f"cron will not have the job's changed {', '.join(changed)}"]


def _list_changes(line: CronLine, command: Command) -> list[str]:
    def plain(script: str) -> str:
        """Undo what the conversion does to percent signs and date tests."""
        return re.sub(r"[\s\\]", "", script).replace("||exit$(($?>1));", "&&")

    is_same = {
        "command": plain(command.script or "") == plain(line.command),
        "schedule": command.job.get("schedule", {}).get("cron") == line.when.lstrip("-"),
        "user": command.user == line.user,
        "variables": all(
            line.settings.get(name, text) == text for name, text in command.env.items()
        ),
        **dict.fromkeys(command.job.keys() & {"after", "on_failure", "pool"}, False),
        "timeout": command.timeout is None,
        "directory": command.directory is None,
    }
    return [name for name, same in is_same.items() if not same]


def _keep_parents(lines: Sequence[Line], files: ConfigFiles) -> None:
    for child, command in files.config.commands.items():
        parents = {str(name).rpartition(".")[2] for name in command.job.get("after", ())}
        for line in lines:
            if line.command and line.command.rpartition(".")[2] in parents:
                line.fail(f"{child} runs after it; first change {files.locate(child)}")
