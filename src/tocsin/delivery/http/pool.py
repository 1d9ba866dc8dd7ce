"""The HTTP connection pool."""

import asyncio
from collections import deque
from collections.abc import Callable
from itertools import takewhile
from math import inf
from random import uniform
from time import monotonic

from tocsin.delivery.http.connection import Connection
from tocsin.delivery.http.url import server_of, single_use_key

MAX_CLOSING_SERVERS = 16_384
"""The maximum number of servers that are remembered for not keeping connections alive."""


class _OriginState:
    """The pool's state for one scheme, host and port."""

    __slots__ = ("idle", "slots", "waiting")

    def __init__(self) -> None:
        self.idle: list[Connection] = []
        """Idle connections, used as a stack so that rarely needed ones expire."""
        self.slots = 0
        """Slots used by open, opening and idle connections."""
        self.waiting: deque[tuple[asyncio.Future[Connection | None], bool]] = deque()


class Pool:
    """Lends connections for one request at a time.

    A slot permits one connection to an origin. Return each connection once with `release`, and each
    unused slot with `release_slot`.
    """

    def __init__(
        self,
        *,
        per_origin: int,
        max_idle: int,
        max_open: float,
        idle_timeout: float,
        max_age: float,
    ) -> None:
        """Create an empty pool; ``idle_timeout`` and ``max_age`` are in seconds."""
        self._per_origin = per_origin
        self._max_idle = max_idle
        self._max_open = max_open
        self._slots = 0
        """The sum of all origins' slots."""
        self._idle_timeout = idle_timeout
        self._max_age = max_age
        self._origins: dict[str, _OriginState] = {}
        # All idle connections, oldest first, which is the order of expiry and eviction. A plain
        # dict is twice as fast as an OrderedDict here.
        self._idle: dict[Connection, float] = {}
        self._reserved: dict[Connection, float] = {}
        """Idle connections that upcoming calls need. They expire too, but are not evicted."""
        self._on_lost: dict[Connection, Callable[[], None]] = {}
        self._open: dict[Connection, float] = {}
        """All connections, each with the time after which it is not reused."""
        self._closing_servers: dict[str, None] = {}
        """Servers that closed their last new connection after one response, oldest first."""
        self._sweep_at = inf
        self._sweeper: asyncio.TimerHandle | None = None
        self._all_lost: asyncio.Future[None] | None = None
        self.closed = False

    @property
    def open_count(self) -> int:
        """The number of open connections, both busy and idle."""
        return len(self._open)

    @property
    def idle_count(self) -> int:
        """The idle connection count."""
        return len(self._idle) + len(self._reserved)

    def take(self, key: str) -> Connection | None:
        """Take the origin's most recently used idle connection, or return ``None``."""
        origin = self._origins.get(key)
        if origin is None:
            return None
        while origin.idle:
            connection = origin.idle.pop()
            if self._idle.pop(connection, None) is None:
                usable = self._reserved.pop(connection) > monotonic() and connection.is_open
            else:
                usable = not connection.lost
            if usable:
                return connection
            self._close_connection(connection)
        return None

    def reserve_connections(self, key: str, count: int, *, until: float) -> bool:
        """Keep ``count`` connections to an origin open; return whether it has that many.

        Busy and opening connections are counted, as are idle ones that do not expire before
        ``until`` (a monotonic time).
        """
        origin = self._origins.get(key)
        if origin is None:
            return False
        count -= origin.slots - len(origin.idle)
        for connection in reversed(origin.idle):
            if count <= 0:
                break
            if self._idle.get(connection, 0.0) > until:
                self._reserved[connection] = self._idle.pop(connection)
            if self._reserved.get(connection, 0.0) > until:
                count -= 1
        return count <= 0

    def reserve_spare_slot(self, key: str, opening: int) -> bool:
        """Reserve capacity for a connection that is opened in advance, if the pool can hold it.

        ``opening`` is the number of other such connections that are not yet in the pool.
        """
        return (
            not self.closed
            and len(self._reserved) + opening < self._max_idle
            and self._slots < self._max_open
            and self.reserve_slot(key, fresh=False)
        )

    def add_spare(self, connection: Connection, expiry: float, on_lost: Callable[[], None]) -> None:
        """Add a connection that was opened in advance, and keep it until ``expiry`` (monotonic).

        ``on_lost`` is called if the peer closes it while it is kept.
        """
        connection.spare = True
        if self.closed or connection.lost:
            self._close_connection(connection)
        else:
            self._on_lost[connection] = on_lost
            self._hand_over_or_store(connection, self._reserved, expiry)

    def unused_spares(self, server: str) -> list[Connection]:
        """Return the connections to a server that were opened in advance and await a call."""
        origins = filter(None, map(self._origins.get, (server, single_use_key(server))))
        return [
            connection for origin in origins for connection in origin.idle if not connection.used
        ]

    def close_unused_spares(self, server: str) -> None:
        """Close the ``unused_spares`` of a server."""
        for connection in self.unused_spares(server):
            self._close_idle_connection(connection)

    def refuses_keep_alive(self, server: str) -> bool:
        """Whether a server closed its last new connection after one response, unasked."""
        return server in self._closing_servers

    def _note_first_response(self, connection: Connection) -> None:
        if connection.asked_to_close or not connection.reader.complete:
            return
        server, closing = server_of(connection.origin), self._closing_servers
        closing.pop(server, None)
        if not connection.reader.keep_alive:
            closing[server] = None
            if len(closing) > MAX_CLOSING_SERVERS:
                del closing[next(iter(closing))]

    def has_connections(self, key: str) -> bool:
        """Whether a connection to an origin is open or being opened."""
        return key in self._origins

    def reserve_slot(self, key: str, *, fresh: bool) -> bool:
        """Reserve capacity for a new connection to an origin; return whether it succeeded.

        If the origin is at its limit and ``fresh`` is set, an idle connection is closed to make
        room.
        """
        origin = self._origins.get(key)
        if origin is None:
            origin = self._origins[key] = _OriginState()
        is_full = origin.slots >= self._per_origin
        if is_full and not (fresh and origin.idle):
            return False
        origin.slots += 1
        self._slots += 1
        if is_full:
            self._close_idle_connection(origin.idle[0])
        return True

    def make_room(self) -> bool:
        """Close an idle connection if the slots exceed ``max_open``; return whether it did."""
        if self._slots <= self._max_open or not (idle := self._idle or self._reserved):
            return False
        self._close_idle_connection(next(iter(idle)))
        return True

    async def wait(self, key: str, *, fresh: bool) -> Connection | None:
        """Wait until a connection to a busy origin is released or closed.

        Returns the connection, or ``None`` if the caller may open a new one (always, with
        ``fresh``).
        """
        waiter: asyncio.Future[Connection | None] = asyncio.get_running_loop().create_future()
        self._origins[key].waiting.append((waiter, fresh))
        try:
            return await waiter
        except BaseException:
            # The waiter may have been served just as it was cancelled.
            if waiter.done() and not waiter.cancelled():
                connection = waiter.result()
                if connection is None:
                    self.release_slot(key)
                else:
                    self.release(connection)
            raise

    def opened(self, connection: Connection) -> None:
        """Register an open connection."""
        # At random, or connections that were opened together would all need a handshake at once.
        lifetime = uniform(self._max_age / 2, self._max_age)  # noqa: S311
        self._open[connection] = connection.opened_at + lifetime

    def release_slot(self, key: str) -> None:
        """Free the capacity reserved for one connection, passing it to a waiting call if any."""
        origin = self._origins[key]
        while origin.waiting:
            waiter, _ = origin.waiting.popleft()
            if not waiter.done():
                waiter.set_result(None)
                return
        origin.slots -= 1
        self._slots -= 1
        if not origin.slots:
            del self._origins[key]

    def release(self, connection: Connection) -> None:
        """Return a connection to the pool, or close it if it cannot be reused."""
        now = monotonic()
        if connection.used == 1:
            self._note_first_response(connection)
        if self.closed or not connection.reusable or now > self._open.get(connection, -inf):
            self._close_connection(connection)
        else:
            self._hand_over_or_store(connection, self._idle, now + self._idle_timeout)

    def _hand_over_or_store(
        self, connection: Connection, among: dict[Connection, float], expiry: float
    ) -> None:
        origin = self._origins[connection.origin]
        while origin.waiting:
            waiter, fresh = origin.waiting.popleft()
            if not waiter.done():
                if fresh:
                    connection.abort()
                    waiter.set_result(None)
                else:
                    waiter.set_result(connection)
                return
        if len(self._idle) + len(self._reserved) >= self._max_idle:
            if not self._idle:
                self._close_connection(connection)
                return
            self._close_idle_connection(next(iter(self._idle)))
        origin.idle.append(connection)
        among[connection] = expiry
        if expiry < self._sweep_at:
            self._schedule_idle_cleanup(expiry)

    def lost(self, connection: Connection) -> None:
        """Unregister a closed connection."""
        self._open.pop(connection, None)
        on_lost, reserved = self._on_lost.pop(connection, None), connection in self._reserved
        if reserved or connection in self._idle:
            self._close_idle_connection(connection)
        if reserved and on_lost is not None:
            on_lost()
        if not self._open and self._all_lost is not None and not self._all_lost.done():
            self._all_lost.set_result(None)

    async def close(self) -> None:
        """Close the pool permanently, and wait until all its connections have closed."""
        self.closed = True
        if self._sweeper is not None:
            self._sweeper.cancel()
            self._sweeper = None
        for connection in [*self._idle, *self._reserved]:
            self._close_idle_connection(connection)
        for connection in list(self._open):
            connection.close()
        if self._open:
            self._all_lost = asyncio.get_running_loop().create_future()
            await self._all_lost

    def _close_connection(self, connection: Connection) -> None:
        connection.abort()
        self.release_slot(connection.origin)

    def _close_idle_connection(self, connection: Connection) -> None:
        if self._idle.pop(connection, None) is None:
            del self._reserved[connection]
        self._origins[connection.origin].idle.remove(connection)
        self._close_connection(connection)

    def _schedule_idle_cleanup(self, at: float) -> None:
        if self._sweeper is not None:
            self._sweeper.cancel()
        self._sweep_at = at
        self._sweeper = asyncio.get_running_loop().call_later(
            at - monotonic() + 0.01, self._close_expired_connections
        )

    def _close_expired_connections(self) -> None:
        self._sweeper, self._sweep_at = None, inf
        now = monotonic()
        expired = [*takewhile(lambda connection: self._idle[connection] <= now, self._idle)]
        expired += [connection for connection, expiry in self._reserved.items() if expiry <= now]
        for connection in expired:
            self._close_idle_connection(connection)
        following = min((next(iter(self._idle.values()), inf), *self._reserved.values()))
        if following < inf:
            self._schedule_idle_cleanup(following)
