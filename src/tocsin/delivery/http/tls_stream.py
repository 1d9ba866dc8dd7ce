"""Client-side TLS that computes handshakes in worker threads.

asyncio's TLS transport computes handshakes on the event loop, where each delays all other calls by
milliseconds, and gives each connection a buffer of 256 KiB.
"""

import asyncio
import errno
import os
import ssl
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from time import thread_time

from tocsin.delivery.http.tls import ResumingContext

_RECORD = 16_384
"""The most plain text in one TLS record. Memory BIOs never shrink, so they get no more at once."""

_MAX_THREADS = 4

_SESSION_DELAY = 5.0
_SESSION_RETRY = 0.2
_SESSION_INTERVAL = 0.004
"""Reading a session blocks the event loop for 0.4 ms, so it waits until a burst is over, and is
then spread out. All are seconds."""

_BUSY_LAG = 0.003
"""A timer that is later than this shows a busy event loop."""


class HandshakeRunner:
    """Runs TLS handshakes in worker threads, and measures their CPU cost."""

    def __init__(self) -> None:
        self.threads = min(_MAX_THREADS, os.cpu_count() or 1)
        self._executor = ThreadPoolExecutor(self.threads, thread_name_prefix="tls")
        self.queued = 0
        """Handshake steps that are being computed or wait for a thread."""
        self.full = 0
        self.resumed = 0
        """Completed handshakes, without and with an earlier session."""
        self.cost = 0.005
        """The CPU seconds of a recent handshake; a cautious guess before the first."""
        self._unread: dict[ResumingContext, None] = {}
        self._reader: asyncio.TimerHandle | None = None

    async def run_step(self, step: Callable[[], bool]) -> bool:
        """Run a step of a handshake in a thread, where OpenSSL does not hold the GIL."""
        try:
            computed = asyncio.get_running_loop().run_in_executor(self._executor, step)
        except RuntimeError as error:  # No thread can be started; the call may be retried.
            raise OSError(errno.EAGAIN, str(error)) from None
        self.queued += 1
        try:
            return await computed
        finally:
            self.queued -= 1

    def record_handshake(self, *, resumed: bool, seconds: float) -> None:
        """Count a completed handshake, and update the average CPU time per handshake."""
        if resumed:
            self.resumed += 1
        else:
            self.full += 1
        self.cost += (seconds - self.cost) / min(16, self.full + self.resumed)

    def remember_session(self, tls: ssl.SSLObject) -> None:
        """Cache a connection's TLS session, so that later connections to its host can resume it."""
        context = tls.context
        if isinstance(context, ResumingContext) and context.remember_session(tls):
            self._unread[context] = None
            self._schedule_session_read(_SESSION_DELAY)

    def _schedule_session_read(self, delay: float) -> None:
        if self._reader is None and self._unread:
            loop = asyncio.get_running_loop()
            self._reader = loop.call_later(delay, self._read_session, loop.time() + delay)

    def _read_session(self, due: float) -> None:
        self._reader = None
        if asyncio.get_running_loop().time() - due > _BUSY_LAG:
            self._schedule_session_read(_SESSION_RETRY)
            return
        context = next(iter(self._unread))
        if not context.read_next_session():
            del self._unread[context]
        self._schedule_session_read(_SESSION_INTERVAL)

    def close(self) -> None:
        """Stop the threads; call it after the last handshake has ended."""
        if self._reader is not None:
            self._reader.cancel()
        self._executor.shutdown(wait=False, cancel_futures=True)


class TlsStream:
    """Encrypts what is written to a transport, and decrypts what it receives."""

    __slots__ = (
        "_arrived",
        "_cpu",
        "_handshakes",
        "_inbox",
        "_incoming",
        "_lost",
        "_outgoing",
        "_remembered",
        "_tls",
        "_transport",
        "close_notify",
        "error",
    )

    def __init__(
        self,
        transport: asyncio.Transport,
        context: ssl.SSLContext,
        name: str,
        handshakes: HandshakeRunner,
    ) -> None:
        self._transport = transport
        self._handshakes = handshakes
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=name)
        self._inbox: list[bytes] | None = []
        """Holds received bytes until the handshake ends, since a thread may be using the BIOs."""
        self._arrived: asyncio.Future[None] | None = None
        self._lost: OSError | None = None
        self._cpu = 0.0
        self._remembered = False
        self.close_notify = False
        """Whether the peer has ended the stream properly, which rules out truncation."""
        self.error: ssl.SSLError | None = None
        """Why nothing more can be decrypted."""

    async def handshake(self) -> bytes:
        """Complete the handshake, and return any bytes that were received after it.

        Raises `ssl.SSLError`, or `OSError` if the connection ends.
        """
        inbox = self._inbox
        assert inbox is not None  # noqa: S101 - called once
        while not await self._handshakes.run_step(self._handshake_step):
            self._flush()
            if not inbox and self._lost is None:
                self._arrived = asyncio.get_running_loop().create_future()
                await self._arrived
            if not inbox and self._lost is not None:
                raise self._lost
            self._incoming.write(b"".join(inbox))
            inbox.clear()
        self._flush()
        self._inbox = self._arrived = None
        self._handshakes.record_handshake(resumed=bool(self._tls.session_reused), seconds=self._cpu)
        return self._incoming.read() + b"".join(inbox)

    def _handshake_step(self) -> bool:
        began = thread_time()
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            return False
        finally:
            self._cpu += thread_time() - began
        return True

    def connection_lost(self, error: Exception | None) -> None:
        """Fail a handshake that needs more bytes, because the connection has ended."""
        if self._inbox is not None and self._lost is None:
            self._lost = error if isinstance(error, OSError) else ConnectionResetError()
            self._wake()

    def _wake(self) -> None:
        if self._arrived is not None and not self._arrived.done():
            self._arrived.set_result(None)

    def receive(self, data: bytes) -> bytes:
        """Return the decrypted data that is complete so far; may set `error` or `close_notify`."""
        if self._inbox is not None:
            self._inbox.append(data)
            self._wake()
            return b""
        if len(data) <= _RECORD:
            plain = self._decrypt(data)
        else:
            parts = range(0, len(data), _RECORD)
            plain = b"".join([self._decrypt(data[at : at + _RECORD]) for at in parts])
        if not self._remembered and self.error is None:
            # TLS 1.3 sends the session ticket after the handshake, and first.
            self._remembered = True
            self._handshakes.remember_session(self._tls)
            # This sends nothing, and frees the 16 KiB that OpenSSL allocates on reading a ticket.
            with suppress(ssl.SSLError):
                self._tls.write(b"")
        return plain

    def _decrypt(self, data: bytes) -> bytes:
        incoming = self._incoming
        incoming.write(data)
        plain = b""
        try:
            # Each read takes one whole record, so no exception is needed to find the end.
            while incoming.pending and not self.close_notify and self.error is None:
                record = self._tls.read(_RECORD)
                self.close_notify = not record
                plain += record
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLZeroReturnError:
            self.close_notify = True
        except ssl.SSLError as error:
            self.error = error.with_traceback(None)
        if self._outgoing.pending:  # The peer has asked for new keys.
            self._flush()
        return plain

    def write(self, data: bytes) -> int:
        """Send bytes, and return their encrypted size; raises `ssl.SSLError`."""
        if len(data) <= _RECORD:
            self._tls.write(data)
            encrypted = self._outgoing.read()
        else:
            records = []
            for at in range(0, len(data), _RECORD):
                self._tls.write(data[at : at + _RECORD])
                records.append(self._outgoing.read())
            encrypted = b"".join(records)
        self._transport.write(encrypted)
        return len(encrypted)

    def _flush(self) -> None:
        data = self._outgoing.read()
        if data and not self._transport.is_closing():
            self._transport.write(data)
