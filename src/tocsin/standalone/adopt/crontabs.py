"""The crontabs of this host: finding them, and disabling and enabling their lines."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tocsin.files import write_private_file
from tocsin.standalone.runner.failure import Failed, run_program

SPOOLS = ("var/spool/cron/crontabs", "var/spool/cron/tabs", "var/spool/cron")
"""Directories of user crontabs on Debian, SUSE and Red Hat; only root can read them."""

_SYSTEM_CRONTAB = Path("/etc/crontab")
_SYSTEM_DIRECTORY = Path("/etc/cron.d")
_DISABLED = re.compile(r"^# moved to Tocsin as ([\w.-]+): ", re.MULTILINE)


class HostCrontab(NamedTuple):
    """A crontab of this host."""

    name: str
    """A user's name, or the absolute path of a system crontab."""

    @property
    def user(self) -> str:
        """Whose crontab it is; empty if each line names a user."""
        return "" if self.name.startswith("/") else self.name

    def __str__(self) -> str:
        return f"crontab of {self.user}" if self.user else self.name

    def read(self) -> str:
        """Return the current text, in which ``write`` preserves every byte."""
        if self.user:
            return run_program("crontab", "-u", self.user, "-l")
        return os.fsdecode(Path(self.name).read_bytes())

    def write(self, text: str) -> None:
        """Replace the text in one step. Cron reads it before the next minute's lines."""
        if self.user:
            run_program("crontab", "-u", self.user, "-", stdin=os.fsencode(text))
        else:
            write_private_file(Path(self.name), os.fsencode(text), keep_permissions=True)

    def find_obstacle(self, text: str, *, named: bool) -> str:
        """Return why no line of it may move, if there is a reason."""
        if re.search(r"(?m)^[ \t]*[^#\s].*[\udc80-\udcff]", text):
            return "it is not UTF-8; convert it with iconv"
        if self.user:
            return ""
        path = Path(self.name)
        info = path.lstat()
        obstacles = {
            "it is a link; replace it with a copy of its target": stat.S_ISLNK(info.st_mode),
            "cron ignores it, because not only root can write it": (
                info.st_uid or info.st_mode & 0o022
            ),
            "cron ignores a last line without a line break": (
                re.match(r"[ \t]*[^#\s]", text.rpartition("\n")[2])
            ),
            "cron may ignore a file with this name; to move it, pass its path": (
                not named and not re.fullmatch(r"[A-Za-z0-9_-]+", path.name)
            ),
            "it belongs to a package; to move it, pass its path": not named and _is_packaged(path),
        }
        return next((reason for reason, applies in obstacles.items() if applies), "")


def find_crontabs(names: Sequence[str]) -> list[HostCrontab]:
    """Return the crontabs with these users or paths, or else all of them."""
    spool = next((path for name in SPOOLS if (path := Path("/", name)).is_dir()), None)
    users = [path.name for path in sorted(spool.iterdir() if spool else ()) if path.is_file()]
    system = [_SYSTEM_CRONTAB, *sorted(_SYSTEM_DIRECTORY.glob("[!.]*"))]
    found = [*users, *(str(path) for path in system if path.is_file())]
    for name in names:
        if name not in found:
            raise Failed(f"{name} is not a crontab; this host has {', '.join(found) or 'none'}")
    return [HostCrontab(name) for name in found if not names or name in names]


def disable_lines(text: str, commands: Mapping[int, str]) -> str:
    """Turn lines into comments; ``commands`` has the command that replaces each line number."""
    return "\n".join(
        f"# moved to Tocsin as {commands[number]}: {line}" if number in commands else line
        for number, line in enumerate(text.split("\n"), 1)
    )


def enable_lines(text: str, commands: Collection[str]) -> str:
    """Restore the lines that these commands replaced."""
    return _DISABLED.sub(lambda mark: "" if mark[1] in commands else mark[0], text)


def disabled_lines(text: str) -> Iterator[tuple[int, str, str]]:
    """Yield the number, the command and the original text of each disabled line."""
    for number, line in enumerate(text.split("\n"), 1):
        if mark := _DISABLED.match(line):
            yield number, mark[1], line[mark.end() :]


def is_cronie() -> bool:
    """Return whether this host's cron is the one that follows ``CRON_TZ`` and ``RANDOM_DELAY``."""
    with suppress(Failed, OSError):
        return "cronie" in run_program("crontab", "-V")
    return False


def _is_packaged(path: Path) -> bool:
    for query in (("dpkg-query", "--search"), ("rpm", "--query", "--file")):
        with suppress(Failed, OSError):
            return bool(run_program(*query, str(path)))
    return False
