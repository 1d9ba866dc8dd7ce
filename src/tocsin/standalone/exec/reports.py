"""Delivery of run reports to a monitor, from a thread so that the wrapped command never waits."""

from __future__ import annotations

import _thread
import os
import select
import signal
import time
from contextlib import suppress

from tocsin.client.resending import OTHER_KEY, Refusal, Round, Verdict, describe_loss
from tocsin.client.state import claim_warning
from tocsin.standalone.exec.keywords import OutputSearch
from tocsin.standalone.exec.messages import print_warning
from tocsin.standalone.exec.options import CHECKS
from tocsin.standalone.exec.send import DeliveryError, ReportClient, format_rfc3339
from tocsin.standalone.exec.settings import MonitorSettings
from tocsin.standalone.exec.spool import Report, Spool

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from tocsin.standalone.exec.child import ChildProcess
    from tocsin.standalone.exec.options import ExecOptions

MAX_ERROR_LENGTH = 5_000
"""Characters of the last output line that a failure quotes. The server masks and shortens it."""

MAX_MESSAGE_BYTES = 100_000
"""Bytes of output that a report may hold, as UTF-8."""

FIRST_BACKOFF = 0.25
MAX_BACKOFF = 15.0
MAX_BACKOFF_AFTER_END = 1.0
"""Seconds between attempts to send: at first, at most, and at most after the command ended."""

_CORRECT_OPTION = "Correct the options of tocsin exec, or upgrade it on that host."


class RunReporter:
    """Sends the start, heartbeat and end reports of one command run to a monitor.

    Reports are retried until the process exits, by the rule in ``tocsin.client.resending``.
    """

    def __init__(
        self,
        options: ExecOptions,
        started_at: int,
        on_done: Callable[[], None],
        advice: str | None = None,
    ) -> None:
        """Start sending reports; call ``on_done`` once the last is sent or abandoned."""
        self.done = False
        """Whether delivery of the final report has finished or been abandoned."""
        self._monitor = options.values["--monitor"]
        self._run_id = os.urandom(8).hex()
        self._server = ReportClient(options.values)
        self._spool = self._server.open_spool()
        self._on_done = on_done
        self._rejection: DeliveryError | None = None
        self._last_error: Exception | None = None
        self._ignored: str | None = None
        """Which options the server did not apply, and why."""
        settings = MonitorSettings(options)
        self._settings = None if options.unknown else settings
        self.search = OutputSearch(settings.definition)
        self._may_create = bool(options.unknown and settings.definition)
        """Whether to create a missing monitor without settings, so that a failure alerts."""
        self._unchecked: str | None = None
        """Why a status that means success proves nothing: an option was not applied."""
        if options.unknown:
            self._unchecked = f"tocsin exec has no option {options.unknown}"
        self._ended = False
        start = self._build_report("started", started_at)
        if advice:
            start["hint"] = advice
        if self._settings and self._settings.definition:
            start["monitor"] = self._settings.definition
        # The main thread appends, and the sender thread removes.
        self._queue = [(started_at, start)]
        self._wake_reader, self._wake_writer = os.pipe()
        _thread.start_new_thread(self._run_delivery_loop, ())
        self._wake_sender()

    def send_heartbeat(self) -> None:
        """Queue a heartbeat, unless one is waiting."""
        if not any(report["status"] == "heartbeat" for _, report in self._queue.copy()):
            at = _now_ms()
            self._queue.append((at, self._build_report("heartbeat", at)))
        self._wake_sender()

    def finish(self, child: ChildProcess, *, succeeded: bool) -> None:
        """Queue the final report."""
        end = self._build_report("succeeded" if succeeded else "failed", child.ended_at)
        end |= {"exit_status": child.status, "duration": f"{child.duration:.3f}s"}
        text = _decode_output(child.output())
        if text:
            end["message"] = text
        if not succeeded:
            end["error"] = _format_error(child.status, text)
        elif not child.sees_stdout():
            end["output_unseen"] = True
        self._withhold_success(end)
        self.search.finish(child.reported_streams(), child.read_log())
        self._queue.append((child.ended_at, end))
        self._ended = True
        self._wake_sender()

    def spool_undelivered(self, start_sender: Callable[[], bool]) -> str | None:
        """Save unsent reports to disk; return a warning unless all reports were delivered.

        ``start_sender`` starts to retry them in the background, and returns whether it did.
        """
        unsent = [item for item in self._queue.copy() if item[1]["status"] != "heartbeat"]
        if not unsent:
            return None if self._rejection is None else f"{self._monitor}: {self._rejection}"
        reason = self._last_error or f"{self._server.address} does not respond in time"
        try:
            # Files sort by time, and a short command starts and ends in the same millisecond.
            for index, (at, report) in enumerate(unsent):
                self._restore_keywords(report)
                self._spool.save(self._monitor, at + index, report)
        except OSError as error:
            return f"{self._monitor}: {reason}; the report cannot be kept: {error}"
        retried = not _is_key_rejected(self._last_error) and start_sender()
        outcome = "and retried in the background" if retried else "for the next run"
        return f"{self._monitor}: {reason}; the report is kept {outcome}"

    def warn_about_ignored_options(self) -> None:
        """Print which options the server did not apply, unless an earlier run has."""
        if self._ignored is not None:
            server, warning = self._server, f"{self._monitor}: {self._ignored}"
            if claim_warning(server.address, server.namespace, warning):
                print_warning(warning)

    def warn_about_lost_reports(self) -> None:
        """Print which reports of earlier runs were dropped."""
        _warn_about_losses(self._spool)

    def _run_delivery_loop(self) -> None:
        with suppress(Exception):  # the start report hits the same error
            flush_spool(self._server, self._spool)
        backoff: float | None = None
        woken = select.poll()
        woken.register(self._wake_reader, select.POLLIN)
        while not self.done:
            if woken.poll(None if backoff is None else backoff * 1_000):
                os.read(self._wake_reader, 1)
            ended = self._ended
            if self._send_queued_reports():
                backoff, self.done = None, ended
            else:
                limit = MAX_BACKOFF_AFTER_END if ended else MAX_BACKOFF
                backoff = FIRST_BACKOFF if backoff is None else min(2 * backoff, limit)
        self._on_done()

    def _send_queued_reports(self) -> bool:
        """Send all queued reports; return false if sending failed and should be retried soon."""
        this_round = Round()
        try:
            for item in self._queue.copy():
                if this_round.may_send(self._monitor) and self._deliver(item[1], this_round):
                    self._queue.remove(item)
        except Exception as error:  # noqa: BLE001  # any error is printed as one line
            self._last_error = error
            return False
        return not self._queue or _is_key_rejected(self._last_error)

    def _deliver(self, report: Report, this_round: Round) -> bool:
        """Send a report; return false if it must be sent again."""
        self._withhold_success(report)  # The response to the start may have come after the end.
        self._restore_keywords(report)
        try:
            monitor = self._server.send_report(self._monitor, report)
        except DeliveryError as error:
            if error.refusal.is_monitor_missing and self._may_create:
                self._may_create = False
                return self._deliver(report | {"monitor": {}}, this_round)
            verdict = this_round.record(self._monitor, error.refusal)
            if verdict is Verdict.STORED and self._settings:  # Another key created the monitor.
                self._ignored = f"ignored {self._settings.format_options()}: {error}"
            elif verdict is Verdict.DROP:
                self._rejection = self._rejection or error
            elif not error.refusal.is_monitor_missing:  # That only follows from the start's error.
                self._last_error = error
            return not verdict.keeps_report
        self.search.learn(monitor)
        ignored = [str(name) for name in monitor.get("ignored_fields") or ()]
        warning = str(monitor.get("warning") or "")
        options = self._settings.format_options(ignored) if self._settings else ""
        if warning:
            self._ignored = self._ignored or warning
            if not {f"monitor.{field}" for field in CHECKS.values()}.isdisjoint(ignored):
                self._unchecked = warning
        elif options:
            self._ignored = (
                f"ignored {options}: a user has set the monitor differently; "
                "change the monitor or these options"
            )
        return True

    def _restore_keywords(self, report: Report) -> None:
        """Complete the output as late as possible, when the server may have named the keywords."""
        if "message" in report:
            report["message"] = self.search.restore_keywords(str(report["message"]))

    def _withhold_success(self, report: Report) -> None:
        """Turn a success into an unknown result if an option that may check it was not applied."""
        if self._unchecked and report["status"] == "succeeded":
            report.pop("output_unseen", None)
            report |= {"status": "ended", "error": self._unchecked, "hint": _CORRECT_OPTION}

    def _build_report(self, status: str, at: int) -> Report:
        return {"status": status, "run": self._run_id, "at": format_rfc3339(at)}

    def _wake_sender(self) -> None:
        os.write(self._wake_writer, b"!")


def send_spooled(options: Mapping[str, str]) -> int:
    """Send the reports that earlier runs saved on disk, print counts and return an exit status."""
    server = ReportClient(options)
    spool = server.open_spool()
    sent, errors = flush_spool(server, spool)
    _warn_about_losses(spool)
    for monitor, error in errors:
        if not error.refusal.code:
            print_warning(str(error))
            return 3
        print_warning(f"{monitor}: {error}")
    left = spool.count()
    print(f"{sent} sent, {left} kept" if left else f"{sent} sent", flush=True)
    return 1 if left else 0


def flush_spool(server: ReportClient, spool: Spool) -> tuple[int, list[tuple[str, DeliveryError]]]:
    """Try the spooled reports once; return how many left the spool, and errors with their monitor.

    The error of a dropped report is recorded in the spool instead, as nobody may be watching.
    """
    own_round, foreign_round = Round(), Round()
    errors: list[tuple[str, DeliveryError]] = []

    def deliver(monitor: str, report: Report, is_foreign: bool) -> bool:
        this_round = foreign_round if is_foreign else own_round
        if not this_round.may_send(monitor):
            return False
        try:
            if is_foreign:
                _send_foreign_report(server, monitor, report)
            else:
                server.send_report(monitor, report)
        except DeliveryError as error:
            verdict = this_round.record(monitor, error.refusal)
            if verdict is Verdict.DROP:
                spool.record_loss(describe_loss(monitor, report.get("status"), error))
            else:
                errors.append((monitor, error))
            return not verdict.keeps_report
        return True

    return spool.send(deliver), errors


def _send_foreign_report(server: ReportClient, monitor: str, report: Report) -> None:
    """Send a report that another key saved, but only to a monitor that this key already has.

    This key may have replaced the other one, or belong to another team. In that case the report
    must neither create a monitor in the wrong namespace nor be dropped.
    """
    try:
        server.send_report(monitor, {name: report[name] for name in report if name != "monitor"})
    except DeliveryError as error:
        if not error.refusal.is_monitor_missing:
            raise
        cause = "another key has kept reports for it, and this key has no such monitor"
        raise DeliveryError(Refusal(cause, 404, {"code": OTHER_KEY})) from error


def _warn_about_losses(spool: Spool) -> None:
    for line in spool.take_losses():
        print_warning(line)


def _is_key_rejected(error: Exception | None) -> bool:
    return isinstance(error, DeliveryError) and error.refusal.is_key_rejected


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _format_error(status: int, text: str) -> str:
    """Summarize a failure by its exit status and last output line."""
    ending = f"exit status {status}"
    with suppress(ValueError):
        if status > 128:
            ending += f" ({signal.Signals(status - 128).name})"
    last = next((line for line in reversed(text.splitlines()) if line.strip()), "")
    return f"{ending}: {last.strip()[:MAX_ERROR_LENGTH]}" if last else ending


def _decode_output(output: bytes) -> str:
    """Decode the output's tail, replacing NUL and invalid bytes."""
    text = output.decode("utf-8", "replace").replace("\0", "\ufffd")
    return text.encode()[-MAX_MESSAGE_BYTES:].decode("utf-8", "ignore")
