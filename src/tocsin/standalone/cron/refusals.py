"""Why cron does not run a crontab."""

from __future__ import annotations

import pwd
import re
import stat

from tocsin.standalone.cron.crontabs import HostCrontab, is_cronie
from tocsin.standalone.cron.lines import read_lines

IGNORED_NAME = "cron ignores a file with this name"

_BACKUP = re.compile(r"~$|\.(dpkg-|ucf-|rpm|bak|old|orig|save|disabled|off)[^.]*$")
_ACCEPTED_LINE = re.compile(
    r"\s*(?:$|#|[^\s=]+\s*=\s*\S|(?:@\w+\s+|(?:(?:[\d*,/-]|[A-Za-z]{3})+\s+){5})(?P<user>\S+)\s+\S)"
)
"""Debian's cron ignores a system crontab with any other line, such as ``MAILTO=``."""


def find_warning(crontab: HostCrontab, text: str) -> str:
    """Return why this host's cron does not run lines that seem to be meant to run."""
    if not any(read_lines(text, crontab.user)):
        return ""
    if crontab.is_ignored:
        return "" if is_backup(crontab.name) else IGNORED_NAME
    return "" if is_cronie() else find_refusal(crontab, text)


def find_refusal(crontab: HostCrontab, text: str) -> str:
    """Return why Debian's cron ignores a crontab, whatever its name. Cronie is more lenient."""
    info = crontab.path.stat()
    if crontab.user:
        if (uid := find_uid(crontab.user)) is None:
            return "cron ignores it, because that account does not exist"
        is_private = stat.S_IMODE(info.st_mode) == 0o600 and info.st_uid in {uid, 0}
        return "" if is_private else "cron ignores it, unless it is that user's and has mode 600"
    if info.st_uid or info.st_mode & 0o022:
        return "cron ignores it, because not only root can write it"
    if re.match(r"[ \t]*[^#\s]", text.rpartition("\n")[2]):
        return "cron ignores a last line without a line break"
    invalid = _find_invalid_line(text)
    return invalid and f"cron may ignore the whole file, because {invalid}; correct that"


def is_backup(name: str) -> bool:
    """Whether a system file's name says that it is not meant to run."""
    return bool(_BACKUP.search(name))


def find_uid(user: str) -> int | None:
    """Return the id of an account, if it exists."""
    try:
        return pwd.getpwnam(user).pw_uid
    except (KeyError, ValueError):
        return None


def _find_invalid_line(text: str) -> str:
    for number, line in enumerate(text.split("\n"), 1):
        if not (accepted := _ACCEPTED_LINE.match(line)):
            return f"line {number} is neither a standard cron line nor a variable with a value"
        if find_uid(accepted["user"] or "root") is None:
            return f"line {number} names an unknown user"
    return ""
