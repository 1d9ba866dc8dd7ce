"""Delivery of run reports to a monitor, from a thread so that the wrapped command never waits."""

from __future__ import annotations

import _thread
import os
import select
import signal
import time
from contextlib import suppress

from tocsin.client.state import claim_warning
from tocsin.standalone.exec.messages import print_warning
from tocsin.standalone.exec.send import (
    KEY_REJECTED,
    DeliveryError,
    ReportClient,
    ReportRejected,
    Unreachable,
    format_rfc3339,
)
from tocsin.standalone.exec.spool import Report, Spool
from tocsin.standalone.timezone import lacks_timezone, system_timezone

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

MAX_ERROR_LENGTH = 5_000
"""Characters of the last output line that a failure quotes. The server masks and shortens it."""

MAX_MESSAGE_BYTES = 100_000
"""Bytes of output that a report may hold, as UTF-8."""

FIRST_BACKOFF = 0.25
MAX_BACKOFF = 15.0
MAX_BACKOFF_AFTER_END = 1.0
"""Seconds between attempts to send: at first, at most, and at most after the command ended."""


class RunReporter:
    """Sends the start, heartbeat and end reports of one command run to a monitor.

    Reports are sent in order, and retried until the process exits.
    """

    def __init__(
        self, options: Mapping[str, str], started_at: int, on_done: Callable[[], None]
    ) -> None:
        """Start sending reports; call ``on_done`` once the last is sent or abandoned."""
        self.done = False
        """Whether delivery of the final report has finished or been abandoned."""
        self._monitor = options["--monitor"]
        self._run_id = os.urandom(8).hex()
        self._server = ReportClient(options)
        self._spool = Spool(self._server.address, self._server.namespace)
        self._on_done = on_done
        self._rejection: DeliveryError | None = None
        self._last_error: Exception | None = None
        self._ignored: str | None = None
        """Which options the server did not apply, and why."""
        self._options = _read_monitor_options(options)
        self._ended = False
        start = self._build_report("started", started_at)
        if definition := _build_monitor_definition(self._options):
            start["monitor"] = definition
        # The main thread appends, and the sender thread removes.
        self._queue = [(started_at, start)]
        self._wake_reader, self._wake_writer = os.pipe()
        _thread.start_new_thread(self._run_delivery_loop, ())
        self._wake_sender()

    def send_heartbeat(self) -> None:
        """Queue a heartbeat if the queue is empty."""
        if not self._queue:
            at = _now_ms()
            self._queue.append((at, self._build_report("heartbeat", at)))
        self._wake_sender()

    def finish(
        self, status: int, at: int, duration: float, output: bytes, *, succeeded: bool
    ) -> None:
        """Queue the final report."""
        end = self._build_report("succeeded" if succeeded else "failed", at)
        end |= {"exit_status": status, "duration": f"{duration:.3f}s"}
        text = _decode_output(output)
        if text:
            end["message"] = text
        if not succeeded:
            end["error"] = _format_error(status, text)
        self._queue.append((at, end))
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
        try:
            while self._queue:
                self._deliver(self._queue[0][1])
                del self._queue[0]
        except Exception as error:  # noqa: BLE001  # any error is printed as one line
            self._last_error = error
            return _is_key_rejected(error)
        return True

    def _deliver(self, report: Report) -> None:
        try:
            ignored, warning = self._server.send_report(self._monitor, report)
        except ReportRejected as error:
            if not error.permanent:
                raise
            if error.status == 409 and "monitor" in report:  # Another key created the monitor.
                self._ignored = f"ignored {_format_options(self._options)}: {error}"
            else:
                self._rejection = self._rejection or error
            return
        if warning:
            self._ignored = self._ignored or warning
        elif options := {
            name: value
            for name, value in self._options.items()
            if ("monitor.grace" if name == "grace" else "monitor.schedule") in ignored
        }:
            self._ignored = (
                f"ignored {_format_options(options)}: a user has set the monitor differently; "
                "change the monitor or these options"
            )

    def _build_report(self, status: str, at: int) -> Report:
        return {"status": status, "run": self._run_id, "at": format_rfc3339(at)}

    def _wake_sender(self) -> None:
        os.write(self._wake_writer, b"!")


def send_spooled(options: Mapping[str, str]) -> int:
    """Send the reports that earlier runs saved on disk, print counts and return an exit status."""
    server = ReportClient(options)
    spool = Spool(server.address, server.namespace)
    try:
        sent = flush_spool(server, spool, lambda name, error: print_warning(f"{name}: {error}"))
    except Unreachable as error:
        print_warning(str(error))
        return 3
    left = spool.count()
    print(f"{sent} sent, {left} kept" if left else f"{sent} sent", flush=True)
    return 1 if left else 0


def flush_spool(
    server: ReportClient,
    spool: Spool,
    on_rejected: Callable[[str, ReportRejected], None] = lambda _monitor, _error: None,
) -> int:
    """Try each spooled report once, and return how many left the spool.

    Raises ``Unreachable``, or whatever ``on_rejected`` raises to stop early.
    """

    def deliver(monitor: str, report: Report) -> bool:
        try:
            server.send_report(monitor, report)
        except ReportRejected as error:
            on_rejected(monitor, error)
            return error.permanent
        return True

    return spool.send(deliver)


def _is_key_rejected(error: Exception | None) -> bool:
    return isinstance(error, ReportRejected) and error.status in KEY_REJECTED


def _read_monitor_options(options: Mapping[str, str]) -> dict[str, str]:
    """Return the options that define the monitor, with the default time zone."""
    found = {
        name: options[f"--{name}"]
        for name in ("cron", "oncalendar", "every", "timezone", "grace")
        if f"--{name}" in options
    }
    local = "cron" in found or lacks_timezone(found.get("oncalendar", ""))
    if local and "timezone" not in found and (zone := system_timezone()):
        found["timezone"] = zone
    return found


def _build_monitor_definition(options: Mapping[str, str]) -> Report:
    schedule = {name: value for name, value in options.items() if name != "grace"}
    definition: Report = {"schedule": schedule} if schedule else {}
    if "grace" in options:
        definition["grace"] = options["grace"]
    return definition


def _format_options(options: Mapping[str, str]) -> str:
    return " ".join(f"--{name} {value!r}" for name, value in options.items())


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
