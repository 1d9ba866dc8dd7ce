"""The watcher's loop: read the entries, report the journal's runs, and send the inventory."""

from __future__ import annotations

import json
import re
import signal
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from tocsin.client.naming import Namings
from tocsin.client.resending import LOSS_SHOWN_FOR
from tocsin.files import write_private_file
from tocsin.standalone.cron.crontabs import is_cronie
from tocsin.standalone.runner.failure import Failed, run_program
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.server import Refused, Unavailable
from tocsin.standalone.runner.service import record_connection
from tocsin.standalone.units import RUN_PROPERTIES, find_failure, show_units
from tocsin.standalone.watch.cron_entries import CronEntries
from tocsin.standalone.watch.cron_logging import RESULTS, STARTS, find_log_level
from tocsin.standalone.watch.cron_obstacles import CronObstacles
from tocsin.standalone.watch.cron_results import find_missing_scripts
from tocsin.standalone.watch.cron_runs import LOST, CronRuns
from tocsin.standalone.watch.entries import Entry, Report
from tocsin.standalone.watch.identity import describe_doubt, is_clone
from tocsin.standalone.watch.journal import (
    DAEMONS,
    Message,
    current_boot,
    logged_at,
    read_messages,
    read_past_errors,
)
from tocsin.standalone.watch.report_queue import ReportQueue
from tocsin.standalone.watch.server import SourceClient, format_time
from tocsin.standalone.watch.settings import STATE, Settings, load_state, matches
from tocsin.standalone.watch.timers import read_timers
from tocsin.standalone.watch.unit_runs import UnitRuns

INTERVAL = 15
TIMERS_INTERVAL = 600
"""Seconds. Timers are also read after systemd has logged a change."""
STOP_ATTEMPTS = 5
"""For a moment after SIGTERM, systemd also kills each program that the watcher starts."""
MAX_SAVED_REPORTS = 5_000
"""A watcher that stops during an outage of the server leaves further ones in the journal."""


class Watcher:
    """Watches this host until it is stopped."""

    def __init__(self, settings: Settings) -> None:
        self._settings, self._client = settings, SourceClient(settings)
        self._state = state = {"cursor": "", "at": time.time(), "level": STARTS, **load_state()}
        self._crontabs = CronEntries(settings, state.setdefault("keys", {}))
        self._cron = CronRuns(
            state.setdefault("cron", {}),
            strict_guards=settings.strict_guards,
            output=settings.output,
        )
        self._cron.logs_ends = is_cronie()
        self._obstacles, self._has_past_errors = CronObstacles(), False
        self._units = UnitRuns(state.setdefault("units", {}))
        postponed = ((Report(*fields), since) for fields, since in state.get("held", ()))
        self._reports = ReportQueue(
            settings.name, self._client.send_report, self._note_loss, postponed
        )
        self._namings = Namings(self._client.name_run)
        self._lines: list[Entry] = []
        self._timers: list[Entry] = []
        self._last_runs: dict[str, dict[str, Any]] = {}
        self._timers_due = self._trouble_until = 0.0
        self._trouble = self._logged = self._saved = ""
        self._has_gap = state.get("has_gap", False)
        self._is_stopping = False

    def run(self) -> None:
        """Take a step at each interval, until SIGTERM."""
        signal.signal(signal.SIGTERM, self._stop)
        while not self._is_stopping:
            began = time.monotonic()
            try:
                self._step()
                record_connection(STATE.parent)
            except (Unavailable, Refused) as error:
                self._log(str(error))
            except (Failed, OSError) as error:  # The source's silence holds its deadlines.
                self._report_error(str(error))
            self._sleep(max(1, began + INTERVAL - time.monotonic()))
        self._save_last_runs()

    def _save_last_runs(self) -> None:
        """Keep them for the next start, because a journal in memory does not survive a reboot."""
        for _ in range(STOP_ATTEMPTS):
            with suppress(Failed, OSError):
                self._read_crontabs()
                self._read_timers()
                self._read_journal()
                break
            time.sleep(0.2)
        self._save()

    def _stop(self, *_: object) -> None:
        self._is_stopping = True

    def _sleep(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while not self._is_stopping and time.monotonic() < until:
            time.sleep(0.25)

    def _report_error(self, error: str) -> None:
        if not self._is_stopping:  # The signal has also reached the programs that a step runs.
            self._log(error)
            with suppress(Unavailable, Refused):
                self._client.put(error=error)

    def _step(self) -> None:
        if is_clone(self._settings):  # Its host name was set late. Systemd starts it again.
            raise SystemExit("tocsin watch host: this host is a clone, and gets a name of its own")
        self._reports.retry_postponed()
        self._send(())
        problems = [*filter(None, [describe_doubt(self._settings)]), *self._read_crontabs()]
        self._read_timers()
        read_at, vanished = time.time(), self._find_vanished_runs()
        self._read_journal()
        self._read_timers()
        if self._is_stopping:
            return
        for run_id in vanished:
            self._send(self._cron.abandon(run_id, read_at, current_boot()))
        services = show_units(self._units.list_unsettled(), RUN_PROPERTIES)
        self._send(self._units.settle(services, read_at))
        self._send(self._units.report_stopped(read_at))
        entries = [*self._obstacles.explain(self._lines), *self._timers]
        if self._has_gap:
            scheduled = (entry for entry in entries if "schedule" in entry.fields)
            self._send(Report(entry.key, "ended", "", read_at, LOST) for entry in scheduled)
            self._has_gap = False
        self._save()
        if self._reports.is_catching_up or self._is_stopping:
            self._log(self._reports.problem)
            return
        self._namings.step([*self._cron.list_live(), *self._units.list_live()], time.monotonic())
        problems += self._obstacles.list_problems(self._lines, problems)
        problems += filter(None, [self._reports.problem])
        if time.monotonic() < self._trouble_until:
            problems.append(self._trouble)
        inventory = [
            {"key": entry.key, **entry.fields, **self._last_runs.get(entry.key, {})}
            for entry in entries
        ]
        self._client.send_inventory(inventory, "; ".join(problems)[:2_000])
        self._last_runs.clear()
        self._log("; ".join(problems))

    def _is_watched(self, entry: Entry) -> bool:
        return not (entry.excluded or matches(self._settings.exclude, entry.key))

    def _read_crontabs(self) -> list[str]:
        """Update the lines, and return the problems of cron."""
        if (lines := list(filter(self._is_watched, self._crontabs.read()))) != self._lines:
            self._lines = lines
            self._cron.set_entries(lines)
        if (level := find_log_level()) is not None:
            self._state["level"] = level
        self._cron.logs_results = self._state["level"] == RESULTS
        problems = [*self._crontabs.problems, *find_missing_scripts(lines)]
        if not lines or (level or 0) & STARTS:
            return problems
        cause = "cron is not running" if level is None else f"cron logs no starts with -L {level}"
        return [cause, *problems]

    def _read_timers(self) -> None:
        if time.monotonic() < self._timers_due:
            return
        listed = read_timers(self._settings, self._state.setdefault("timers", {}))
        timers = [pair for pair in listed if self._is_watched(pair[0])]
        known = {entry.key for entry in self._timers}
        for entry, service in timers:
            is_broken = service["ActiveState"] == "failed" and "schedule" in entry.fields
            if is_broken and entry.key not in known:
                failure = {"at": format_time(time.time()), "error": find_failure(service)}
                self._last_runs[entry.key] = {"last_run": {"status": "failed", **failure}}
        self._timers = [entry for entry, _ in timers]
        self._timers_due = time.monotonic() + TIMERS_INTERVAL
        self._units.set_entries(timers)

    def _find_vanished_runs(self) -> list[str]:
        """Return the runs whose process was gone at the last step too, so its messages are in."""
        boot, vanished = current_boot(), []
        for run_id, run in self._cron.running.items():
            if run.get("gone") or run["boot"] != boot:
                vanished.append(run_id)
            run["gone"] = not Path("/proc", run["pid"]).exists()
        return vanished

    def _read_journal(self) -> None:
        if not self._has_past_errors:
            for message in read_past_errors():
                self._obstacles.read(message)
            self._has_past_errors = True
        state = self._state
        messages = read_messages(state["cursor"], state["at"])
        if state["cursor"] and next(messages, {}).get("__CURSOR") != state["cursor"]:
            # The last watcher read an earlier boot to its end, and nothing ran while the host was
            # off. To call that a gap would excuse the runs that it missed.
            if f"b={current_boot()}" in state["cursor"]:
                self._note_gap()
            state["cursor"], messages = "", read_messages("", state["at"])
        for message in messages:
            self._read_message(message)
            state["cursor"], state["at"] = message["__CURSOR"], logged_at(message)
            if self._is_stopping and len(self._reports.postponed) >= MAX_SAVED_REPORTS:
                return

    def _read_message(self, message: Message) -> None:
        text = message.get("MESSAGE", "")
        if message.get("_TRANSPORT") == "driver":
            if re.search(r"(crond?\.service|init\.scope)$", text):
                self._note_gap()
        elif message.get("_PID") == "1":
            if message.get("UNIT", "").endswith(".timer") or text.startswith("Reloading"):
                self._timers_due = 0.0
            else:  # It may be about a new timer's first run.
                self._read_timers()
            self._send(self._units.read(message))
        elif "_UID" in message and "_PID" in message:
            self._obstacles.read(message)
            if message.get("SYSLOG_IDENTIFIER") not in DAEMONS:
                self._send(self._cron.read(message))

    def _note_gap(self) -> None:
        self._has_gap = True
        self._cron.note_gap()

    def _send(self, reports: Iterable[Report]) -> None:
        """Send reports, and wait out an outage. The journal keeps what happens meanwhile."""
        self._reports.add(map(self._add_output, reports))
        while not self._is_stopping and (refusal := self._reports.flush(time.time())):
            self._log(str(refusal))
            self._sleep(INTERVAL / 3)
        if self._is_stopping:
            self._reports.hold_all(time.time())

    def _add_output(self, report: Report) -> Report:
        if self._settings.output and report.status == "failed" and report.key.endswith(".timer"):
            with suppress(Failed, OSError):
                match = f"_SYSTEMD_INVOCATION_ID={report.run}"
                lines = run_program("journalctl", "--quiet", "--output=cat", "--lines=50", match)
                return report._replace(message=lines[-10_000:])
        return report

    def _save(self) -> None:
        # The cursor has passed these reports, so the journal would not bring them back.
        self._state["held"] = self._reports.postponed
        self._state["has_gap"] = self._has_gap
        if (text := json.dumps(self._state)) != self._saved:
            try:
                write_private_file(STATE, text.encode())
                self._saved = text
            except OSError as error:
                self._note_trouble(f"{STATE} cannot be written: {error.strerror}")

    def _note_loss(self, message: str) -> None:
        log("watch.report_lost", reason=message)
        self._note_trouble(message)

    def _note_trouble(self, message: str) -> None:
        self._trouble, self._trouble_until = message, time.monotonic() + LOSS_SHOWN_FOR

    def _log(self, problem: str) -> None:
        if problem != self._logged:
            log("watch.problem" if problem else "watch.recovered", reason=problem or None)
        self._logged = problem
