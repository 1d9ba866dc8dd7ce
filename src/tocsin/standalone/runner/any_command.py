"""The option ``--allow-any-command`` in the runner's installed systemd unit.

An administrator may have edited the unit or overridden it in a drop-in, so the option is read from
and written to the line that is in force, and everything else stays as it is.
"""

from __future__ import annotations

from typing import NamedTuple

from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.installer import Installer
from tocsin.standalone.runner.templates import UNIT

OPTION = "--allow-any-command"


class _Setting(NamedTuple):
    file: str
    lines: list[str]
    """All lines of the file. A line that continues holds a NUL in place of its line break."""
    position: int

    @property
    def words(self) -> list[str]:
        return self.lines[self.position].partition("=")[2].replace("\0", " ").split()


def set_any_command(installer: Installer, *, allowed: bool) -> None:
    """Add the option to the service's command, or remove it."""
    start = _find_setting(installer, "ExecStart")
    if start is None:
        raise ConfigError(f"{installer.path(UNIT)} has no ExecStart; delete it, and try again")
    if allowed != (OPTION in start.words):
        line = start.lines[start.position]
        line = f"{line} {OPTION}" if allowed else line.replace(OPTION, "").rstrip(" \t\0")
        start.lines[start.position] = line
        text = "\n".join(start.lines).replace("\0", "\\\n")
        mode = installer.path(start.file).stat().st_mode & 0o777
        installer.replace(start.file, text.encode(), mode)


def describe_any_command(installer: Installer) -> str:
    """Say whether the service runs the scripts of jobs, and as which user."""
    start = _find_setting(installer, "ExecStart")
    if start is None or OPTION not in start.words:
        return f"scripts that are typed into jobs do not run here; {OPTION} allows them"
    setting = _find_setting(installer, "User")
    user = "".join(setting.words) if setting else ""
    who = "root, unless the job names a user" if user in {"", "0", "root"} else user
    return f"scripts that are typed into jobs run as {who}"


def _find_setting(installer: Installer, name: str) -> _Setting | None:
    """Return the last assignment of a setting, in the order in which systemd reads the files."""
    drop_ins = sorted(path.name for path in installer.path(f"{UNIT}.d").glob("*.conf"))
    found = None
    for file in (UNIT, *(f"{UNIT}.d/{drop_in}" for drop_in in drop_ins)):
        lines = installer.path(file).read_text("utf-8").replace("\\\n", "\0").split("\n")
        for position, line in enumerate(lines):
            if line.partition("=")[0].strip() == name:
                found = _Setting(file, lines, position)
    return found
