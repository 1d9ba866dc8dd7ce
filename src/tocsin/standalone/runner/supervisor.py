"""The process that starts one run's command, or recovers it, and reports the result."""

from __future__ import annotations

import signal
import time
from contextlib import suppress
from typing import Any, NamedTuple

from tocsin.standalone.runner import clock
from tocsin.standalone.runner.journal import Entry, Journal, State
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.mail import OutputMail
from tocsin.standalone.runner.output import Masker, OutputBuffer, OutputSearch
from tocsin.standalone.runner.output_files import (
    OutputFiles,
    Outputs,
    load_outputs,
    save_outputs,
)
from tocsin.standalone.runner.policy import KILL_AFTER, Assignment, NotStarted, Policy
from tocsin.standalone.runner.processes import (
    Launcher,
    Process,
    find_orphans,
    send_signals,
)
from tocsin.standalone.runner.reporter import Reporter
from tocsin.standalone.runner.run_folders import name_folder
from tocsin.standalone.runner.script_file import ScriptFile
from tocsin.standalone.runner.server import Refused, RunnerClient, Unavailable
from tocsin.standalone.runner.server_stop import REPORT_TIME, SERVER_STOP_SIGNAL
from tocsin.standalone.runner.service import is_host_stopping
from tocsin.standalone.runner.shell_script import OwnFileGuard
from tocsin.standalone.runner.tree import ProcessTree, Waker

GRANT_LIFETIME = 15.0
"""Seconds for which a grant is valid. After that the server may have given up on the run."""

UPCOMING_WAIT = 3.0
"""Seconds for which the server may hold the request to take an announced run."""

REPORT_DELAY = 0.05
"""Seconds after the start of an announced run until its supervisor begins to report. This leaves
the CPU to the other commands that are due at the same instant."""

HEARTBEAT_INTERVAL = 5.0
"""Seconds between heartbeats, unless the server names an interval."""

RETAKE_INTERVAL = 2.0
"""Seconds between requests for a run that waits for this host's clock. They act as heartbeats."""

SHUTDOWN_GRACE = 2.0
"""Seconds that a saved result may take to be sent once the host is shutting down."""

MAX_ERROR_BYTES = 400
"""The limit for an error message, so that a result fits into a journal slot even when escaped."""

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, SERVER_STOP_SIGNAL)


class _RunNotGranted(Exception):
    """The server announced an upcoming run, but then did not assign it to this runner."""


class StartGrant(NamedTuple):
    """The server's permission to start a run."""

    assignment: Assignment
    requested_at: float

    def is_fresh(self) -> bool:
        """Return whether the grant was requested less than ``GRANT_LIFETIME`` ago."""
        return _uptime() - self.requested_at < GRANT_LIFETIME


def take_run(server: RunnerClient, entry: Entry, wait: float = 0.0) -> StartGrant:
    """Ask the server for permission to start a run; raise ``Refused`` or ``Unavailable``."""
    requested_at = _uptime()
    return StartGrant(server.post(entry, "take", wait=wait), requested_at)


class Supervisor:
    """Starts, watches and reports one run, while holding the lock on its journal entry."""

    def __init__(
        self,
        journal: Journal,
        entry: Entry,
        server: RunnerClient,
        policy: Policy,
        stop_grace: float,
    ) -> None:
        self._journal = journal
        self._entry = entry
        self._server = server
        self._policy = policy
        self._waker = Waker()
        self._output = OutputBuffer(journal.spool_path(entry))
        self._reporter: Reporter | None = None
        self._tree: ProcessTree | None = None
        self._script = ScriptFile(*entry.details["script"]) if "script" in entry.details else None
        self._files = OutputFiles(*entry.details["files"]) if "files" in entry.details else None
        self._values: Outputs | None = None
        self._shutting_down = False
        self._stop_grace = stop_grace
        self._end_by: float | None = None
        """The monotonic time by which the command must have ended, once the server is stopping."""
        self._awaiting_grant = False
        for number in STOP_SIGNALS:
            signal.signal(number, self._on_stop_signal)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())

    def supervise(self, grant: StartGrant | None, *, upcoming: bool) -> None:
        """Run the command unless it may have been started before, and report the result.

        If the run is ``upcoming``, first wait for the server to grant it, which may never happen.
        """
        entry = self._entry
        if entry.state is State.ENDED:
            result, self._values = entry.details, load_outputs(self._journal.values_path(entry))
        else:
            # The start is not flushed to disk, so a claim from before a reboot proves nothing.
            unstarted = entry.state is State.CLAIMED and entry.boot_id == self._journal.boot_id
            try:
                if unstarted:
                    result = self._run_command(grant, upcoming=upcoming)
                else:
                    result = self._stop_orphans()
            except _RunNotGranted:
                self._save_state(State.REPORTED, {})
                return
            finally:
                noted = self._script.remove(self._journal.directory) if self._script else {}
                if self._files:
                    self._files.remove(self._journal.directory)
            if result.get("stopped") is None:
                result = {**noted, **result}
            self._output.save()
            self._save_state(State.ENDED, result)
            logged = ("exit_code", "signal", "stopped", "error", "duration_ms")
            log("run.ended", run=entry.run_id, **{name: result.get(name) for name in logged})
        self._deliver_result(result)
        if tree := self._tree:
            tree.discard_output_until(lambda: self._shutting_down or not tree.has_writers())

    def _run_command(self, grant: StartGrant | None, *, upcoming: bool) -> dict[str, Any]:
        launcher = None
        with suppress(OSError):  # it is tried again at the start, where a failure is reported
            launcher = Launcher()
        if upcoming:
            self._warm_up()
        try:
            return self._start_and_wait(launcher, grant, upcoming=upcoming)
        finally:
            if launcher and not self._tree:
                launcher.close()

    def _warm_up(self) -> None:
        """Go through the steps of a start once, because each is slow at first in a new process."""
        Masker(())
        self._policy.warm_up()
        self._save_state(State.CLAIMED, {})
        self._journal.read(self._entry.slot)  # parses JSON, as for the server's response
        self._waker.wait(0)

    def _start_and_wait(
        self, launcher: Launcher | None, grant: StartGrant | None, *, upcoming: bool
    ) -> dict[str, Any]:
        try:
            run = self._await_grant(grant, upcoming=upcoming)
        except Refused:
            # The server ignores this result, unless an earlier take succeeded unnoticed.
            return {"error": "the run was withdrawn before the runner could start it"}
        except NotStarted as error:
            return {"error": str(error)}
        masker = Masker(run.get("mask") or ())
        try:
            self._policy.reload()
            spec = self._policy.build_process_spec(run)
            if spec.secrets:
                masker = Masker([*(run.get("mask") or ()), *spec.secrets.values()])
            launcher = launcher or Launcher()
            details: dict[str, Any] = {"process": launcher.process, "kill_after": spec.kill_after}
            if spec.script:
                details["script"] = self._script = ScriptFile(name_folder(), spec.script.name)
            if run.get("outputs"):
                details["files"] = self._files = OutputFiles(name_folder())
            self._journal.write(self._entry._replace(state=State.STARTED, details=details))
            if self._script and spec.script:
                spec = self._script.write(spec, spec.script, self._journal.directory)
            if self._files:
                spec = self._files.create(spec, run, self._journal.directory)
            mail, guard = OutputMail(spec, run["job_name"]), OwnFileGuard(spec)
            search = OutputSearch(run)

            def keep(data: bytes, *, final: bool = False) -> None:
                guard.feed(data)
                self._output.append(data := masker.feed(data, final=final))
                search.feed(data)
                mail.append(data)

            self._tree = tree = ProcessTree(launcher, spec, self._waker, keep)
        except (NotStarted, OSError) as error:
            reason = str(error) if isinstance(error, NotStarted) else f"cannot start: {error}"
            masked = masker.feed(reason.encode(errors="replace"), final=True)
            return {"error": masked[:MAX_ERROR_BYTES].decode(errors="ignore")}
        if self._end_by is not None:  # the signal came during the start
            tree.end_by(self._end_by)
        if upcoming:
            tree.leave_alone(REPORT_DELAY)
        self._save_state(State.STARTED, {**details, "started_at_ms": tree.started_at_ms})
        log("run.started", run=self._entry.run_id, job=run["job_name"], pid=tree.pid)
        reporter = self._start_reporter(run.get("heartbeat_ms", 0) / 1_000 or HEARTBEAT_INTERVAL)
        result = tree.wait(lambda: reporter.cancelled)
        keep(b"", final=True)
        result |= search.describe()
        if self._files:
            self._values = self._files.read(spec, run)
            save_outputs(self._journal.values_path(self._entry), self._values)
        self._output.append(mail.send().encode())
        if guard.error and result["stopped"] is None:
            result["error"] = guard.error
        if result.get("exit_code") != 0 and (self._shutting_down or is_host_stopping()):
            result["during_shutdown"] = True
        return result

    def _await_grant(self, grant: StartGrant | None, *, upcoming: bool) -> Assignment:
        wait_until = time.monotonic() + (UPCOMING_WAIT if upcoming else 0)
        may_be_granted = not upcoming
        self._awaiting_grant = True
        try:
            while grant is None or not (self._await_fire_time(grant) and grant.is_fresh()):
                if self._shutting_down or self._end_by is not None:
                    raise SystemExit
                wait, grant = max(0, wait_until - time.monotonic()), None
                try:
                    grant = take_run(self._server, self._entry, wait)
                except Unavailable:
                    self._waker.wait(self._server.backoff)
                may_be_granted = True
        except Refused:
            if may_be_granted:
                raise
            raise _RunNotGranted from None
        finally:
            self._awaiting_grant = False
        return grant.assignment

    def _await_fire_time(self, grant: StartGrant) -> bool:
        """Wait for this host's clock; return false if the run must be requested again first.

        Otherwise ``date`` in a job at midnight would give the previous day on a host that lags.
        """
        fire_time = grant.assignment.get("not_before_ms", 0)
        ask_at = time.monotonic() + RETAKE_INTERVAL
        while (left := clock.seconds_until(fire_time)) > 0:
            if left > clock.MAX_WAIT:
                raise NotStarted(
                    f"this host's clock is {left:.0f} s before the scheduled time, and a command "
                    f"waits at most {clock.MAX_WAIT:.0f} s for it; check NTP"
                )
            if time.monotonic() >= ask_at:
                return False
            # The coarse clock follows the precise one within a tick.
            precise = fire_time / 1_000 - time.time()
            self._waker.wait(min(max(precise, 0.001), ask_at - time.monotonic()))
        return True

    def _stop_orphans(self) -> dict[str, Any]:
        """Stop the remaining processes of a run whose previous supervisor died."""
        entry, details = self._entry, self._entry.details
        lost = {"stopped": "lost", "started_at_ms": details.get("started_at_ms")}
        if entry.boot_id != self._journal.boot_id:
            return {**lost, "error": "the host rebooted before the command's end was recorded"}
        self._start_reporter(HEARTBEAT_INTERVAL)
        orphans = [Process(*details["process"])] if details.get("process") else []
        orphans = find_orphans(entry.run_id, orphans)
        send_signals(orphans, signal.SIGTERM, signal.SIGCONT)
        kill_at = time.monotonic() + details.get("kill_after", KILL_AFTER)
        while orphans := find_orphans(entry.run_id, orphans):
            if time.monotonic() >= kill_at:
                send_signals(orphans, signal.SIGKILL)
            time.sleep(0.1)
        return lost

    def _deliver_result(self, result: dict[str, Any]) -> None:
        reporter = self._reporter or self._start_reporter(HEARTBEAT_INTERVAL)
        reporter.finish(result, self._values)
        while not (reporter.delivered or self._shutting_down) and reporter.is_alive():
            if self._tree and self._tree.has_writers():
                self._tree.discard_output_until(lambda: reporter.delivered or self._shutting_down)
            else:
                self._waker.wait(HEARTBEAT_INTERVAL)
        reporter.join(SHUTDOWN_GRACE)
        if reporter.delivered:
            self._output.remove_spool()
            self._save_state(State.REPORTED, result)
            with suppress(OSError):
                self._journal.values_path(self._entry).unlink()
        self._journal.unlock(self._entry.slot)

    def _start_reporter(self, heartbeat_interval: float) -> Reporter:
        self._reporter = Reporter(
            self._server, self._entry, self._output, heartbeat_interval, self._waker.wake
        )
        self._reporter.start()
        return self._reporter

    def _save_state(self, state: State, details: dict[str, Any]) -> None:
        with suppress(OSError):  # the run goes on, and its result is sent from memory
            self._journal.write(self._entry._replace(state=state, details=details))
            if state is State.ENDED:
                self._journal.sync()

    def _on_stop_signal(self, number: int, _: object) -> None:
        """Arrange to exit once the result is saved; the signal is not passed to the command."""
        if number == SERVER_STOP_SIGNAL:
            self._end_by = time.monotonic() + self._stop_grace - REPORT_TIME
            if self._tree:
                self._tree.end_by(self._end_by)
        else:
            self._shutting_down = True
        if self._awaiting_grant:
            raise SystemExit  # which closes the connection, so that another runner gets the run


def _uptime() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # includes a suspension of the host
