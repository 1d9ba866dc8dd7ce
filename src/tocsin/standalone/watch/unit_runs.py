"""The runs of timers' services, from systemd's messages and checked against the units."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.cures import Doubt
from tocsin.standalone.cron.shells import COMMAND_OPTION, DEFAULT_SHELL, SHELLS
from tocsin.standalone.units import describe_failure, find_failure, has_ended
from tocsin.standalone.watch.cron_results import find_hiding
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.journal import Message, logged_at

STOP_SECONDS = 2
"""Systemd logs that it has stopped a service only after the service's result."""

RESTART_SECONDS = 120
"""A timer may be stopped for this long during a boot, or while its package is upgraded."""

_SUCCEEDED = "7ad2d189f7e94e70a38c781354912448"
_FALSE_CONDITION = re.compile(r"^Condition check resulted in | skipped,? .{0,40}condition check")
_SKIPPED = ("skipped", "a condition of the service is false")
_SKIPPED_CURE = "On the host, `systemctl status` of the timer's service names the condition."


class UnitRuns:
    """Follows the latest run of each service. ``runs`` is saved with the journal's position."""

    def __init__(self, runs: dict[str, dict[str, Any]]) -> None:
        self._runs = runs
        self._keys: dict[str, list[str]] = {}
        self._quiet: set[str] = set()
        self._hiding: dict[str, Doubt | None] = {}
        self._stopped: dict[str, float | None] = {}
        """The stopped timers that can miss no run, each with the Unix time to report it."""
        self._reported: set[str] = set()

    def set_entries(self, timers: Sequence[tuple[Entry, Mapping[str, str]]]) -> None:
        """Replace the watched timers."""
        self._keys, self._quiet, self._hiding = {}, set(), {}
        for entry, service in timers:
            self._keys.setdefault(entry.command, []).append(entry.key)
            if "schedule" in entry.fields:  # A package's service is not the user's to change.
                self._hiding[entry.key] = _find_hiding(service["ExecStart"])
            if service["LogLevelMax"] in set("012345"):  # Systemd logs only its failures.
                self._quiet.add(entry.command)
                self._runs.setdefault(entry.command, {"id": service["InvocationID"]})
        for name in self._runs.keys() - self._keys.keys():
            del self._runs[name]
        self._stopped = {
            entry.key: self._stopped.get(entry.key)
            for entry, _ in timers
            if entry.is_stopped and "schedule" not in entry.fields
        }
        self._reported &= self._stopped.keys()

    def report_stopped(self, now: float) -> Iterator[Report]:
        """Make the monitors of stopped timers unknown. That sends no warning."""
        for key in sorted(self._stopped.keys() - self._reported):
            due = self._stopped[key] = self._stopped[key] or now + RESTART_SECONDS
            if due <= now:
                self._reported.add(key)
                error = f"no run since the timer stopped: see systemctl status {key}"
                yield Report(key, "ended", "", now, error)

    def list_unsettled(self) -> set[str]:
        """Return the services whose state ``settle`` needs."""
        return self._quiet | {name for name, run in self._runs.items() if run.get("open")}

    def list_live(self) -> list[tuple[str, str]]:
        """Return the entry's key and the run id of each run that has not ended."""
        live = {name: run for name, run in self._runs.items() if run.get("open")}
        return [(key, run["id"]) for name, run in live.items() for key in self._keys[name]]

    def read(self, message: Message) -> Iterator[Report]:
        """Yield the reports for a message of systemd."""
        if (name := message.get("UNIT", "")) not in self._keys:
            return
        at, job_result = logged_at(message), message.get("JOB_RESULT")
        run_id, is_start = message.get("INVOCATION_ID"), message.get("JOB_TYPE") == "start"
        result: tuple[str, str | None] | None = None
        if is_start and job_result in {"dependency", "assert"}:
            run_id, result = str(at), ("failed", f"the service did not start: {job_result} failed")
        elif job_result == "done" and _FALSE_CONDITION.search(message.get("MESSAGE", "")):
            run_id, result = str(at), _SKIPPED
        if run_id and (is_start or "UNIT_RESULT" in message or "EXIT_STATUS" in message):
            yield from self._start(name, run_id, at)
        run = self._runs.get(name, {})
        if "EXIT_STATUS" in message:
            run["status"], run["killed"] = message["EXIT_STATUS"], message["EXIT_CODE"] != "exited"
        elif message.get("JOB_TYPE") == "stop" and at < run.get("ended_at", at) + STOP_SECONDS:
            run["stopped"] = True
        elif (cause := message.get("UNIT_RESULT")) == "exec-condition":
            result = _SKIPPED
        elif cause:
            status, is_killed = run.get("status", ""), run.get("killed", False)
            result = "failed", describe_failure(cause, status, is_killed=is_killed)
        elif message.get("MESSAGE_ID") == _SUCCEEDED:
            result = "succeeded", None
        if result and "result" not in run:
            run["result"], run["ended_at"] = result, at

    def settle(self, services: Mapping[str, Mapping[str, str]], read_at: float) -> Iterator[Report]:
        """End runs, given the journal up to ``read_at`` and the units as they were after that."""
        for name, service in services.items():
            if name in self._quiet and service["InvocationID"]:
                yield from self._start(name, service["InvocationID"], read_at)
            run = self._runs.get(name, {})
            is_same = run.get("id") == service["InvocationID"]
            if is_same and not has_ended(service) and "result" not in run:
                continue
            if (
                is_same
                and has_ended(service)
                and run.get("result", ["succeeded"])[0] == "succeeded"
            ):
                failure = find_failure(service)
                run["shown"] = ("failed", failure) if failure else ("succeeded", None)
            if run.setdefault("ended_at", read_at) + STOP_SECONDS <= read_at:
                yield from self._finish(name, read_at)

    def _start(self, name: str, run_id: str, at: float) -> Iterator[Report]:
        if self._runs.get(name, {}).get("id") != run_id:
            yield from self._finish(name, at)
            self._runs[name] = {"id": run_id, "open": True}
            yield from (Report(key, "started", run_id, at) for key in self._keys[name])

    def _finish(self, name: str, at: float) -> Iterator[Report]:
        if not (run := self._runs.get(name, {})).pop("open", False):
            return
        logged = run.get("result")
        if run.get("stopped"):
            status, error = "ended", "the service was stopped"
        elif logged and logged[0] != "succeeded":
            status, error = logged
        else:
            status, error = run.get("shown") or logged or ("ended", "its end is not in the journal")
        at, reason = run.get("ended_at", at), "inferred" if status == "skipped" else None
        hint = _SKIPPED_CURE if reason else None
        for key in self._keys[name]:
            self._reported.discard(key)  # A run by hand does not start the timer.
            if status == "succeeded" and (doubt := self._hiding.get(key)):
                yield Report(key, "ended", run["id"], at, doubt.reason, 0, hint=doubt.cure)
            else:
                yield Report(key, status, run["id"], at, error, skip_reason=reason, hint=hint)


def _find_hiding(exec_start: str) -> Doubt | None:
    """Return why the success of a service proves nothing, if it runs shell text or curl."""
    lines = exec_start.splitlines()
    for line in lines:
        words = line.partition("argv[]=")[2].rpartition(" ; ignore_errors=")[0].split(" ")
        # Beside other commands, it may only report their work.
        if basename(words[0]) == "curl" and len(lines) == 1:
            return find_hiding(shlex.join(words), DEFAULT_SHELL)
        shell = next((at for at, word in enumerate(words) if basename(word) in SHELLS), len(words))
        for at in range(shell, len(words)):
            if COMMAND_OPTION.fullmatch(words[at]):
                # `systemctl show` has lost the quotes around the text.
                command = shlex.join([*words[shell : at + 1], " ".join(words[at + 1 :])])
                if doubt := find_hiding(command, DEFAULT_SHELL):
                    return doubt
                break
    return None
