"""A transport wrapper that merges small socket writes into fewer, larger ones."""

import asyncio
from collections.abc import Callable
from typing import Any

MAX_BUFFERED = 65_536
"""Buffered bytes above which a write is flushed immediately."""


class CoalescingTransport:
    """A transport that merges all writes of one event loop iteration.

    This saves a system call and a TLS record per response. A stream's headers still go out before
    its body.
    """

    def __init__(
        self,
        transport: asyncio.Transport,
        loop: asyncio.AbstractEventLoop,
        *,
        lingers: Callable[[], bool] = lambda: False,
    ) -> None:
        """Wrap a transport; if the callback ``lingers`` returns true, ``close`` leaves it open."""
        self._transport = transport
        self.is_closing = transport.is_closing  # asked for several times in each request
        self._lingers = lingers
        self._loop = loop
        self._buffer: list[bytes] = []
        self._size = 0

    def write(self, data: bytes) -> None:
        """Buffer data, to be sent in the next event loop iteration or when the buffer is full."""
        if len(data) > MAX_BUFFERED:
            self._flush()  # Joining them would copy a response of many megabytes.
        if not self._buffer:
            self._loop.call_soon(self._flush)
        self._buffer.append(data)
        self._size += len(data)
        if self._size > MAX_BUFFERED:
            # A writer that never yields must still see backpressure.
            self._flush()

    def write_eof(self) -> None:
        """Flush, then close the write side."""
        self._flush()
        self._transport.write_eof()

    def close(self) -> None:
        """Flush buffered data and close the connection, unless the protocol delays the close."""
        self._flush()
        if self._transport.is_closing() or not self._lingers():
            self._transport.close()

    def abort(self) -> None:
        """Close the connection immediately, discarding buffered data."""
        self._buffer, self._size = [], 0
        self._transport.abort()

    def detach(self) -> None:
        """Drop the reference to the protocol after the connection has ended."""
        self._lingers = lambda: False

    def _flush(self) -> None:
        chunks = self._buffer
        if chunks:
            self._buffer, self._size = [], 0
            if self._transport.is_closing():
                return  # The client has disconnected.
            self._transport.write(chunks[0] if len(chunks) == 1 else b"".join(chunks))

    def __getattr__(self, name: str) -> Any:
        """Delegate to the wrapped transport."""
        return getattr(self._transport, name)
