"""A uvicorn server that limits the number of open connections.

Without a limit, a client could exhaust file descriptors and block outgoing calls. Connections are
counted when accepted, because uvicorn sees a TLS connection only after its handshake.
"""

import asyncio
import contextlib
import errno
import socket
import time
from collections import Counter
from collections.abc import Callable, Sequence
from ipaddress import ip_address, ip_network
from typing import Any

import structlog
import uvicorn

from tocsin.api.auth.addresses import client_network, unmap_ipv4
from tocsin.api.server.ping_fast_path import FastPath
from tocsin.api.server.protocol import BoundedHttpProtocol

log = structlog.stdlib.get_logger("tocsin.api")

TICK: float = 0.9
"""Seconds between updates of the ``Date`` header."""

HANDSHAKE_SECONDS: float = 10.0
"""How long a TLS handshake may take."""

PAUSE: float = 0.2
"""Seconds to wait after ``accept`` fails, such as for lack of file descriptors."""

ACCEPT_AT_ONCE = 16
"""Connections that are accepted in one turn of the event loop."""

LOG_INTERVAL = 60.0
"""Minimum seconds between log lines about rejected connections."""


class Config(uvicorn.Config):
    """A uvicorn configuration that leaves the logging setup unchanged."""

    def configure_logging(self) -> None:
        """Skip uvicorn's logging setup, as a program embedding Tocsin may use those loggers."""


class Server(uvicorn.Server):
    """A uvicorn server that limits open connections; one client address may use half the limit.

    Proxies in ``trusted`` have no per-address limit. ``on_rejected`` is called for each rejected
    connection.
    """

    def __init__(
        self,
        config: uvicorn.Config,
        *,
        max_connections: int,
        trusted: Sequence[str] = (),
        on_rejected: Callable[[], None] = lambda: None,
        fast_path: FastPath | None = None,
    ) -> None:
        super().__init__(config)
        self._max_connections = max_connections
        self._max_per_address = max(1, max_connections // 2)
        self._trusted = [ip_network(network) for network in trusted]
        self._on_rejected = on_rejected
        self._fast_path = fast_path
        self._logged_at = -LOG_INTERVAL
        self._open: dict[BoundedHttpProtocol, str] = {}
        self._by_address: Counter[str] = Counter()
        self._tasks: set[asyncio.Task[None]] = set()
        self._ended = asyncio.Event()
        self._needs_tick = asyncio.Event()

    async def serve(self, sockets: list[socket.socket] | None = None) -> None:
        """Serve until ``begin_shutdown`` is called, without uvicorn's signal handlers."""
        if not self.config.loaded:
            self.config.load()
        self.lifespan = self.config.lifespan_class(self.config)
        await self.startup(sockets)
        await self.main_loop()
        await self.shutdown(sockets)

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Start accepting connections on the given listening sockets."""
        await super().startup(sockets=[])
        for listener in sockets or ():
            listener.setblocking(False)
            self._track_task(asyncio.create_task(self._accept(listener), name="accept"))

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting connections and close the open ones."""
        for task in self._tasks:
            if task.get_name() == "accept":
                task.cancel()
        if self._tasks:
            # If cancelled while setting up a connection, uvloop closes it without notifying the
            # protocol. So wait for the setup, but only briefly with TLS, where a client can stall
            # it.
            await asyncio.wait(self._tasks, timeout=PAUSE if self.config.ssl else HANDSHAKE_SECONDS)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await super().shutdown(sockets)

    async def main_loop(self) -> None:
        """Refresh the cached ``Date`` header until shutdown, but only while there are clients."""
        while not await self.on_tick(0):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(TICK):
                    await self._ended.wait()
            if not (self._open or self.should_exit):
                self._needs_tick.clear()
                await self._needs_tick.wait()

    def begin_shutdown(self) -> None:
        """Begin a graceful shutdown."""
        self.should_exit = True
        self._ended.set()
        self._needs_tick.set()

    async def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                self._admit_connection(*await loop.sock_accept(listener))
                # Accept in batches: most pings open a connection, and a busy loop iterates slowly.
                for _ in range(ACCEPT_AT_ONCE - 1):
                    self._admit_connection(*listener.accept())
            except BlockingIOError:
                pass
            except OSError as error:
                if error.errno != errno.ECONNABORTED:  # the client already disconnected
                    self._log_throttled("connections.not_taken", error=str(error))
                    await asyncio.sleep(PAUSE)
                continue
            # Yield to other tasks during a burst.
            await asyncio.sleep(0)

    def _track_task(self, task: asyncio.Task[None]) -> None:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _has_capacity(self, address: str, network: str) -> bool:
        if len(self._open) >= self._max_connections:
            self._log_throttled(
                "connections.full", most=self._max_connections, setting="TOCSIN_MAX_CONNECTIONS"
            )
            return False
        if self._by_address[network] < self._max_per_address or self._is_trusted(address):
            return True
        self._log_throttled(
            "connections.full",
            address=address,
            most=self._max_per_address,
            remedy="a proxy that comes on behalf of many is named in TOCSIN_TRUSTED_PROXIES",
        )
        return False

    def _is_trusted(self, address: str) -> bool:
        found = ip_address(address.partition("%")[0])
        return any(found in network for network in self._trusted)

    def _admit_connection(self, connection: socket.socket, peer: tuple[Any, ...]) -> None:
        address = unmap_ipv4(peer[0])
        network = client_network(address)
        if not self._has_capacity(address, network):
            connection.close()
            self._on_rejected()
            return
        protocol = BoundedHttpProtocol(
            self.config,
            self.server_state,
            self.lifespan.state,
            on_lost=self._release_connection,
            fast_path=self._fast_path,
        )
        self._needs_tick.set()  # The header is refreshed before the task below can read a request.
        self._open[protocol] = network
        self._by_address[network] += 1
        self._track_task(
            protocol.loop.create_task(self._attach_protocol(connection, address, protocol))
        )

    async def _attach_protocol(
        self, connection: socket.socket, address: str, protocol: BoundedHttpProtocol
    ) -> None:
        tls = self.config.ssl
        try:
            connection.setblocking(False)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await protocol.loop.connect_accepted_socket(
                lambda: protocol,
                connection,
                ssl=tls,
                ssl_handshake_timeout=None if tls is None else HANDSHAKE_SECONDS,
            )
        except BaseException as error:
            connection.close()
            self._release_connection(protocol)
            if not isinstance(error, OSError):  # includes TLS errors
                raise
            log.debug("connection.failed", address=address, error=str(error))

    def _release_connection(self, protocol: BoundedHttpProtocol) -> None:
        network = self._open.pop(protocol, None)
        if network is None:
            return
        self._by_address[network] -= 1
        if not self._by_address[network]:
            del self._by_address[network]

    def _log_throttled(self, event: str, **values: object) -> None:
        now = time.monotonic()
        if now - self._logged_at >= LOG_INTERVAL:
            self._logged_at = now
            log.warning(event, **values)
