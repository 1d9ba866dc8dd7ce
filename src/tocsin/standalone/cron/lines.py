"""The syntax of a crontab's lines."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

_SETTING = re.compile(r"""\s*(?:"([^"]*)"|'([^']*)'|([^\s=#]+))[ \t]*=(.*)""", re.ASCII)
_LABEL = re.compile(r"\s*#(?:Ansible:(?! None$)|\s*(?i:tocsin):)(.*)")
JOB_LINE = re.compile(
    r"""(?P<when>[ \t]*-?(?:@\w+|(?:[^\s@#][^\s]*[ \t]+){4}[^\s]+)[ \t]+)(?P<command>\S.*)""",
    re.DOTALL | re.ASCII,
)
USER_COLUMN = re.compile(
    r"(?P<user>[^\s]+)(?P<space>[ \t]+)(?P<command>\S.*)", re.DOTALL | re.ASCII
)


class CronLine(NamedTuple):
    """A scheduled command."""

    number: int
    when: str
    user: str
    command: str
    """Without the standard input that follows a ``%``."""
    settings: Mapping[str, str]
    label: str = ""
    """The name from a ``# tocsin:`` or ``#Ansible:`` comment directly above it."""

    @property
    def summary(self) -> str:
        """Its schedule and command."""
        return f"{self.when} {self.command.strip()}"


def read_lines(text: str, user: str) -> Iterator[CronLine]:
    """Yield the commands of a user's crontab, or without a user those of a system crontab."""
    settings: dict[str, str] = {}
    above = ""
    for number, line in enumerate(text.split("\n"), 1):
        # Ansible needs its comment directly above the line, so a person's comes first, and wins.
        label, above = above, ""
        if comment := _LABEL.fullmatch(line):
            above = label or comment[1].strip()
        if line.lstrip().startswith("#"):
            continue
        if setting := read_setting(line):
            settings = {**settings, **setting}
        elif (job := JOB_LINE.fullmatch(line)) and (
            rest := job if user else USER_COLUMN.fullmatch(job["command"])
        ):
            when, command = " ".join(job["when"].split()), split_cron_stdin(rest["command"])[0]
            yield CronLine(number, when, user or rest["user"], command, settings, label)


def read_setting(line: str) -> dict[str, str]:
    """Return the variable that a line sets, if it sets one."""
    if not (setting := _SETTING.fullmatch(line)):
        return {}
    *spellings, value = setting.groups()
    value = value.strip(" \t")
    is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "\"'"
    return {next(filter(None, spellings), ""): value[1:-1] if is_quoted else value}


def split_cron_stdin(command: str) -> tuple[str, str]:
    """Split a command before its first unescaped ``%``, where cron starts standard input.

    Cron does this before the shell runs, so quotes do not protect a percent sign.
    """
    found = re.match(r"(?:[^%\\]|\\.|\\$)*", command, re.DOTALL)
    end = found.end() if found else 0
    return command[:end], command[end:]
