"""The runs of crontab lines, from the messages of cron and anacron.

Cron logs no success. It is inferred from a start and an end without an error or a gap in between.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from typing import Any

from tocsin.standalone.cron.refusals import find_uid
from tocsin.standalone.cron.statuses import find_guard, runs_in_background
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.journal import Message, logged_at

GUARD_SECONDS = 5
"""A line that fails later than this has got past its leading guard."""

LOST = "the journal has lost messages"
_NOT_LOGGED = (
    "this cron logs no results. To get them, write the line as "
    "'/usr/local/bin/tocsin exec --monitor NAME --cron SCHEDULE -- COMMAND', or on Debian and "
    "Ubuntu run 'tocsin watch host --cron-logging'"
)
_GUARDED = (
    "exit status 1 can come from the line's guard or from its work. To alert on it, run "
    "'tocsin watch host --strict-guards'"
)

_COMMAND = re.compile(r"\((\S+)\) (CMD|END) \((?:\[(\d+)\] )?(.*?)\)?", re.DOTALL)
_ERROR = re.compile(r"\(CRON\) error \(grandchild #(\d+) \D+? (status|signal) (\d+)")
_ANACRON = re.compile(r"Job `(\S+)' (started|terminated)(.*)")


class CronRuns:
    """Pairs the messages of each run. ``running`` is saved with the position in the journal."""

    def __init__(self, running: dict[str, dict[str, Any]], *, strict_guards: bool) -> None:
        self.running = running
        self.logs_results = False
        self._strict_guards = strict_guards
        self._lines: dict[tuple[str, bytes], list[Entry]] = {}
        self._former_lines = self._lines

    def set_entries(self, entries: Iterable[Entry]) -> None:
        """Replace the watched lines. Cron's log cannot separate twins, so they share their runs."""
        self._former_lines, self._lines = self._lines, {}
        for entry in entries:
            self._lines.setdefault((entry.user, _as_logged(entry.command)), []).append(entry)

    def read(self, message: Message) -> Iterator[Report]:
        """Yield the reports for a message. Any user can log under cron's name."""
        text, at, is_root = message.get("MESSAGE", ""), logged_at(message), message["_UID"] == "0"
        process = f"{message['_BOOT_ID']}-{message['_PID']}"
        if logged := _COMMAND.fullmatch(text):
            user, event, child, command = logged.groups()
            run_id = f"{process}-{child or int(at)}"
            if event == "END":
                yield from self._finish(run_id, at) if is_root else ()
            elif is_root or message["_UID"] == str(find_uid(user)):
                yield from self._start(run_id, user, command, message)
                if not (is_root and child and self.logs_results):
                    yield from self.abandon(run_id, at, _NOT_LOGGED)
        elif is_root and (error := _ERROR.match(text)):
            self.running.get(f"{process}-{error[1]}", {})[error[2]] = int(error[3])
        elif is_root and (job := _ANACRON.match(text)):
            run_id = f"{process}-{job[1]}"
            if job[2] == "started":
                yield from self._start(run_id, "root", job[1], message)
                return
            if cause := re.search(r"(status|signal):? (\d+)|abnormally", job[3]):
                self.running.get(run_id, {})[cause[1] or "status"] = int(cause[2] or 1)
            yield from self._finish(run_id, at)

    def list_live(self) -> list[tuple[str, str]]:
        """Return the entry's key and the run id of each run whose process still exists."""
        runs = self.running.items()
        return [(key, run_id) for run_id, run in runs if not run.get("gone") for key in run["keys"]]

    def note_gap(self) -> None:
        """Record that the errors of the unfinished runs may have been lost."""
        for run in self.running.values():
            run["doubt"] = LOST

    def abandon(self, run_id: str, at: float, reason: str) -> Iterator[Report]:
        """End a run whose end will not be logged."""
        self.running.get(run_id, {})["doubt"] = reason
        return self._finish(run_id, at)

    def _start(self, run_id: str, user: str, command: str, message: Message) -> Iterator[Report]:
        line, at = (user, _as_logged(command)), logged_at(message)
        if not (twins := self._lines.get(line) or self._former_lines.get(line)):
            return
        keys = [entry.key for entry in twins]
        in_background = runs_in_background(command, twins[0].shell)
        guard = "" if self._strict_guards else find_guard(command)
        earlier = (other for other, run in self.running.items() if run["keys"] == keys)
        self.running[run_id] = {
            "keys": keys,
            "at": at,
            "boot": message["_BOOT_ID"],
            "pid": message["_PID"],
            "guard": guard,
            "locked": guard == "lock" and next(earlier, ""),
            "doubt": "its & leaves the work in the background" if in_background else "",
        }
        yield from (Report(key, "started", run_id, at) for key in keys)

    def _finish(self, run_id: str, at: float) -> Iterator[Report]:
        if run := self.running.pop(run_id, None):
            status, error = _judge(run, at, is_still_locked=run["locked"] in self.running)
            code = run.get("status") if status == "failed" else None
            reason = "locked" if status == "skipped" else None
            for key in run["keys"]:
                yield Report(key, status, run_id, at, error, code, skip_reason=reason)


def _judge(run: dict[str, Any], at: float, *, is_still_locked: bool) -> tuple[str, str | None]:
    if "signal" in run:
        return "failed", f"killed by signal {run['signal']}"
    if "status" not in run:
        return ("ended", run["doubt"]) if run["doubt"] else ("succeeded", None)
    # A line may sleep before it tries its lock.
    is_in_time = is_still_locked or run["guard"] == "search" or at - run["at"] < GUARD_SECONDS
    if run["status"] == 1 and run["guard"] and is_in_time:
        return (
            ("skipped", "an earlier run holds its lock") if run["locked"] else ("ended", _GUARDED)
        )
    return "failed", f"exit status {run['status']}"


def _as_logged(command: str) -> bytes:
    """Return what a command and its logged form have in common, under any cron."""
    data = re.sub(rb"[\x80-\xff]", lambda byte: b"%o" % ord(byte[0]), os.fsencode(command))
    data = re.sub(rb"[\0-\x1f\x7f]", lambda byte: b"^%c" % (ord(byte[0]) ^ 64), data)
    return data.replace(b"\\", b"")[:900].strip()
