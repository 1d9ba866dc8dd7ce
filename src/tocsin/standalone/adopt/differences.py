"""Why a line may not work as a job as it does in cron, or may come back."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from tocsin.standalone.cron.crontabs import HostCrontab, is_packaged
from tocsin.standalone.cron.cures import JOB_CURES, crontab_cures
from tocsin.standalone.cron.lines import read_setting
from tocsin.standalone.watch.cron_results import find_hiding, read_on_host

_OWNS_LINE = re.compile(r"# ?(Ansible|Puppet|Chef)(?: Name)?:")
_OWNS_REST = re.compile(
    r"(?i)#.*(?:do not (?:edit|modify)|(?:managed|generated) by|auto-?generated|ansible managed"
    r"|be overwritten)"
)
_OWNS_BLOCK = re.compile(r"(?i)# ?(begin|end) (whenever|ansible)\b")


def find_differences(crontab: HostCrontab, above: Sequence[str], script: str) -> Iterator[str]:
    """Yield what a user must accept before a line moves; ``above`` are the lines before it."""
    if owner := find_owner(above) or _find_package(crontab):
        yield f"{owner} writes it, and would put it back; remove it there after the move"
    if reason := _find_replacement(script):
        yield reason


def find_status_problems(script: str, shell: str) -> list[str]:
    """Return why a job would misreport a line's results; ``shell`` is the crontab's ``SHELL``."""
    if _find_replacement(script):
        return []
    cures = crontab_cures(shell, JOB_CURES.lock)
    found = find_hiding(script, shell, cures), read_on_host(script, shell).explain_guard(cures)
    return [doubt.describe() for doubt in found if doubt]


def _find_replacement(script: str) -> str:
    if "/run/systemd/system" in script:
        return "it does nothing under systemd, where a timer does its work"
    if "anacron" in script and os.access("/usr/sbin/anacron", os.X_OK):
        return "it does nothing here, because anacron does its work"
    return ""


def find_owner(above: Sequence[str]) -> str:
    """Return the tool that the comments above a line name as its writer."""
    of_line = of_block = of_rest = ""
    for text in map(str.strip, above):
        if named := _OWNS_LINE.match(text):
            of_line = named[1]
        elif block := _OWNS_BLOCK.match(text):
            of_block = block[2].title() if block[1].lower() == "begin" else ""
        elif _OWNS_REST.match(text):
            of_rest = "another program"
        elif not read_setting(text):
            of_line = ""
    return of_line or of_block or of_rest


def _find_package(crontab: HostCrontab) -> str:
    """A package may generate its crontab, which then only has the package's name."""
    is_generated = Path(f"/var/lib/dpkg/info/{crontab.path.name}.list").exists()
    return "a package" if not crontab.user and (is_generated or is_packaged(crontab.path)) else ""
