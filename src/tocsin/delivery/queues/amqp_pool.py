"""A pool of AMQP connections, which connects only to addresses that the egress rules allow."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from itertools import count
from typing import Any, override

import aio_pika
import aiormq
from aio_pika.abc import AbstractChannel
from aio_pika.exceptions import ChannelClosed, DeliveryError
from aiormq.connection import TransportFactory
from yarl import URL

from tocsin.client.tls import create_context
from tocsin.delivery.http import CallFailed, Guard, Resolver
from tocsin.delivery.http.connect import format_blocked_error
from tocsin.delivery.http.url import Url, parse_url
from tocsin.domain.targets.amqp import as_http_origin

MAX_CHANNELS = 32
"""Concurrent publishes per connection. Each has its own channel, because an error closes it."""

# The library drops its confirmation of a channel's close if its queue of frames is full. The broker
# then closes the whole connection when that channel's number is used again.
aiormq.Connection.FRAME_BUFFER_SIZE = max(aiormq.Connection.FRAME_BUFFER_SIZE, 4 * MAX_CHANNELS)

IDLE_TIMEOUT = 120.0
CLOSE_TIMEOUT = 1.0
NEXT_ADDRESS_AFTER = 3.0
"""Seconds after which a broker's next address is tried."""


class _GuardedTransport(TransportFactory):
    """An AMQP transport that connects only to addresses that the egress rules allow."""

    def __init__(self, origin: Url, guard: Guard, resolver: Resolver, tls: ssl.SSLContext) -> None:
        self._origin = origin
        self._guard = guard
        self._resolver = resolver
        self._tls = tls
        self.writer: asyncio.StreamWriter | None = None

    @override
    async def create(
        self, url: URL, **kwargs: Any
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        *others, last = await self._allowed_addresses()
        for address in others:
            with suppress(OSError):
                return await asyncio.wait_for(self._open(address), NEXT_ADDRESS_AFTER)
        return await self._open(last)

    async def _open(self, address: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        origin = self._origin
        tls, name = (self._tls, origin.host) if origin.tls else (None, None)
        reader, self.writer = await asyncio.open_connection(
            address, origin.port, ssl=tls, server_hostname=name
        )
        return reader, self.writer

    async def _allowed_addresses(self) -> list[str]:
        origin = self._origin
        try:
            found = [origin.host] if origin.literal else await self._resolver.resolve(origin.host)
        except (OSError, UnicodeError) as error:
            raise CallFailed("dns", f"the name {origin.host} cannot be resolved: {error}") from None
        rules = {address: self._guard.check(origin.host, origin.port, address) for address in found}
        if allowed := [address for address, rule in rules.items() if rule is None]:
            return allowed
        raise CallFailed("blocked", format_blocked_error(origin, found[0], str(rules[found[0]])))


class _Connection:
    """A connection to an AMQP broker, which may still be opening, and its idle channels."""

    def __init__(self, url: URL, transport: _GuardedTransport) -> None:
        self._transport = transport
        self._client = aio_pika.Connection(url, client_properties={"connection_name": "tocsin"})
        self._client.kwargs["transport_factory"] = transport
        self._opening = asyncio.create_task(self._client.connect())
        self._slots = asyncio.Semaphore(MAX_CHANNELS)
        self._idle: list[AbstractChannel] = []
        self._numbered: dict[int, AbstractChannel | None] = {}
        """The channels that may be open, by number; ``None`` while one is being opened."""
        self.users = 0
        self.expiry: asyncio.TimerHandle | None = None

    @property
    def lost(self) -> bool:
        return self._opening.done() and not self._client.connected.is_set()

    @asynccontextmanager
    async def channel(self) -> AsyncIterator[AbstractChannel]:
        await asyncio.shield(self._opening)
        async with self._slots:
            self._idle = [channel for channel in self._idle if not channel.is_closed]
            channel = self._idle.pop() if self._idle else await self._open_channel()
            try:
                yield channel
            except DeliveryError:
                self._idle.append(channel)
                raise
            self._idle.append(channel)

    async def _open_channel(self) -> AbstractChannel:
        # The library would reuse the number of a channel that the broker has closed before it
        # confirms that. The broker then ignores the new channel, or closes the connection.
        self._numbered = {
            number: channel
            for number, channel in self._numbered.items()
            if channel is None or not channel.is_closed
        }
        number = next(number for number in count(1) if number not in self._numbered)
        self._numbered[number] = None
        channel = await self._client.channel(number, publisher_confirms=True, on_return_raises=True)
        self._numbered[number] = channel
        return channel

    async def close(self) -> None:
        self._opening.cancel()
        closing = asyncio.gather(self._opening, self._client.close(), return_exceptions=True)
        await asyncio.wait([closing], timeout=CLOSE_TIMEOUT)
        if self._transport.writer is not None:  # A broker with a resource alarm does not read.
            self._transport.writer.transport.abort()
        await asyncio.wait([closing], timeout=CLOSE_TIMEOUT)


class ConnectionPool:
    """Keeps one connection per broker, virtual host and login."""

    def __init__(self, guard: Guard, resolver: Resolver) -> None:
        self._guard = guard
        self._resolver = resolver
        self._tls = create_context(system=True)
        self._connections: dict[URL, _Connection] = {}
        self._closing: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def channel(self, url: str, user: str, password: str) -> AsyncIterator[AbstractChannel]:
        """Borrow an AMQP channel with publisher confirms; raises ``CallFailed`` or AMQP errors."""
        key = URL(url).with_user(user).with_password(password)
        connection = self._connections.get(key)
        if connection is not None and connection.lost:
            self._retire(key, connection)
        if connection is None or connection.lost:
            origin = parse_url(as_http_origin(url))
            transport = _GuardedTransport(origin, self._guard, self._resolver, self._tls)
            connection = self._connections[key] = _Connection(key, transport)
        if connection.expiry is not None:
            connection.expiry.cancel()
        connection.users += 1
        responded = False
        try:
            async with connection.channel() as channel:
                yield channel
            responded = True
        except DeliveryError, ChannelClosed:
            responded = True
            raise
        finally:
            connection.users -= 1
            if not responded or self._connections.get(key) is not connection:
                self._retire(key, connection)
            elif not connection.users:
                loop = asyncio.get_running_loop()
                connection.expiry = loop.call_later(IDLE_TIMEOUT, self._retire, key, connection)

    def _retire(self, key: URL, connection: _Connection) -> None:
        """Remove a connection from the pool, and close it unless it is still in use."""
        if self._connections.get(key) is connection:
            del self._connections[key]
        if connection.expiry is not None:
            connection.expiry.cancel()
        if not connection.users:
            task = asyncio.create_task(connection.close())
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)

    async def close(self) -> None:
        """Close all connections."""
        for key, connection in list(self._connections.items()):
            self._retire(key, connection)
        await asyncio.gather(*self._closing)
