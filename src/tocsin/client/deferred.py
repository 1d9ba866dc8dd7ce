"""Helpers with which a target reports on work that continues after it responded with 202."""

import json
import logging
import threading
import time
import traceback
from contextlib import closing
from typing import Any

import httpx
from typing_extensions import Self

from .definitions import plain, sanitize_text
from .errors import Unreachable
from .tls import default_context

log = logging.getLogger("tocsin.client")

HEARTBEAT_INTERVAL = 10.0
"""The maximum seconds between reports: a third of the shortest heartbeat timeout."""

OUTPUT_INTERVAL = 1.0
"""Seconds between checks for new output, and between retries."""

MAX_APPEND = 256 * 1_024
MAX_UNSENT = 4 * MAX_APPEND
"""Bytes of output that are buffered; beyond that the oldest are omitted."""

MAX_DETAILS = 40_000
"""The maximum size of ``details`` as JSON, which leaves space for an error in the result."""


class DeferredRun:
    """A context manager that sends the heartbeats, output and result of deferred work.

    ::

        with DeferredRun(call.report_url) as run:
            print("exporting", file=run)

    The result is a failure if the block raises, a cancellation if it saw ``cancelled`` become true,
    and otherwise a success. If Tocsin is unavailable, the work goes on, and leaving the block
    retries for ``timeout`` seconds before it raises ``Unreachable``. ``async with`` also works.
    """

    def __init__(self, url: str, *, timeout: float = 600.0) -> None:
        if not url.startswith(("http://", "https://")):
            raise ValueError("the report URL is the value of the call's Tocsin-Report-Url header")
        self.details: dict[str, Any] = {}
        """JSON values to store with the result."""
        self._url, self._timeout = url, timeout
        self._lock = threading.Lock()
        self._unsent = bytearray()
        self._offset = 0
        """The position of ``_unsent`` in the output."""
        self._stop_requested = self._stop_seen = self._failing = False
        self._failure: dict[str, Any] | None = None
        self._ended = threading.Event()
        self._reporter = threading.Thread(
            target=self._report_periodically, name="tocsin-run", daemon=True
        )

    @property
    def cancelled(self) -> bool:
        """Whether the work should stop, because it was cancelled or has timed out."""
        self._stop_seen = self._stop_requested
        return self._stop_seen

    def write(self, text: str) -> int:
        """Add text to the execution's output, without waiting for the server."""
        with self._lock:
            self._unsent += text.encode(errors="backslashreplace")
            self._discard_output(self._offset + len(self._unsent) - MAX_UNSENT)
        return len(text)

    def flush(self) -> None:
        """Do nothing; a thread sends the output every second."""

    def fail(self, error: str, *, retry: bool = True) -> None:
        """Mark the work as failed; with ``retry=False``, Tocsin does not retry the execution."""
        self._failure = {"status": "failed", "error": sanitize_text(error)[:1_000], "retry": retry}

    def __enter__(self) -> Self:
        self._http = httpx.Client(timeout=HEARTBEAT_INTERVAL, verify=default_context(self._url))
        self._send_report("heartbeat")  # Work that waited in a queue may already be cancelled.
        self._reporter.start()
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        self._ended.set()
        self._reporter.join()
        result = json.dumps(self._build_result(error)).encode()
        give_up_at = time.monotonic() + self._timeout
        with closing(self._http):
            while not (self._send_output() and self._send_report("result", result)):
                if time.monotonic() >= give_up_at:
                    message = f"the result was not reported within {self._timeout:g} s"
                    if error is None:
                        raise Unreachable(message)
                    log.error(message)
                    return
                time.sleep(OUTPUT_INTERVAL)

    async def __aenter__(self) -> Self:
        import asyncio

        try:
            return await asyncio.to_thread(self.__enter__)
        except asyncio.CancelledError:
            self._ended.set()  # Or its thread would send heartbeats for work that never began.
            raise

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        import asyncio

        await asyncio.to_thread(self.__exit__, kind, error, trace)

    def _build_result(self, error: BaseException | None) -> dict[str, Any]:
        if error is not None:  # Even SystemExit(0): a signal handler has interrupted the work.
            self.write("".join(traceback.format_exception(error)))
            if self._failure is None:
                self.fail("".join(traceback.format_exception_only(error)).strip())
        outcome = self._failure or {"status": "cancelled" if self._stop_seen else "succeeded"}
        return {**outcome, "details": self._encodable_details()}

    def _encodable_details(self) -> dict[str, Any]:
        """Return ``details`` as JSON values, or a note instead if the server would reject them."""
        try:
            text = json.dumps(plain(self.details), default=str, allow_nan=False)
            details: dict[str, Any] = json.loads(text)
            json.dumps(details, ensure_ascii=False).encode()
        except (TypeError, ValueError, RecursionError) as error:
            return {"omitted": f"the details are not JSON: {error}"}
        if len(text) > MAX_DETAILS or "\\u0000" in text:
            return {"omitted": f"the details exceed {MAX_DETAILS:,} bytes, or contain U+0000"}
        return details

    def _report_periodically(self) -> None:
        reported_at = time.monotonic()
        while not self._ended.wait(OUTPUT_INTERVAL):
            now = time.monotonic()
            if self._unsent:
                self._send_output()
            elif self._failing or now - reported_at >= HEARTBEAT_INTERVAL:
                self._send_report("heartbeat")
            else:
                continue
            reported_at = now

    def _send_output(self) -> bool:
        """Send the buffered output to the server; return false if sending must be retried."""
        end = self._offset + len(self._unsent)
        while self._offset < end:
            with self._lock:
                offset, data = self._offset, bytes(self._unsent[:MAX_APPEND])
            if not self._send_report(f"output?offset={offset}", data):
                return False
            with self._lock:
                self._discard_output(offset + len(data))
        return True

    def _discard_output(self, until: int) -> None:
        if until > self._offset:
            del self._unsent[: until - self._offset]
            self._offset = until

    def _send_report(self, path: str, body: bytes = b"") -> bool:
        """Send a heartbeat, output or result to the server; return false if it must be retried."""
        try:
            response = self._http.post(f"{self._url}/{path}", content=body)
            status = response.status_code
            if status == httpx.codes.OK:
                self._stop_requested |= response.json()["cancel"]
            elif status < httpx.codes.INTERNAL_SERVER_ERROR and status not in {408, 429}:
                log.error("Tocsin rejected a report: %s %s", status, response.text[:500])
            else:
                raise ValueError(f"status {status}")
        except (httpx.HTTPError, ValueError, KeyError) as error:
            if not self._failing:
                log.warning("a report did not reach Tocsin; retrying: %s", error)
            self._failing = True
        else:
            self._failing = False
        return not self._failing
