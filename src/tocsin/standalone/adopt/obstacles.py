"""Why a whole crontab stays in cron. Above all, a move must not start what cron does not run."""

from __future__ import annotations

import re

from tocsin.standalone.cron.crontabs import HostCrontab, is_cron_running, is_packaged
from tocsin.standalone.cron.refusals import find_refusal


def find_obstacle(crontab: HostCrontab, text: str, *, named: bool) -> str:
    """Return why no line of a crontab may move; ``named`` says that the user has chosen it."""
    if re.search(r"(?m)^[ \t]*[^#\s].*[\udc80-\udcff]", text):
        return "it is not UTF-8; convert it with iconv"
    if re.search(r"(?m)^[ \t]*[^#\s].*\r", text):
        return "it has Windows line endings, which cron passes to the commands; remove them"
    if not (named or is_cron_running()):
        return f"cron is not running; to start these lines anyway, pass {crontab.name}"
    if not crontab.user and crontab.path.is_symlink():
        return "it is a link; replace it with a copy of its target"
    return find_refusal(crontab, text) or ("" if named else _find_reason_to_name(crontab))


def _find_reason_to_name(crontab: HostCrontab) -> str:
    if crontab.user:
        return ""
    if crontab.is_ignored:
        return "cron may ignore a file with this name; to move it, pass its path"
    return "it belongs to a package; to move it, pass its path" if is_packaged(crontab.path) else ""
