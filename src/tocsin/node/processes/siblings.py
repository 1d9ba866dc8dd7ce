"""Exchange of change events and metrics between the server processes of one host.

Each process has two Unix sockets in the supervisor's private directory: one receives events as
datagrams, and the other serves the process's metrics.
"""

import asyncio
import contextlib
import errno
import socket
from collections.abc import Callable, Sequence
from pathlib import Path

from tocsin.node.processes.role import ProcessRole, socket_path

EVENTS = "news"
METRICS = "metrics"

MAX_DATAGRAM = 65_536
RECEIVE_BATCH = 64
"""Messages read before yielding to the event loop."""

BUFFER = 1_048_576
"""The requested socket buffer size in bytes; the system may allow less."""

TRIES = 4
RETRY_DELAY = 0.005
"""Seconds before resending to a sibling whose buffer is full."""

METRICS_TIMEOUT = 1.0
"""Seconds to wait for a sibling's metrics before omitting them."""

MAX_METRICS = 4_194_304

_FULL = {errno.EAGAIN, errno.EWOULDBLOCK, errno.ENOBUFS}


class SiblingTransport:
    """Exchanges change events and metrics with the other server processes of this host."""

    def __init__(self, role: ProcessRole) -> None:
        self._directory = role.directory
        self._own = role.number
        self._others = [number for number in range(1, role.of + 1) if number != role.number]
        self._events = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._events.setblocking(False)
        for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
            self._events.setsockopt(socket.SOL_SOCKET, option, BUFFER)
        self._server: asyncio.Server | None = None

    async def open(self, *, receive: Callable[[bytes], None], metrics: Callable[[], bytes]) -> None:
        """Start receiving events and serving metrics."""

        def drain() -> None:
            for _ in range(RECEIVE_BATCH):
                try:
                    message = self._events.recv(MAX_DATAGRAM)
                except BlockingIOError, InterruptedError:
                    return
                receive(message)

        async def answer(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with contextlib.suppress(OSError):
                writer.write(metrics())
                await writer.drain()
            writer.close()

        self._events.bind(self._clear_socket_path(EVENTS))
        asyncio.get_running_loop().add_reader(self._events.fileno(), drain)
        self._server = await asyncio.start_unix_server(answer, self._clear_socket_path(METRICS))

    def close(self, *, orphaned: bool) -> None:
        """Close this process's sockets.

        If the supervisor has died (``orphaned``), the last process also removes the socket
        directory.
        """
        asyncio.get_running_loop().remove_reader(self._events.fileno())
        self._events.close()
        if self._server is not None:
            self._server.close()
        with contextlib.suppress(OSError):
            self._clear_socket_path(EVENTS)
            self._clear_socket_path(METRICS)
            if orphaned:
                Path(self._directory).rmdir()

    def _clear_socket_path(self, purpose: str) -> str:
        """Return the path for a Unix socket, after deleting any stale file there."""
        path = socket_path(self._directory, self._own, purpose)
        Path(path).unlink(missing_ok=True)
        return path

    async def send(self, message: bytes) -> None:
        """Send a message to all sibling processes, skipping any that are down or not reading."""
        missing = self._others
        for _ in range(TRIES):
            missing = [number for number in missing if not self._send_to(number, message)]
            if not missing:
                return
            await asyncio.sleep(RETRY_DELAY)

    def _send_to(self, number: int, message: bytes) -> bool:
        try:
            self._events.sendto(message, socket_path(self._directory, number, EVENTS))
        except OSError as error:
            return error.errno not in _FULL
        return True

    async def metrics(self) -> Sequence[bytes]:
        """Fetch the metrics of the other processes, omitting those that do not respond."""
        responses = await asyncio.gather(*(self._fetch_metrics(number) for number in self._others))
        return [answer for answer in responses if answer]

    async def _fetch_metrics(self, number: int) -> bytes:
        path = socket_path(self._directory, number, METRICS)
        try:
            async with asyncio.timeout(METRICS_TIMEOUT):
                reader, writer = await asyncio.open_unix_connection(path, limit=MAX_METRICS)
                try:
                    parts = []
                    while part := await reader.read(MAX_METRICS):
                        parts.append(part)
                finally:
                    writer.close()
        except OSError, TimeoutError:
            return b""
        return b"".join(parts)
