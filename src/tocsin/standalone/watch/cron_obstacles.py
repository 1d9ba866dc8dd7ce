"""Why cron starts no job of a crontab or an account, according to its log."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.watch.entries import Entry
from tocsin.standalone.watch.journal import Message, logged_at

_BAD_LINE = re.compile(r"Error: (bad [\w -]{1,30}); while reading (?:crontab for user )?(\S+)")
"""Debian's cron then ignores the whole file. Cronie ignores only that line."""
_EXPIRED = re.compile(
    r"pam_unix\(cron\w*:account\): (?:account (\S+) has expired|expired password for user (\S+))"
)
_START = re.compile(r"\((\S+)\) CMD ")


class CronObstacles:
    """Keeps each reason until the crontab changes, or cron starts a job of the account."""

    def __init__(self) -> None:
        self._files: dict[HostCrontab, tuple[str, float]] = {}
        self._accounts: dict[str, str] = {}

    def read(self, message: Message) -> None:
        """Record what a message says. Any user can log under cron's name."""
        text, is_root = message.get("MESSAGE", ""), message.get("_UID") == "0"
        if start := _START.match(text):
            self._accounts.pop(start[1], None)
        elif is_root and (expired := _EXPIRED.match(text)):
            self._accounts[expired[1] or expired[2]] = "account" if expired[1] else "password"
        # An unknown user has its own warning, and its cure need not change the file.
        elif is_root and (bad := _BAD_LINE.match(text)) and bad[1] != "bad username":
            self._files[HostCrontab(bad[2])] = (bad[1], logged_at(message))

    def explain(self, lines: Iterable[Entry]) -> list[Entry]:
        """Return the lines, with the reason in each description, which their alerts show."""
        files = self._find_ignored_files()
        return [
            _add_reason(line, files.get(line.place) or self._find_expiry(line)) for line in lines
        ]

    def list_problems(self, lines: Sequence[Entry], known: Sequence[str]) -> list[str]:
        """Return a problem for each ignored crontab of these lines that has none in ``known``."""
        places = {line.place for line in lines} - {text.partition(": ")[0] for text in known}
        files = self._find_ignored_files()
        return [f"{place}: {reason}" for place, reason in files.items() if place in places]

    def _find_ignored_files(self) -> dict[str, str]:
        return {
            str(crontab): f"cron ignores the whole file, because a line has a {error}"
            for crontab, (error, at) in self._files.items()
            if _is_unchanged(crontab, at)
        }

    def _find_expiry(self, line: Entry) -> str:
        if not ("schedule" in line.fields and (expired := self._accounts.get(line.user))):
            return ""
        return (
            f"cron refused the last job of {line.user}, whose {expired} had expired; "
            f"see chage -l {line.user}"
        )


def _add_reason(line: Entry, reason: str) -> Entry:
    if not reason:
        return line
    description = f"{line.fields['description']}; {reason}"
    return line._replace(fields={**line.fields, "description": description})


def _is_unchanged(crontab: HostCrontab, since: float) -> bool:
    with suppress(OSError):
        return max(crontab.path.stat().st_ctime, crontab.path.lstat().st_ctime) <= since
    return False
