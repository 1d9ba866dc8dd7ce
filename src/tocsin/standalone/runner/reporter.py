"""The thread that reports a run to the server, so that the command never waits for the network."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from tocsin.standalone.runner.journal import Entry
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.output import CHUNK, OutputBuffer
from tocsin.standalone.runner.output_files import Outputs
from tocsin.standalone.runner.server import Refused, RunnerClient, StoreUnavailable, Unavailable

OUTPUT_INTERVAL = 0.5
"""Seconds between checks for new output."""

OUTPUT_RATE = CHUNK
"""Bytes a second that are sent while the command runs. Faster output is sent with gaps."""

MAX_OUTPUT_FAILURES = 5
"""Output is dropped after failing this often while heartbeats pass, as when a firewall rejects its
content. It would otherwise hold back the result. Failures of the server's database do not count."""


class Reporter(threading.Thread):
    """Sends heartbeats and output, then the result, and retries until the server has it."""

    def __init__(
        self,
        server: RunnerClient,
        entry: Entry,
        output: OutputBuffer,
        heartbeat_interval: float,
        wake: Callable[[], None],
    ) -> None:
        """``wake`` is called when ``cancelled`` or ``delivered`` becomes true."""
        super().__init__(daemon=True)
        self._server = server
        self._entry = entry
        self._output = output
        self._heartbeat_interval = heartbeat_interval
        self._wake = wake
        self._result: dict[str, Any] | None = None
        self._finished = threading.Event()
        self._heartbeat_due = time.monotonic() + heartbeat_interval
        self._output_due = 0.0
        self._output_failures = 0
        self.cancelled = False
        self.delivered = False

    def finish(self, result: dict[str, Any], values: Outputs | None) -> None:
        """Queue the result, with the ``values`` of its job's outputs. No more output may follow."""
        self._result = result if values is None else {**result, "outputs": values}
        self._finished.set()

    def run(self) -> None:
        """Report until the result is delivered."""
        failing = False
        while not self.delivered:
            self._finished.wait(min(OUTPUT_INTERVAL, self._heartbeat_interval))
            try:
                self._send_due_reports()
            except Unavailable as error:
                if not failing:
                    log("run.report_delayed", run=self._entry.run_id, reason=str(error))
                failing = True
                self._output.save()
                time.sleep(self._server.backoff)
        self._wake()

    def _send_due_reports(self) -> None:
        result = self._result
        if result is None:
            if time.monotonic() >= self._output_due:
                self._send_output()
            if time.monotonic() >= self._heartbeat_due:
                self._send_heartbeat()
        elif not (self._send_output() and self._send_result(result)):
            time.sleep(OUTPUT_INTERVAL)

    def _send_result(self, result: dict[str, Any]) -> bool:
        """Send the result; return false if it is left for another try."""
        try:
            self._server.post(self._entry, "result", **result)
        except Refused as error:
            log("run.result_refused", run=self._entry.run_id, reason=str(error))
        except Unavailable as error:
            if not result.get("outputs"):
                raise
            if self._is_hopeless(error):
                problem = f"could not be sent, perhaps because of a proxy's limit: {error}"
                result["outputs"] = dict.fromkeys(result["outputs"], {"problem": problem[:400]})  # noqa: RUF024
            return False
        self.delivered = True
        return True

    def _is_hopeless(self, error: Unavailable) -> bool:
        """Count a failure to send a command's text; raise ``Unavailable`` if a heartbeat fails."""
        self._send_heartbeat()
        if not isinstance(error, StoreUnavailable):
            self._output_failures += 1
        return self._output_failures >= MAX_OUTPUT_FAILURES

    def _send_output(self) -> bool:
        """Send the output that exists now; return false if some is left for another try."""
        end, self._output_due = self._output.size, time.monotonic()
        offset, data = self._output.next_chunk()
        while data:
            try:
                with suppress(Refused):
                    self._handle_response(self._server.send_output(self._entry, offset, data))
                self._output_failures = 0
            except Unavailable as error:
                if not self._is_hopeless(error):
                    return False
                log("run.output_dropped", run=self._entry.run_id, reason=str(error))
            self._output.acknowledge(offset + len(data))
            self._output_due += len(data) / OUTPUT_RATE
            offset, data = self._output.next_chunk()
            if offset >= end:
                break
        return True

    def _send_heartbeat(self) -> None:
        self._heartbeat_due = time.monotonic() + self._heartbeat_interval
        with suppress(Refused):  # a server that has forgotten a run does not stop it
            self._handle_response(self._server.post(self._entry, "heartbeat"))

    def _handle_response(self, response: dict[str, Any]) -> None:
        self._heartbeat_due = time.monotonic() + self._heartbeat_interval
        if response.get("cancel"):
            self.cancelled = True
            self._wake()
