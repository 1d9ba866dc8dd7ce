"""HTTP between nodes, on persistent connections.

A request body, such as a stream of jobs, can still be sent while the response is read. The type of
an error indicates whether the request may have been sent.
"""

import asyncio
import os
import socket
import ssl
import struct
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress

import httptools

from tocsin.cluster.addresses import Address
from tocsin.domain.errors import NotLeader, StoreUnavailable

CONNECT_TIMEOUT = 1.0

PROBE_EVERY = 1.0
"""Seconds between reachability probes during a request."""

MAX_IDLE = 64
IDLE_TIMEOUT = 30.0
"""Seconds that an idle connection is kept; below the server's timeout."""

Header = tuple[bytes, bytes]


class HttpExchange:
    """One HTTP request to another node, with a chunked body, and its response."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, head: bytes):
        self._reader = reader
        self._writer = writer
        self._unsent = head
        self._parser = httptools.HttpResponseParser(self)
        self._chunks: list[bytes] = []
        self._sent = self._keeps = False
        self.status = 0
        self.headers: list[Header] = []
        self.complete = False

    async def send(self, data: bytes, *, more: bool = False) -> None:
        """Send part of the request body; a lost connection is reported by the next read."""
        chunk = b"%x\r\n%b\r\n" % (len(data), data) if data else b""
        unsent, self._unsent = self._unsent, b""
        if not self._writer.is_closing():
            self._writer.write(unsent + chunk + (b"" if more else b"0\r\n\r\n"))
            self._sent = not more
            await self._writer.drain()

    async def read_headers(self) -> None:
        """Wait until the response's ``status`` and ``headers`` have arrived."""
        while not self.status:
            await self._read_more()

    async def read(self) -> bytes:
        """Return the next bytes of the response body; ``complete`` becomes true at its end."""
        while not self._chunks and not self.complete:
            await self._read_more()
        chunks, self._chunks = self._chunks, []
        return b"".join(chunks)

    def abort(self) -> None:
        """Reset the connection, so that the kernel cannot deliver unsent data minutes later."""
        if not self._writer.is_closing() and (sock := self._writer.get_extra_info("socket")):
            with suppress(OSError):
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self._writer.transport.abort()

    def fail(self, error: OSError) -> None:
        """Abort the connection, and raise ``error`` in the task that is reading the response."""
        self._reader.set_exception(error)
        self.abort()

    @property
    def reusable(self) -> bool:
        """Whether the connection can take another request."""
        return self._sent and self.complete and self._keeps

    async def _read_more(self) -> None:
        data = await self._reader.read(1 << 18)
        if not data:
            raise ConnectionResetError("it closed the connection")
        self._parser.feed_data(data)

    def on_header(self, name: bytes, value: bytes) -> None:
        """Store a response header (parser callback)."""
        self.headers.append((name.lower(), value))

    def on_headers_complete(self) -> None:
        """Store the response's status and keep-alive flag (parser callback)."""
        self.status, self._keeps = self._parser.get_status_code(), self._parser.should_keep_alive()

    def on_body(self, body: bytes) -> None:
        """Buffer a chunk of the response body (parser callback)."""
        self._chunks.append(body)

    def on_message_complete(self) -> None:
        """Mark the response as complete (parser callback)."""
        self.complete = True

    def release_parser(self) -> None:
        """Break the reference cycle with the parser, since GC runs rarely."""
        del self._parser


class PeerConnections:
    """A pool of HTTP connections from this node to the other nodes."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._probes: dict[str, asyncio.Task[bool]] = {}
        self._idle: dict[str, list[tuple[asyncio.StreamReader, asyncio.StreamWriter, float]]] = (
            defaultdict(list)
        )

    @asynccontextmanager
    async def request(
        self, address: str, method: str, target: bytes, headers: Iterable[Header]
    ) -> AsyncIterator[HttpExchange]:
        """Start an HTTP request to a node, and yield the ``HttpExchange`` to stream it with.

        Raises ``NotLeader`` if connecting fails, so nothing was sent, and ``StoreUnavailable`` if
        the connection fails later.
        """
        reader, writer = await self._connect(address)
        lines = b"".join(b"%b: %b\r\n" % (name, value) for name, value in headers)
        head = b"%b %b HTTP/1.1\r\n%b" % (method.encode(), target, lines)
        exchange = HttpExchange(reader, writer, head + b"transfer-encoding: chunked\r\n\r\n")
        watching = asyncio.create_task(self._fail_if_unreachable(address, exchange))
        try:
            yield exchange
        except (OSError, httptools.HttpParserError) as error:
            raise StoreUnavailable(
                f"the node at {address} did not respond: {_describe_error(error)}"
            ) from error
        finally:
            watching.cancel()
            exchange.release_parser()
            if exchange.reusable and len(self._idle[address]) < MAX_IDLE:
                self._idle[address].append((reader, writer, time.monotonic()))
            else:
                exchange.abort()

    async def _fail_if_unreachable(self, address: str, exchange: HttpExchange) -> None:
        """Fail a request to an unreachable peer, which TCP would take 15 minutes to detect.

        A peer that is merely busy still accepts probe connections.
        """
        failures = 0
        while failures < 2:
            await asyncio.sleep(PROBE_EVERY)
            probe = self._probes.get(address)
            if probe is None or probe.done():
                probe = self._probes[address] = asyncio.create_task(_is_reachable(address))
            failures = 0 if await asyncio.shield(probe) else failures + 1
        exchange.fail(ConnectionAbortedError("it cannot be reached any more"))

    def close(self) -> None:
        """Close the unused connections."""
        while self._probes:
            self._probes.popitem()[1].cancel()
        while self._idle:
            for _, writer, _ in self._idle.popitem()[1]:
                writer.transport.abort()

    async def _connect(self, address: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        idle = self._idle.get(address)
        while idle:
            reader, writer, since = idle.pop()
            if not (
                reader.at_eof() or writer.is_closing() or time.monotonic() - since > IDLE_TIMEOUT
            ):
                return reader, writer
            writer.transport.abort()
        peer = Address.parse(address)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                return await asyncio.open_connection(peer.host, peer.port, ssl=self._tls)
        except OSError as error:
            raise NotLeader(
                f"the node at {address} cannot be reached: {_describe_error(error)}"
            ) from error


async def _is_reachable(address: str) -> bool:
    peer, loop = Address.parse(address), asyncio.get_running_loop()
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT):
            transport, _ = await loop.create_connection(asyncio.Protocol, peer.host, peer.port)
    except OSError as error:
        # A stopping node refuses new connections, but still responds on existing ones.
        return isinstance(error, ConnectionRefusedError)
    transport.close()
    return True


def _describe_error(error: Exception) -> str:
    if isinstance(error, ssl.SSLError):
        reason = (error.reason or "").replace("_", " ").lower()
        return f"TLS failed ({reason}); all nodes need the same --cluster-tls"
    if isinstance(error, OSError) and (error.errno or 0) > 0:
        return os.strerror(error.errno or 0).lower()
    return str(error) or ("it took too long" if isinstance(error, TimeoutError) else "it hung up")
