"""uvicorn's HTTP/1.1 protocol with size limits, timeouts and coalesced writes.

Without limits, any client could exhaust memory with endless headers, or hold connections open by
sending or reading slowly.
"""

import asyncio
from collections.abc import Callable
from http import HTTPStatus
from typing import Any, Final, cast

import httptools
from uvicorn import Config
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol, RequestResponseCycle
from uvicorn.server import ServerState

from tocsin.api.auth.addresses import unmap_ipv4
from tocsin.api.server.ping_fast_path import FastPath
from tocsin.api.server.transport import CoalescingTransport

CHUNK_SIZE: Final = 8_192
"""Bytes parsed at a time. Further input stays unparsed while pipelined requests wait."""

MAX_HEAD: Final = 65_536
"""Maximum bytes of a request head, or of chunk framing and trailers; checked per chunk."""

HEAD_SECONDS: float = 10.0
"""Timeout for a request head; on a new connection it counts from the connect."""

BODY_SECONDS: float = 30.0
"""Timeout for a request with a body, plus one second per ``BODY_RATE`` bytes."""

BODY_RATE: int = 16_384

READ_SECONDS: float = 30.0
"""Time allowed for a client to read ``READ_BYTES`` of a buffered response."""

READ_BYTES: int = 16_384

LINGER_SECONDS: float = 5.0
"""Time that a closing connection waits for the client to read and stop sending."""


class BoundedHttpProtocol(HttpToolsProtocol):
    """An HTTP protocol that disconnects slow clients and rejects oversized headers."""

    _head: int | None = None
    """Bytes of the head that is being read; ``None`` while none is."""
    _body: int | None = None
    """Bytes received since the end of the headers; ``None`` unless a body is being read."""
    _non_body_bytes: int = 0
    """Bytes received since the last body data."""
    _since: float = 0.0
    """When the current request began."""
    _receive_timer: asyncio.TimerHandle | None = None
    _send_timer: asyncio.TimerHandle | None = None
    _idle_timer: asyncio.TimerHandle | None = None
    _idle_since: float | None = None
    """When the last response was sent, if no data has arrived since."""
    _unread: int = 0
    """Size of the write buffer at the last check."""
    _discards_input: bool = False
    """Whether further input is discarded."""
    _unparsed: bytes = b""
    """Unparsed input behind pipelined requests."""
    _running: RequestResponseCycle | None = None
    """The request being handled; ``cycle`` is the request received last."""
    _upgrades: bool = False
    """Whether the head that is being read asks for another protocol."""

    def __init__(
        self,
        config: Config,
        server_state: ServerState,
        app_state: dict[str, Any],
        *,
        on_lost: Callable[[BoundedHttpProtocol], None],
        fast_path: FastPath | None,
    ) -> None:
        super().__init__(config, server_state, app_state, asyncio.get_running_loop())
        self._on_lost = on_lost
        self._fast_path = fast_path
        self.access_log = False

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Wrap the transport and start the header timeout."""
        coalescing = CoalescingTransport(transport, self.loop, lingers=self._defer_close)
        super().connection_made(cast("asyncio.Transport", coalescing))
        if self.client is not None:
            self.client = unmap_ipv4(self.client[0]), self.client[1]
        self._since = self.loop.time()
        self._receive_timer = self.loop.call_later(HEAD_SECONDS, self._check_slow_sender)

    def connection_lost(self, exc: Exception | None) -> None:
        """Cancel timers and release the connection's state."""
        self._on_lost(self)
        for timer in (self._receive_timer, self._send_timer, self._idle_timer):
            if timer is not None:
                timer.cancel()
        self._receive_timer = self._send_timer = self._idle_timer = None
        self._unparsed = b""
        self.pipeline.clear()
        running = self._running
        if running is not None and not running.response_complete:
            running.disconnected = True
            running.message_event.set()
        super().connection_lost(exc)
        # Without reference cycles it is freed now; the garbage collector seldom runs.
        cast("CoalescingTransport", self.transport).detach()
        for cycle in (running, self.cycle):
            if cycle is not None:
                cycle.on_response = lambda: None

    # --- receiving; without super(), which takes longer than most of these methods

    def on_message_begin(self) -> None:
        """Reset the counters for a new request."""
        self._head = 0
        self._body = None
        HttpToolsProtocol.on_message_begin(self)

    def on_header(self, name: bytes, value: bytes) -> None:
        """Record a header, ignoring trailers so that they cannot affect the caller's identity."""
        if self._head is not None:
            HttpToolsProtocol.on_header(self, name, value)

    def on_headers_complete(self) -> None:
        """Start the request, unless it asks for a protocol upgrade."""
        if self.parser.should_upgrade() and self.parser.get_method() != b"CONNECT":
            self._upgrades = True
            return
        self._head = None
        self._body = self._non_body_bytes = 0
        HttpToolsProtocol.on_headers_complete(self)

    def on_body(self, body: bytes) -> None:
        """Handle a body chunk."""
        self._non_body_bytes = 0
        super().on_body(body)

    def on_message_complete(self) -> None:
        """Mark the request as fully received."""
        if self._upgrades:
            return
        self._body = None
        HttpToolsProtocol.on_message_complete(self)

    def data_received(self, data: bytes | memoryview) -> None:
        """Parse or buffer incoming bytes."""
        if self._discards_input:
            return
        if self._unparsed:
            self._unparsed += data
        else:
            self._parse_input(bytes(data))

    def _parse_input(self, data: bytes) -> None:
        """Parse incoming bytes, but buffer the rest once a pipelined request is queued."""
        self._idle_since = None
        for start in range(0, len(data), CHUNK_SIZE):
            if self.pipeline:
                # A parsed request uses far more memory than its bytes.
                self._unparsed = data[start:]
                self.flow.pause_reading()
                break
            self._parse_chunk(data[start : start + CHUNK_SIZE])
            if self._discards_input or self.transport.is_closing():
                return
        if self._head is None and self._body is None:
            # A whole request, as nearly always.
            if self._receive_timer is not None:
                self._receive_timer.cancel()
                self._receive_timer = None
        elif self._receive_timer is None:
            self._since = self.loop.time()
            self._receive_timer = self.loop.call_later(
                self._receive_timeout(), self._check_slow_sender
            )

    def _parse_chunk(self, data: bytes) -> None:
        self._non_body_bytes += len(data)
        try:
            self.parser.feed_data(data)
        except httptools.HttpParserUpgrade as upgrade:
            self._ignore_upgrade(data[upgrade.args[0] :])
            return
        except httptools.HttpParserError:
            self._reject_request(400, "invalid_http", "invalid http request received")
            return
        if self._head is not None:
            self._head += len(data)
            if self._head > MAX_HEAD:
                self._reject_request(
                    431, "headers_too_large", f"more than {MAX_HEAD:,} bytes of headers"
                )
        elif self._body is not None:
            self._body += len(data)
            if self._non_body_bytes > MAX_HEAD:
                self._reject_request(400, "invalid_http", f"{MAX_HEAD:,} bytes that are no body")

    def _ignore_upgrade(self, rest: bytes) -> None:
        """Parse a request again without its ``Upgrade`` header (RFC 9110, 7.8).

        A client that offers an upgrade to HTTP/2 still sends a normal body, which the parser would
        otherwise treat as data of the new protocol.
        """
        if not self._upgrades:
            self._reject_request(400, "invalid_http", "invalid http request received")
            return
        self._upgrades = False
        version = self.parser.get_http_version().encode()
        lines = [b"%b %b HTTP/%b" % (self.parser.get_method(), self.url, version)]
        lines += [b"%b: %b" % header for header in self.headers if header[0] != b"upgrade"]
        self.parser = httptools.HttpRequestParser(self)
        self.parser.set_dangerous_leniencies(lenient_data_after_close=True)  # as uvicorn's
        self._parse_chunk(b"\r\n".join([*lines, b"", rest]))

    def _receive_timeout(self) -> float:
        """Return the seconds allowed to receive the request, which grow with the bytes received."""
        return HEAD_SECONDS if self._body is None else BODY_SECONDS + self._body / BODY_RATE

    def _check_slow_sender(self) -> None:
        self._receive_timer = None
        left = self._since + self._receive_timeout() - self.loop.time()
        if left <= 0 and (self.flow.read_paused or self._is_duplex()):
            # The server paused reading, or the handler has its own timeout.
            left = 1.0
            self._since += left  # A request that waited for a worker still has time to arrive.
        if left > 0:
            self._receive_timer = self.loop.call_later(left, self._check_slow_sender)
        elif self._head is None and self._body is None:
            self._close_connection()  # no request was sent
        else:
            what = "headers" if self._body is None else "body"
            self._reject_request(408, "too_slow", f"the {what} of the request took too long")

    def _is_duplex(self) -> bool:
        """Return whether the response is being sent while the request body is still arriving."""
        cycle: RequestResponseCycle | None = self.cycle
        return (
            self._body is not None
            and cycle is not None
            and cycle.response_started
            and not cycle.response_complete
        )

    # --- pipelining

    def _start_asgi_task(self, cycle: RequestResponseCycle, app: Any) -> None:
        self._running = cycle
        fast_path = self._fast_path
        if fast_path is None or not cycle.scope["path"].startswith(fast_path.prefix):
            super()._start_asgi_task(cycle, app)
            return
        task = self.loop.create_task(fast_path.handle_request(cycle))
        task.add_done_callback(self.tasks.discard)
        self.tasks.add(task)

    def on_response_complete(self) -> None:
        """Start the next pipelined request, or the idle timer."""
        if self._discards_input:
            return
        if self.transport.is_closing():
            return
        self.flow.resume_reading()
        now = self.loop.time()
        if self.pipeline:
            self._start_asgi_task(*self.pipeline.pop())
        else:
            # One timer for many requests; uvicorn would set and cancel one for each.
            self._idle_since = now
            if self._idle_timer is None:
                self._idle_timer = self.loop.call_later(self.timeout_keep_alive, self._check_idle)
        if self.pipeline:
            self.flow.pause_reading()
            return
        # Restart the timeout for a partly received request that had to wait.
        self._since = now
        if self._unparsed:
            later, self._unparsed = self._unparsed, b""
            self._parse_input(later)

    # --- sending

    def pause_writing(self) -> None:
        """Start the slow-reader timer when the write buffer fills."""
        super().pause_writing()
        self._unread = self.transport.get_write_buffer_size()
        self._send_timer = self.loop.call_later(READ_SECONDS, self._check_slow_reader)

    def resume_writing(self) -> None:
        """Cancel the slow-reader timer."""
        if self._send_timer is not None:
            self._send_timer.cancel()
            self._send_timer = None
        super().resume_writing()

    def _check_slow_reader(self) -> None:
        unread = self.transport.get_write_buffer_size()
        if self._unread - unread < READ_BYTES:
            self.transport.abort()
            return
        self._unread = unread
        self._send_timer = self.loop.call_later(READ_SECONDS, self._check_slow_reader)

    def _check_idle(self) -> None:
        self._idle_timer = None
        if self._idle_since is None:
            return
        left = self._idle_since + self.timeout_keep_alive - self.loop.time()
        if left > 0:
            self._idle_timer = self.loop.call_later(left, self._check_idle)
        else:
            self._close_connection()

    def _reject_request(self, status: int, code: str, detail: str) -> None:
        if self._discards_input or self.transport.is_closing():
            return
        cycle: RequestResponseCycle | None = self.cycle
        if cycle is None:
            is_own = True
        elif self._body is None:
            is_own = cycle.response_complete
        else:
            is_own = not cycle.response_started and not self.pipeline
        # Never interrupt a response or replace that of an earlier request.
        if is_own:
            title = HTTPStatus(status).phrase
            body = (
                f'{{"type":"urn:tocsin:problem:{code}","title":"{title}","status":{status},'
                f'"detail":"{detail}","code":"{code}","errors":[]}}'
            ).encode()
            self.transport.write(
                b"HTTP/1.1 %d %b\r\ncontent-type: application/problem+json\r\n"
                b"content-length: %d\r\nconnection: close\r\n\r\n%b"
                % (status, title.encode(), len(body), body)
            )
        self._discards_input = True
        if cycle is not None and not cycle.response_complete:
            cycle.disconnected = True
            cycle.message_event.set()
        if is_own and self.transport.can_write_eof():
            self._lingering_close()
        else:
            self._close_connection()

    def _defer_close(self) -> bool:
        """Delay the close if a request body is still arriving; return whether it was delayed."""
        if self._discards_input or self._body is None or not self.transport.can_write_eof():
            return False
        self._discards_input = True
        self._lingering_close()
        return True

    def _lingering_close(self) -> None:
        """Close the write side, discard further input and abort the connection after a delay.

        Closing with unread input resets the connection, which can destroy a response that the
        client has not read. TLS transports do not support this half-close.
        """
        self.flow.resume_reading()
        self.transport.write_eof()
        self.loop.call_later(LINGER_SECONDS, self.transport.abort)

    def _close_connection(self) -> None:
        if not self.transport.is_closing():
            self.transport.close()
            # close() waits for the buffer to drain, which never happens if the client does not
            # read.
            self.loop.call_later(LINGER_SECONDS, self.transport.abort)
