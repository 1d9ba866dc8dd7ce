"""Deciding which adopted lines can go back to cron. This changes nothing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from tocsin.standalone.adopt.command_files import Origin, file_path, read_origins, staged_commands
from tocsin.standalone.adopt.plan import CrontabPlan, Line
from tocsin.standalone.cron.crontabs import disabled_lines, find_crontabs
from tocsin.standalone.runner.files import ConfigFiles


def plan_undo(names: Sequence[str], files: ConfigFiles) -> list[CrontabPlan]:
    """Plan to give the adopted lines of the named crontabs, or of all, back to cron."""
    origins = read_origins(files)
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
            _add_unmarked_line(plan, command, origin, files)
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


def _add_unmarked_line(plan: CrontabPlan, command: str, origin: Origin, files: ConfigFiles) -> None:
    """Handle a command whose crontab was restored or replaced."""
    texts = plan.text.split("\n")
    number = texts.index(origin.line) + 1 if origin.line in texts else 0
    plan.lines.append(line := Line(number, origin.line, command))
    if not number:
        line.fail(
            "the crontab has lost this line, so its job keeps running; put the line back and "
            f"repeat this command, or delete {file_path(files, command)}"
        )


def _keep_parents(lines: Sequence[Line], files: ConfigFiles) -> None:
    for child, command in files.config.commands.items():
        parents = {str(name).rpartition(".")[2] for name in command.job.get("after", ())}
        for line in lines:
            if line.command and line.command.rpartition(".")[2] in parents:
                line.fail(f"{child} runs after it; first change {files.locate(child)}")
