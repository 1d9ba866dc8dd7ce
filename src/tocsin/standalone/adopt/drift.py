"""What has happened on the host to the lines that were adopted."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from functools import lru_cache

from tocsin.standalone.adopt.command_files import Origin, read_origins
from tocsin.standalone.adopt.cron_session import read_cron_session
from tocsin.standalone.cron.commands import find_main_statement, find_program
from tocsin.standalone.cron.crontabs import HostCrontab, disabled_lines, find_crontabs
from tocsin.standalone.cron.lines import CronLine, read_lines
from tocsin.standalone.cron.refusals import find_uid, is_backup
from tocsin.standalone.runner.files import ConfigFiles

MIN_SIMILARITY = 0.85


class Cron:
    """The present lines of all crontabs."""

    def __init__(self, texts: Mapping[HostCrontab, str]) -> None:
        self.texts = texts
        self._lines: dict[tuple[str, str], list[tuple[HostCrontab, CronLine]]] = {}
        for crontab, text in texts.items():
            for line in () if crontab.is_ignored else read_lines(text, crontab.user):
                same_program = line.user, _summarize(line.command)[0]
                self._lines.setdefault(same_program, []).append((crontab, line))

    @classmethod
    def read(cls) -> Cron:
        """Read this host's crontabs."""
        texts = {}
        for crontab in find_crontabs():
            with suppress(FileNotFoundError):
                # A backup still has the marks of moved lines that the real crontab has lost.
                is_stale = crontab.is_ignored and is_backup(crontab.name)
                texts[crontab] = "" if is_stale else crontab.read()
        return cls(texts)

    def find_duplicates(self, origin: Origin) -> list[tuple[HostCrontab, CronLine]]:
        """Return the lines that seem to do an adopted line's work, and were not there before."""
        return [
            (crontab, line)
            for old in read_lines(origin.line, origin.crontab.user)
            for crontab, line in self._lines.get((old.user, _summarize(old.command)[0]), ())
            if line.summary not in origin.siblings and _is_same_work(old, line)
        ]


def find_drift(files: ConfigFiles) -> list[str]:
    """Describe each adopted line that cron runs again, or would no longer run."""
    try:
        origins = {name: line for name, line in read_origins(files).items() if not line.staged}
        if not origins or files.handover_mark.exists():
            return []
        return list(_compare(origins, Cron.read()))
    except OSError as error:
        return [f"{error.filename} cannot be read: {error.strerror}"]


def _compare(origins: Mapping[str, Origin], cron: Cron) -> Iterator[str]:
    expired = read_cron_session(int(time.time() * 1_000)).expired_users
    marked = {
        (crontab.user, command)
        for crontab, text in cron.texts.items()
        for _, command, _ in disabled_lines(text)
    }
    for name, origin in origins.items():
        user = next((line.user for line in read_lines(origin.line, origin.crontab.user)), "root")
        if duplicates := cron.find_duplicates(origin):
            crontab, line = duplicates[0]
            yield f"{name} runs twice, because cron has it again ({crontab}, line {line.number})"
        elif user in expired or find_uid(user) is None:
            yield f"{name} still has a job, although the account {user} has expired or is gone"
        elif (origin.crontab.user, name) not in marked:
            yield f"{name} still runs, although its line was removed or replaced ({origin.crontab})"


def _is_same_work(old: CronLine, new: CronLine) -> bool:
    if new.command.rstrip().endswith("# other work") and new.command != old.command:
        return False
    before, after = _summarize(old.command)[1], _summarize(new.command)[1]
    if before == after or old.when != new.when:
        return before == after
    return after.startswith(before) or SequenceMatcher(None, before, after).ratio() > MIN_SIMILARITY


@lru_cache(maxsize=4_096)
def _summarize(command: str) -> tuple[str, str]:
    """Return a command's program, and its main statement without redirections and releases."""
    statement = re.split(r" (?:\d )?&?>", " ".join(find_main_statement(command)))[0]
    return find_program(command), re.sub(r"/v?\d[\d._-]*", "/", statement)[:1_000]
