"""Import each line of a crontab as a command job that runs it as cron would."""

import re

from tocsin.importers.discovery.conditions import adapt_shell_conditions
from tocsin.importers.discovery.crontab import Crontab, scan_crontab
from tocsin.importers.discovery.results import Machine, ScheduledCommand
from tocsin.importers.discovery.rewrite import find_monitor_name, split_cron_stdin
from tocsin.importers.errors import Untranslatable
from tocsin.importers.names import NameAllocator, name_from_command
from tocsin.importers.results import ImportCollector

_NOT_VARIABLES = frozenset({"SHELL", "LOGNAME", "CRON_TZ", "RANDOM_DELAY"})
"""Crontab settings that are not exported: they become job fields, or cron ignores them."""


def read_crontab_commands(table: Crontab, collector: ImportCollector) -> None:
    """Import the lines of a crontab as command jobs."""
    collector.field_names = {"schedule": "its schedule"}
    options = collector.options
    machine = Machine(host="", zone=options.zone, program="", server=None, now=options.now)
    source = scan_crontab(table, NameAllocator(""), machine, rewrite=False)
    collector.warnings += source.warnings
    for line in source.found:
        with collector.skip_on_error(line.location):
            _add_job(line, collector)
    for skipped in source.skipped:
        collector.skip(skipped.location, skipped.reason)


def _add_job(line: ScheduledCommand, collector: ImportCollector) -> None:
    if line.schedule is None:
        raise Untranslatable("it runs when the machine starts; leave it in cron")
    command, warnings = adapt_shell_conditions(line.command)
    script, standard_input = split_cron_stdin(command)
    comments = [line.comment, *warnings]
    if "\\\\" in script:
        comments.append("\\\\ stays two backslashes, as in cronie; Debian's cron reads it as one")
    if standard_input:
        comments.append("as in cron, the text after the first % is the command's standard input")
    if line.settings.get("MAILTO"):
        comments.append("output is stored instead of mailed; an email channel reports failures")
    user = line.user or collector.options.user or collector.options.current_user
    if not line.user and not collector.options.user:
        comments.append(f"it runs as {user}; pass --user if this is another user's crontab")
    collector.add_command_job(
        line.location,
        find_monitor_name(script) or name_from_command(line.command),
        {
            "script": script.replace("\\%", "%"),
            "shell": line.settings.get("SHELL"),
            "user": user,
            "env": {key: one for key, one in line.settings.items() if key not in _NOT_VARIABLES},
            "stdin": _decode_standard_input(standard_input[1:]),
            "keep_background": True,
        },
        *comments,
        schedule=dict(line.schedule),
        retry={"max_attempts": 1},
    )


def _decode_standard_input(text: str) -> str:
    """Decode a cron command's standard input, in which an unescaped ``%`` is a line break."""
    text = re.sub(r"\\%|%", lambda found: "\n" if found[0] == "%" else "%", text)
    return f"{text}\n" if text and not text.endswith("\n") else text
