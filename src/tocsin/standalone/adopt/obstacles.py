"""Why a whole crontab stays in cron. Above all, a move must not start what cron does not run."""

from __future__ import annotations

import pwd
import re
import stat
from contextlib import suppress
from pathlib import Path

from tocsin.standalone.cron.crontabs import HostCrontab, is_cron_running
from tocsin.standalone.runner.failure import Failed, run_program

_ACCEPTED_LINE = re.compile(
    r"\s*(?:$|#|[^\s=]+\s*=\s*\S|(?:@\w+\s+|(?:(?:[\d*,/-]|[A-Za-z]{3})+\s+){5})(?P<user>\S+)\s+\S)"
)
"""Debian's cron ignores a system crontab with any other line, such as ``MAILTO=``."""


def find_obstacle(crontab: HostCrontab, text: str, *, named: bool) -> str:
    """Return why no line of a crontab may move; ``named`` says that the user has chosen it."""
    if re.search(r"(?m)^[ \t]*[^#\s].*[\udc80-\udcff]", text):
        return "it is not UTF-8; convert it with iconv"
    if re.search(r"(?m)^[ \t]*[^#\s].*\r", text):
        return "it has Windows line endings, which cron passes to the commands; remove them"
    if not (named or is_cron_running()):
        return f"cron is not running; to start these lines anyway, pass {crontab.name}"
    return "" if crontab.user else _find_system_obstacle(Path(crontab.name), text, named=named)


def _find_system_obstacle(path: Path, text: str, *, named: bool) -> str:
    info, invalid = path.lstat(), _find_invalid_line(text)
    obstacles = {
        "it is a link; replace it with a copy of its target": stat.S_ISLNK(info.st_mode),
        "cron ignores it, because not only root can write it": info.st_uid or info.st_mode & 0o022,
        "cron ignores a last line without a line break": (
            re.match(r"[ \t]*[^#\s]", text.rpartition("\n")[2])
        ),
        "cron may ignore a file with this name; to move it, pass its path": (
            not named and not re.fullmatch(r"[A-Za-z0-9_-]+", path.name)
        ),
        "it belongs to a package; to move it, pass its path": not named and _is_packaged(path),
        f"cron may ignore the whole file, because {invalid}; correct that": invalid,
    }
    return next((reason for reason, applies in obstacles.items() if applies), "")


def _find_invalid_line(text: str) -> str:
    for number, line in enumerate(text.split("\n"), 1):
        if not (accepted := _ACCEPTED_LINE.match(line)):
            return f"line {number} is neither a standard cron line nor a variable with a value"
        try:
            pwd.getpwnam(accepted["user"] or "root")
        except (KeyError, ValueError):
            return f"line {number} names an unknown user"
    return ""


def _is_packaged(path: Path) -> bool:
    for query in (("dpkg-query", "--search"), ("rpm", "--query", "--file")):
        with suppress(Failed, OSError):
            return bool(run_program(*query, str(path)))
    return False
