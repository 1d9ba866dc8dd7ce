"""The entries of a host's crontabs."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.cron.crontabs import (
    HostCrontab,
    find_crontabs,
    is_cronie,
    is_ignored_name,
    is_packaged,
)
from tocsin.standalone.cron.lines import CronLine, read_lines
from tocsin.standalone.cron.refusals import IGNORED_NAME, find_warning, is_backup
from tocsin.standalone.timezone import system_timezone
from tocsin.standalone.watch.cron_results import describe_hiding, find_run_limit, find_shell
from tocsin.standalone.watch.entries import Entry
from tocsin.standalone.watch.line_keys import assign_keys, find_line_job
from tocsin.standalone.watch.settings import Settings, matches

_DIRECTORIES = ("cron.hourly", "cron.daily", "cron.weekly", "cron.monthly", "cron.yearly")
_RUN_PARTS = re.compile(rf"\brun-parts .{{0,100}}/etc/({'|'.join(_DIRECTORIES)})\b")


class CronEntries:
    """Lists the lines of all crontabs."""

    def __init__(self, settings: Settings, keys: dict[str, list[str]]) -> None:
        self._settings = settings
        self._keys = keys
        self._is_cronie = is_cronie()
        self._inputs: object = None
        self._entries: list[Entry] = []
        self.problems: list[str] = []
        """The crontabs and scripts that cron refuses."""

    def read(self) -> list[Entry]:
        """Return the present entries, which are the same list while nothing has changed."""
        texts, self.problems = {}, []
        for crontab in find_crontabs():
            if matches(self._settings.exclude, crontab.name):
                continue
            with suppress(FileNotFoundError):
                text = crontab.read()
                if not crontab.is_ignored:
                    texts[crontab] = text
                if warning := find_warning(crontab, text):
                    self.problems.append(f"{crontab}: {warning}")
        scripts = {name: list(self._find_local_scripts(name)) for name in _DIRECTORIES}
        has_anacron = os.access("/usr/sbin/anacron", os.X_OK)
        if (inputs := (texts, scripts, has_anacron, system_timezone())) != self._inputs:
            lines = [
                (crontab, line)
                for crontab, text in texts.items()
                for line in read_lines(text, crontab.user)
            ]
            self._entries = [
                *self._convert([pair for pair in lines if not _RUN_PARTS.search(pair[1].command)]),
                *_list_directories(scripts, [line for _, line in lines], has_anacron=has_anacron),
            ]
            self._inputs = inputs
        return self._entries

    def _find_local_scripts(self, directory: str) -> Iterator[str]:
        """Yield those that ``run-parts`` runs, and add those that it ignores to the problems."""
        for path in sorted(Path("/etc", directory).glob("[!.]*")):
            if not (path.is_file() and os.access(path, os.X_OK)) or is_packaged(path):
                continue
            name = f"/etc/{directory}/{path.name}"
            is_excluded = matches(self._settings.exclude, name, directory)
            if not is_ignored_name(path.name):
                yield path.name
            elif not (is_excluded or is_backup(name)):
                self.problems.append(f"{name}: {IGNORED_NAME}")

    def _convert(self, lines: Sequence[tuple[HostCrontab, CronLine]]) -> Iterator[Entry]:
        # Cron keeps its old zone until it restarts, so after a change its runs can count as missed.
        keys, zone = assign_keys([line for _, line in lines], self._keys), system_timezone()
        for key, (crontab, line) in zip(keys, lines):
            fields: dict[str, Any] = {"max_duration": find_run_limit(line)}
            own = line.settings if self._is_cronie else {}
            if line.when == "@reboot":  # It may start a program that never ends.
                fields = {"longest_run": "36500d"}
            else:
                fields["schedule"] = {"cron": line.when, "timezone": own.get("CRON_TZ") or zone}
                if own.get("RANDOM_DELAY", "").isdecimal():
                    fields["max_wait"] = f"{own['RANDOM_DELAY']}m"
            hiding = describe_hiding(line.command, find_shell(line))
            fields["description"] = _describe(crontab, line) + hiding
            excluded = self._find_exclusion(key, crontab, line)
            shell = find_shell(line)
            yield Entry(key, str(crontab), fields, excluded, line.user, line.command, shell)

    def _find_exclusion(self, key: str, crontab: HostCrontab, line: CronLine) -> str:
        if find_monitor_names(line.command):
            return "it reports through tocsin exec"
        if "/run/systemd/system" in line.command:
            return "it does nothing under systemd"
        if line.when.startswith("-"):
            return "cron does not log a line that begins with -"
        is_local = crontab.user or crontab.name == "/etc/crontab" or not is_packaged(crontab.path)
        is_wanted = is_local or matches(self._settings.include, key, crontab.name)
        return "" if is_wanted else "it belongs to a package"


def _describe(crontab: HostCrontab, line: CronLine) -> str:
    """Return where a line is, when it runs and what it runs, for its alerts."""
    job = find_line_job(line)
    what = "" if job.program == "command" else f": {job.program} {job.subcommand}".rstrip()
    return f'{crontab}, line {line.number}, schedule "{line.when}"{what[:100]}'


def _list_directories(
    scripts: dict[str, list[str]], lines: Sequence[CronLine], *, has_anacron: bool
) -> Iterator[Entry]:
    callers = {
        found[1]: (line.command, find_shell(line))
        for line in lines
        if (found := _RUN_PARTS.search(line.command))
        and not (has_anacron and "anacron" in line.command)
    }
    for name, own in scripts.items():
        if own:
            fields = {"description": f"All scripts in /etc/{name}, such as {', '.join(own[:5])}"}
            yield Entry(name, f"/etc/{name}", fields, "", "root", *callers.get(name, (name, "")))
