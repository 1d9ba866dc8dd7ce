"""Streaming job creation from NDJSON, with one result per line.

Reading, validation and storage run concurrently with backpressure. Memory is bounded to a few
thousand lines, and input pauses if the client does not read the response.
"""

import asyncio
import time
from collections.abc import Sequence
from operator import attrgetter

import orjson
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from tocsin.api.http.body import parse_line
from tocsin.api.http.error_responses import (
    RequestRejected,
    error_response,
    handle_exception,
    problem_response,
)
from tocsin.api.http.interpreter_tuning import tune_for_batch
from tocsin.api.http.lines import LineSplitter
from tocsin.api.http.openapi import NDJSON
from tocsin.api.http.routing import reauthorize
from tocsin.api.jobs.stream_results import render_created_line
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.services.common.slots import SlotLimiter
from tocsin.services.jobs.stream import JobStream, Outcome, ReplayedJob, StreamLine
from tocsin.store.port import NewJob

MAX_LINES = 4_000
"""Maximum lines per transaction, and in the queue."""

MAX_BYTES = 4 * 1024 * 1024
"""Soft limit on queued bytes."""

SLICE = 50
"""Lines processed before yielding to the event loop: about 1 ms."""

CHUNK_SIZE = 131_072
"""Response bytes per write; one write costs as much as dozens of jobs."""

IDLE_TIMEOUT = 60.0
"""Seconds without the end of a line after which a stream is ended."""

SEND_TIMEOUT = 30.0
"""Seconds before a client that does not read is disconnected."""

REAUTH_INTERVAL = 2.0
"""Seconds between authorization checks of an open stream."""

MAX_STREAMS = 16
"""Maximum concurrent streams, which bounds memory."""

MAX_STREAMS_PER_KEY = 8
"""Maximum streams per key."""


class JobStreamResponse(Response):
    """A response that creates a job from each NDJSON request line and streams back the results.

    The connection is closed afterwards, because the client may still be sending if an error ended
    the response early.
    """

    def __init__(
        self,
        request: Request,
        jobs: JobStream,
        *,
        slots: SlotLimiter,
        key_id: str | None,
        max_line_bytes: int,
        refused_only: bool = False,
    ) -> None:
        """Prepare the response to an NDJSON upload of jobs.

        ``key_id`` is the API key's id, and ``max_line_bytes`` the maximum bytes per line. With
        ``refused_only``, only rejected lines get a result.
        """
        headers = {"Connection": "close", "X-Accel-Buffering": "no"}
        if refused_only:
            headers["Preference-Applied"] = "return=minimal"
        super().__init__(None, 200, headers, NDJSON)
        del self.headers["content-length"]
        self._request = request
        self._jobs = jobs
        self._slots = slots
        self._key_id = key_id
        self._lines = LineSplitter(max_line_bytes)
        self._max_line_bytes = max_line_bytes
        self._authorized_at = time.monotonic()
        self._refused_only = refused_only
        self._waiting: list[StreamLine] = []
        self._bytes = 0
        self._arrived = asyncio.Event()
        self._has_capacity = asyncio.Event()
        self._read_all = False
        self._read_error: Response | None = None
        """The error that stopped reading before the end of the upload."""
        self._fatal_error: Response | None = None
        """The error after which no further lines are stored."""
        self._store_failed: Response | None = None
        self._begun = False
        self._counts = {"created": 0, "replayed": 0, "refused": 0}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Process the stream and send the results."""
        full = self._slots.limit_reached(self._key_id)
        if full is not None:
            response = problem_response(
                503,
                "too_many_streams",
                f"too many job streams are open, {full}; try again later",
                headers={"Retry-After": "5", "Connection": "close"},
            )
            await response(scope, receive, send)
            return
        with self._slots.reserve(self._key_id):
            await self._process_stream(receive, send)

    async def _process_stream(self, receive: Receive, send: Send) -> None:
        reading = asyncio.create_task(self._read_lines(receive), name="job-stream")
        try:
            await self._store_all_lines(send)
            if self._fatal_error is None:
                await reading
            await self._send_summary(send)
        except _ClientDisconnected, TimeoutError:
            return
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)

    # --- reading the request

    async def _read_lines(self, receive: Receive) -> None:
        try:
            more, timeout = True, self._idle_deadline()
            while more:
                async with asyncio.timeout_at(timeout):
                    message = await receive()
                if message["type"] == "http.disconnect":
                    # Queued lines were never acknowledged.
                    self._waiting = []
                    raise _ClientDisconnected
                found = self._lines.feed(message.get("body", b""))
                if found:
                    await self._validate_lines(found)
                    # Only complete lines extend the deadline: the key may have been revoked.
                    timeout = self._idle_deadline()
                more = message.get("more_body", False)
            await self._validate_lines(self._lines.finish())
        except TimeoutError:
            self._read_error = problem_response(
                408,
                "stream_idle",
                f"no line came for {IDLE_TIMEOUT:g} s; send the rest as another stream",
            )
        except StoreError as error:  # from a secret lookup
            self._read_error = error_response(error)
        finally:
            self._read_all = True
            self._arrived.set()

    @staticmethod
    def _idle_deadline() -> float:
        """Return the time by which the client must send the next line of its upload."""
        return asyncio.get_running_loop().time() + IDLE_TIMEOUT

    async def _validate_lines(self, found: Sequence[tuple[int, bytes | None]]) -> None:
        for start in range(0, len(found), SLICE):
            while len(self._waiting) >= MAX_LINES or self._bytes > MAX_BYTES:
                self._has_capacity.clear()
                await self._has_capacity.wait()
            part = found[start : start + SLICE]
            values: list[tuple[int, object]] = []
            refused: list[StreamLine] = []
            for number, raw in part:
                try:
                    if raw is None:
                        raise self._line_too_long_error()
                    values.append((number, parse_line(raw)))
                except (RequestRejected, InvalidInput) as error:
                    refused.append(StreamLine(number=number, checked=error))
            checked = await self._jobs.validate(values)
            if refused:
                checked = sorted([*checked, *refused], key=attrgetter("number"))
            self._waiting += checked
            self._bytes += sum(len(raw) for _, raw in part if raw is not None)
            self._arrived.set()
            await asyncio.sleep(0)

    def _line_too_long_error(self) -> RequestRejected:
        return RequestRejected(
            413,
            "payload_too_large",
            f"the line is larger than {self._max_line_bytes:,} bytes; make it smaller, or raise "
            "the server's limit (TOCSIN_MAX_BODY)",
        )

    # --- storing jobs and responding

    async def _store_all_lines(self, send: Send) -> None:
        """Store queued lines and send results until the input ends or an error occurs."""
        while await self._arrived.wait():
            with tune_for_batch():
                # Tuning lasts across consecutive batches.
                await self._store_batches(send)
            if self._fatal_error is not None or (self._read_all and not self._waiting):
                return

    async def _store_batches(self, send: Send) -> None:
        """Store queued lines in batches, sending each batch's results while storing the next."""
        lines = await self._next_batch()
        storing = asyncio.create_task(self._jobs.store(lines))
        try:
            while lines:
                stored, outcomes = lines, await storing
                failed = any(isinstance(outcome, StoreError) for outcome in outcomes)
                lines = [] if failed else await self._next_batch()
                storing = asyncio.create_task(self._jobs.store(lines))
                await self._send_results(send, stored, outcomes)
                self._fatal_error = self._fatal_error or self._store_failed
        finally:
            # Not cancelled: listeners must be notified of stored jobs.
            await asyncio.wait({storing})

    async def _send_results(
        self, send: Send, lines: Sequence[StreamLine], outcomes: Sequence[Outcome]
    ) -> None:
        texts: list[bytes] = []
        size = 0
        for start in range(0, len(lines), SLICE):
            end = start + SLICE
            # Also lets the next batch start.
            await asyncio.sleep(0)
            text = await self._render_results(lines[start:end], outcomes[start:end])
            texts.append(text)
            size += len(text)
            if size >= CHUNK_SIZE:
                await self._send(send, b"".join(texts))
                texts, size = [], 0
        await self._send(send, b"".join(texts))

    async def _next_batch(self) -> Sequence[StreamLine]:
        """Take all queued lines; return an empty list if the client is no longer authorized."""
        now = time.monotonic()
        if now - self._authorized_at >= REAUTH_INTERVAL:
            self._authorized_at = now
            self._fatal_error = await reauthorize(self._request, Action.DEFINE)
            if self._fatal_error is not None:
                return []
        lines, self._waiting, self._bytes = self._waiting, [], 0
        self._has_capacity.set()
        if not self._read_all:
            self._arrived.clear()
        return lines

    async def _render_results(
        self, lines: Sequence[StreamLine], outcomes: Sequence[Outcome]
    ) -> bytes:
        parts: list[str] = []
        counts, report_all = self._counts, not self._refused_only
        for line, outcome in zip(lines, outcomes, strict=True):
            if isinstance(outcome, NewJob):
                counts["created"] += 1
                if report_all:
                    parts.append(render_created_line(line.number, outcome.view))
            elif isinstance(outcome, ReplayedJob):
                counts["replayed"] += 1
                if report_all:
                    parts.append(render_created_line(line.number, outcome.view, replayed=True))
            else:
                counts["refused"] += 1
                response = await handle_exception(self._request, outcome)
                if isinstance(outcome, StoreError):
                    self._store_failed = response
                parts.append(
                    f'{{"line":{line.number},"status":{response.status_code},'
                    f'"problem":{bytes(response.body).decode()}}}\n'
                )
        return "".join(parts).encode()

    async def _send_summary(self, send: Send) -> None:
        error = self._fatal_error or self._read_error
        last = orjson.dumps({"complete": error is None, **self._counts})
        if error is not None:
            last = b'%b,"problem":%b}' % (last[:-1], bytes(error.body))
        await self._send(send, last + b"\n", more=False)

    async def _send(self, send: Send, text: bytes, *, more: bool = True) -> None:
        async with asyncio.timeout(SEND_TIMEOUT):
            if not self._begun:
                # Start after the first read, as the client may await 100 Continue, but no later
                # than the first batch: the body timeout applies until the response starts.
                self._begun = True
                await send(
                    {
                        "type": "http.response.start",
                        "status": self.status_code,
                        "headers": self.raw_headers,
                    }
                )
            if text or not more:
                await send({"type": "http.response.body", "body": text, "more_body": more})


class _ClientDisconnected(Exception):
    """Raised when the client disconnects during the upload."""
