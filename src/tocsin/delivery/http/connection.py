"""An HTTP connection that carries one request at a time."""

import asyncio
import errno
import os
import ssl
from time import monotonic
from typing import Protocol, cast

from tocsin.delivery.http.deadline import DeadlineTimers, HasDeadline
from tocsin.delivery.http.failure import CallFailed, DeadlinePassed, FailureKind, RequestNotReceived
from tocsin.delivery.http.message import EncodedRequest
from tocsin.delivery.http.response import HeaderCache, ResponseReader
from tocsin.delivery.http.socket_state import closed_by_peer, unacknowledged_bytes
from tocsin.delivery.http.tls import describe_ssl_error
from tocsin.delivery.http.tls_stream import HandshakeRunner, TlsStream
from tocsin.delivery.http.url import Url

_JOIN_UP_TO = 65_536  # above this a second write is cheaper than copying the body


class ConnectionOwner(Protocol):
    """Callbacks for a connection's lifecycle."""

    def opened(self, connection: Connection) -> None:
        """Handle a new connection, before any TLS."""

    def lost(self, connection: Connection) -> None:
        """Handle a closed connection."""


class ResponseWaiter(Protocol):
    """A future-like object that is completed when an HTTP response arrives or the request fails."""

    def done(self) -> bool:
        """Return whether the waiter has already been completed or cancelled."""

    def set_result(self, result: None, /) -> None:
        """Signal a complete response."""

    def set_exception(self, exception: CallFailed, /) -> None:
        """Signal that the exchange failed."""


class Connection(asyncio.Protocol):
    """A connection to one origin, over TCP or TLS.

    Writes need no flow control: the whole request is already in memory, and the request's deadline
    limits how long it stays buffered.
    """

    __slots__ = (
        "_deadlines",
        "_descriptor",
        "_due",
        "_length",
        "_owner",
        "_tls",
        "_transport",
        "_waiter",
        "address",
        "asked_to_close",
        "label",
        "loop",
        "lost",
        "opened_at",
        "origin",
        "reader",
        "ready_at",
        "spare",
        "used",
    )

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        url: Url,
        address: str,
        deadlines: DeadlineTimers,
        owner: ConnectionOwner,
        *,
        cache: HeaderCache | None = None,
    ) -> None:
        self.origin = url.origin
        self.label = url.label
        self.address = address
        """The peer's IP address, as checked against the egress rules."""
        self.opened_at = self.ready_at = monotonic()
        """When connecting began, and when the TLS handshake ended."""
        self.asked_to_close = False
        """Whether its request had ``Connection: close``."""
        self.used = 0
        """How many requests were written to it."""
        self.spare = False
        """Whether the connection was opened in advance, before a call needed it."""
        self.lost = False
        self.reader = ResponseReader(cache)
        self.loop = loop
        self._deadlines = deadlines
        self._owner = owner
        self._transport: asyncio.Transport | None = None
        self._descriptor = -1
        self._tls: TlsStream | None = None
        self._waiter: ResponseWaiter | None = None
        self._due: set[HasDeadline] | None = None
        self._length = 0  # of the last request on the wire, in bytes

    async def start_tls(
        self, context: ssl.SSLContext, name: str, handshakes: HandshakeRunner
    ) -> None:
        """Start TLS; on failure, close and raise `OSError` or `ssl.SSLError`."""
        if self._transport is None or self.lost:
            raise ConnectionResetError(errno.ECONNRESET, "closed")
        try:
            tls = self._tls = TlsStream(self._transport, context, name, handshakes)
            rest = await tls.handshake()
        except BaseException:
            self.abort_unused()
            raise
        self.ready_at = monotonic()
        if rest and not self.lost:
            self.data_received(rest)

    def exchange(self, encoded: EncodedRequest, waiter: ResponseWaiter) -> None:
        """Write a request; ``waiter`` completes when the response ends, or gets `CallFailed`.

        The connection must still be open. Call `abort` to stop waiting.
        """
        self.reader.begin(
            to_head=encoded.to_head, max_body=encoded.max_body, excerpt=encoded.excerpt
        )
        self._waiter = waiter
        self._due = self._deadlines.add(encoded.deadline, self)
        self.used += 1
        transport = self._transport
        assert transport is not None  # noqa: S101 - not lost
        body = encoded.body
        if self._tls is not None:
            try:
                self._length = self._tls.write(encoded.head + body)
            except ssl.SSLError as error:
                self.loop.call_soon(self._on_disconnect, error)
            return
        self._length = len(encoded.head) + len(body)
        if len(body) <= _JOIN_UP_TO:
            transport.write(encoded.head + body)
        else:
            transport.write(encoded.head)
            transport.write(body)

    @property
    def reusable(self) -> bool:
        """Whether the connection can be reused: the last exchange ended with no bytes left over."""
        reader = self.reader
        if not reader.complete or not reader.keep_alive or reader.surplus or self.lost:
            return False
        if self._tls is not None and (self._tls.close_notify or self._tls.error is not None):
            return False  # It came with the response.
        # A response may arrive while part of the request is still unsent.
        return self._count_unsent_bytes() == 0

    @property
    def is_open(self) -> bool:
        """Whether the socket is open according to the kernel, which knows before the event loop."""
        return not (self.lost or closed_by_peer(self._descriptor))

    def abort(self) -> None:
        """Close the connection immediately, without reporting a result for the current request."""
        self.lost = True
        self._waiter = None
        if self._due is not None:
            self._due.discard(self)
            self._due = None
        if self._transport is not None:
            self._transport.abort()

    def abort_unused(self) -> None:
        """Close a connection that was never used, ensuring that ``connection_lost`` is called."""
        self.abort()
        if self._transport is not None:
            self.loop.call_soon(self.connection_lost, None)

    def close(self) -> None:
        """Close the connection, failing any request in progress as ``cancelled``."""
        self._fail(CallFailed("cancelled", "the client is closed"))

    def expire(self) -> None:
        """Fail the current exchange with a timeout."""
        self._fail(DeadlinePassed(self._describe_phase()))

    # Transport callbacks.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport, and register the connection with its pool."""
        self._transport = cast("asyncio.Transport", transport)
        self._descriptor = transport.get_extra_info("socket").fileno()
        self._owner.opened(self)
        if self.lost:
            self.abort_unused()

    def data_received(self, data: bytes) -> None:
        """Decrypt and parse response bytes."""
        tls = self._tls
        if tls is None:
            self._parse(data)
            return
        if plain := tls.receive(data):
            self._parse(plain)
        if tls.close_notify or tls.error is not None:
            self._on_disconnect(tls.error)
            self.abort()

    def _parse(self, data: bytes) -> None:
        """Parse response bytes; unexpected bytes close the connection."""
        waiter = self._waiter
        if waiter is None:
            self.reader.surplus = True
            self.abort()
            return
        try:
            complete = self.reader.feed(data)
        except CallFailed as failure:
            self._fail(failure)
        else:
            if complete:
                self._complete_exchange(waiter)

    def eof_received(self) -> None:
        """Handle EOF: complete a response that has no stated length, or else fail the request."""
        self._on_disconnect(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """End any request in progress, and unregister the closed connection from its pool."""
        if self._transport is None:
            return
        self._on_disconnect(exc)
        self.abort()
        self._transport = self._tls = None
        self.reader.discard()
        self._owner.lost(self)

    def _on_disconnect(self, exc: Exception | None) -> None:
        self.lost = True
        if self._tls is not None:
            self._tls.connection_lost(exc)
        waiter = self._waiter
        if waiter is None:
            return
        if exc is None and self.reader.end():
            self.reader.cut_off = self._body_may_be_truncated()
            self._complete_exchange(waiter)
        elif exc is None and self._request_not_received():
            self._fail(RequestNotReceived(self._describe_close(exc)))
        else:
            # With TLS 1.3 a peer that demands a client certificate says so after the handshake.
            kind: FailureKind = "tls" if isinstance(exc, ssl.SSLError) else "connection"
            self._fail(CallFailed(kind, self._describe_close(exc)))

    def _body_may_be_truncated(self) -> bool:
        """Whether TLS ended without ``close_notify``, so the body may be cut off (RFC 9112, 9.8).

        Many servers omit that message, so the response is marked as truncated rather than failed.
        """
        return self.reader.size > 0 and self._tls is not None and not self._tls.close_notify

    def _request_not_received(self) -> bool:
        """Return whether the peer certainly closed before it could read any of the request."""
        if self.reader.first_byte_at:
            return False
        transport = self._transport
        sock = None if transport is None else transport.get_extra_info("socket")
        return (
            sock is not None
            and unacknowledged_bytes(sock) + self._count_unsent_bytes() >= self._length
        )

    def _describe_close(self, exc: Exception | None) -> str:
        reader = self.reader
        if exc is None:
            how = "the server closed the connection"
        elif isinstance(exc, ssl.SSLError):
            how = f"TLS failed ({describe_ssl_error(exc)})"
        elif isinstance(exc, OSError) and exc.errno in {errno.ECONNRESET, errno.EPIPE}:
            how = "the server reset the connection"
        elif isinstance(exc, OSError) and exc.errno:
            how = f"the connection broke ({os.strerror(exc.errno)})"
        else:
            how = f"the connection broke ({type(exc).__name__})"
        if not reader.first_byte_at:
            return f"{how} before it responded"
        if not reader.status:
            return f"{how} inside the response's header section"
        length = reader.header(b"content-length")
        of = f" of {length.decode('latin-1')}" if length is not None else ""
        return f"{how} after {reader.size}{of} bytes of the response's body"

    def _describe_phase(self) -> str:
        reader = self.reader
        if reader.status:
            return f"response {reader.status} started, {reader.size} bytes of its body read"
        if reader.first_byte_at:
            return "connected, request sent, the response's header section began but did not end"
        unsent = self._count_unsent_bytes()
        if unsent:
            return f"connected, {unsent} bytes of the request not yet read by the server"
        return "connected, request sent, waiting for the first byte"

    def _count_unsent_bytes(self) -> int:
        return self._transport.get_write_buffer_size() if self._transport else 0

    def _complete_exchange(self, waiter: ResponseWaiter) -> None:
        self._waiter = None
        if self._due is not None:
            self._due.discard(self)
            self._due = None
        if not waiter.done():
            waiter.set_result(None)

    def _fail(self, failure: CallFailed) -> None:
        waiter = self._waiter
        self.abort()
        if waiter is None or waiter.done():
            return
        if self.reader.exceeds_max_body:
            waiter.set_result(None)
            return
        if not isinstance(failure, DeadlinePassed):
            failure.reason = f"{self.label}: {failure.reason}"
        waiter.set_exception(failure)
