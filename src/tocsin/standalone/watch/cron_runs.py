"""The runs of crontab lines, from the messages of cron, anacron and the script for ``SHELL``.

A run begins only with cron's message, which has the process id of the job. The script's message
has the same id, so a run counts once. Cron logs no success: without the script, it is inferred from
a start and an end without an error or a gap in between.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from tocsin.standalone.cron.cures import Doubt
from tocsin.standalone.cron.refusals import find_uid
from tocsin.standalone.cron.shells import is_script
from tocsin.standalone.watch.cron_results import (
    explain_no_result,
    find_guard_advice,
    find_hiding,
    find_meaning,
)
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.journal import Message, logged_at
from tocsin.standalone.watch.shell_script import IDENTIFIER, Result, parse_result, take_output

LOST = "the journal has lost messages"

REORDERING = 1
"""Seconds within which the messages of two processes may be logged in the wrong order."""

_COMMAND = re.compile(r"\((\S+)\) (CMD|END|CMDEND) \((?:\[(\d+)\] )?(.*?)\)?", re.DOTALL)
_ERROR = re.compile(r"\(CRON\) error \(grandchild #(\d+) \D+? (status|signal) (\d+)")
_ANACRON = re.compile(r"Job `(\S+)' (started|terminated)(.*)")
_FLOOD_CURE = (
    "If cron writes the output of a job to the journal, redirect that output to a file. "
    "The journal drops cron's messages when there are too many."
)
_MAX_PID = 2**22
_MAX_EARLY_RESULTS = 100

Run = dict[str, Any]
"""It is saved as JSON, and may come from an older watcher, which knew fewer keys."""


class CronRuns:
    """Pairs the messages of each run. ``running`` is saved with the position in the journal."""

    def __init__(self, running: dict[str, Run], *, strict_guards: bool, output: bool) -> None:
        self.running = running
        self.logs_results = False
        self.logs_ends = False
        """Cronie logs when a run ends, but not how."""
        self._strict_guards, self._output = strict_guards, output
        self._lines: dict[tuple[str, bytes], list[Entry]] = {}
        self._former_lines = self._lines
        self._early_results: dict[tuple[str, str], tuple[Result, float]] = {}

    def set_entries(self, entries: Iterable[Entry]) -> None:
        """Replace the watched lines. Duplicates share their runs: cron logs them alike."""
        self._former_lines, self._lines = self._lines, {}
        for entry in entries:
            self._lines.setdefault((entry.user, _as_logged(entry.command)), []).append(entry)

    def read(self, message: Message) -> Iterator[Report]:
        """Yield the reports for a message. Any user can log under cron's name."""
        text, at, is_root = message.get("MESSAGE", ""), logged_at(message), message["_UID"] == "0"
        process = f"{message['_BOOT_ID']}-{message['_PID']}"
        if message.get("SYSLOG_IDENTIFIER") == IDENTIFIER:
            yield from self._read_result(message)
        elif logged := _COMMAND.fullmatch(text):
            user, event, child, command = logged.groups()
            run_id = f"{process}-{child or int(at)}"
            if event == "END":
                yield from self._finish(run_id, at) if is_root else ()
            elif is_root or message["_UID"] == str(find_uid(user)):
                duplicates = self._find_entries(user, command)
                if event == "CMDEND":
                    yield from self._read_end(duplicates, message)
                elif duplicates:
                    yield from self._read_start(run_id, duplicates, child, message)
        elif is_root and (error := _ERROR.match(text)):
            self.running.get(f"{process}-{error[1]}", {})[error[2]] = int(error[3])
        elif is_root and (job := _ANACRON.match(text)):
            run_id = f"{process}-{job[1]}"
            if job[2] == "started":
                if duplicates := self._find_entries("root", job[1]):
                    yield from self._start(run_id, duplicates, message)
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
            if run.get("has_script"):
                run["unlogged"] = Doubt(LOST, _FLOOD_CURE)

    def abandon(self, run_id: str, at: float, boot: str) -> Iterator[Report]:
        """End a run whose result will not be logged. ``boot`` is the present one."""
        if run := self.running.get(run_id):
            if run["boot"] != boot:
                run["unlogged"] = Doubt("the host restarted before its end was logged")
            run["doubt"] = run["doubt"] or "its end is not in the journal"
        return self._finish(run_id, at)

    def _find_entries(self, user: str, command: str) -> list[Entry]:
        line = (user, _as_logged(command))
        return self._lines.get(line) or self._former_lines.get(line) or []

    def _read_start(
        self, run_id: str, duplicates: list[Entry], child: str | None, message: Message
    ) -> Iterator[Report]:
        """With ``-L 15``, the job's parent logs the start, and names the job as its ``child``."""
        yield from self._start(run_id, duplicates, message)
        run, at = self.running[run_id], logged_at(message)
        run["job"], run["uid"] = child or message["_PID"], str(find_uid(duplicates[0].user))
        shell = next(
            (duplicate.shell for duplicate in duplicates if is_script(duplicate.shell)),
            duplicates[0].shell,
        )
        run["has_script"] = is_script(shell)
        if not (child and self.logs_results and message["_UID"] == "0"):
            run["unlogged"] = explain_no_result(shell)
        early = self._early_results.get((run["uid"], run["job"]))
        if early and abs(at - early[1]) < REORDERING:
            yield from self._apply_result(run_id, early[0], at)
        elif "unlogged" in run and not (run["has_script"] or self.logs_ends):
            yield from self._finish(run_id, at)

    def _read_end(self, duplicates: list[Entry], message: Message) -> Iterator[Report]:
        """Cronie's message has only the process id of the job's parent, which is a little lower."""
        keys, parent = [entry.key for entry in duplicates], int(message["_PID"])
        distances = {
            run_id: (int(run["pid"]) - parent) % _MAX_PID
            for run_id, run in self.running.items()
            if (run["keys"], run["boot"]) == (keys, message["_BOOT_ID"])
            and not (run.get("has_script") or Path("/proc", run["pid"]).exists())
        }
        if distances:
            yield from self._finish(min(distances, key=distances.__getitem__), logged_at(message))

    def _read_result(self, message: Message) -> Iterator[Report]:
        """The journal knows the sender's user id, so a user can end only that user's runs."""
        if not (result := parse_result(message.get("MESSAGE", ""))):
            return
        uid, at = message["_UID"], logged_at(message)
        for run_id, run in reversed(self.running.items()):
            if (run.get("uid"), run.get("job"), run["boot"]) == (
                uid,
                result.pid,
                message["_BOOT_ID"],
            ):
                yield from self._apply_result(run_id, result, at)
                return
        # With -L 15, a short job may end before cron has logged its start.
        self._early_results[uid, result.pid] = (result, at)
        if len(self._early_results) > _MAX_EARLY_RESULTS:  # Its line is not watched.
            owner, _ = oldest = next(iter(self._early_results))
            take_output(self._early_results.pop(oldest)[0].output, int(owner))

    def _apply_result(self, run_id: str, result: Result, at: float) -> Iterator[Report]:
        run = self.running[run_id]
        run.update(status=result.status, doubt="", unlogged=None)
        output = take_output(result.output, int(run["uid"]))
        return self._finish(run_id, at, output if self._output else "")

    def _start(self, run_id: str, duplicates: list[Entry], message: Message) -> Iterator[Report]:
        keys, at = [entry.key for entry in duplicates], logged_at(message)
        command, shell = duplicates[0].command, duplicates[0].shell
        meaning = find_meaning(command, shell)
        run = self.running[run_id] = {
            "keys": keys,
            "at": at,
            "boot": message["_BOOT_ID"],
            "pid": message["_PID"],
            "guard": meaning.guard,
            "guard_statuses": meaning.guard_statuses,
            "guard_advice": find_guard_advice(command, shell),
            "lock_status": meaning.lock_status,
            "hidden": find_hiding(command, shell),
            "doubt": "",
        }
        run["locked"] = self._has_earlier_run(run)
        yield from (Report(key, "started", run_id, at) for key in keys)

    def _has_earlier_run(self, run: Run) -> bool:
        return any(
            (other["keys"], other["boot"]) == (run["keys"], run["boot"]) and other["at"] < run["at"]
            for other in self.running.values()
        )

    def _finish(self, run_id: str, at: float, output: str = "") -> Iterator[Report]:
        if not (run := self.running.pop(run_id, None)):
            return
        # The earlier run may have ended between this one's attempt to lock and its message.
        was_locked = run.get("locked") and at - run["at"] < REORDERING
        is_locked = bool(was_locked or self._has_earlier_run(run))
        report = self._judge(run, Report("", "", run_id, at), is_locked=is_locked)
        if report.exit_status:
            report = report._replace(message=output or None)
        yield from (report._replace(key=key) for key in run["keys"])

    def _judge(self, run: Run, end: Report, *, is_locked: bool) -> Report:
        """``is_locked`` says that an earlier run of the line is still going."""
        status = run.get("status", 0)
        if "signal" in run:
            return end._replace(status="failed", error=f"killed by signal {run['signal']}")
        doubt = run.get("unlogged") or (run["doubt"] and Doubt(run["doubt"]))
        if (
            is_locked
            and status == run.get("lock_status", 1 if run["guard"] == "lock" else None)
            and (status or not doubt)
        ):
            error = "an earlier run holds its lock"
            return end._replace(status="skipped", error=error, skip_reason="locked")
        if (
            run["guard"]
            and status in {1, *run.get("guard_statuses", ())}
            and not self._strict_guards
        ):
            other = f"the actual status was {status}, which counts as 1 for this guard"
            note = run.get("guard_advice") if status == 1 else other
            return end._replace(status="ended", error=note, exit_status=status, guarded=True)
        if status:
            return end._replace(status="failed", error=f"exit status {status}", exit_status=status)
        doubts = [Doubt(*found) for found in (doubt, run.get("hidden")) if found]
        if not doubts:
            return end._replace(status="succeeded")
        reason = ", and ".join(doubt.reason for doubt in doubts)
        cure = next(filter(None, (doubt.cure for doubt in doubts)), None)
        return end._replace(
            status="ended", error=reason, hint=cure, exit_status=None if doubt else 0
        )


def _as_logged(command: str) -> bytes:
    """Return what a command and its logged form have in common, under any cron."""
    data = re.sub(rb"[\x80-\xff]", lambda byte: b"%o" % ord(byte[0]), os.fsencode(command))
    data = re.sub(rb"[\0-\x1f\x7f]", lambda byte: b"^%c" % (ord(byte[0]) ^ 64), data)
    return data.replace(b"\\", b"")[:900].strip()
