"""Opening connections shortly before the calls that will use them."""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from heapq import heappop, heappush
from itertools import chain, product
from math import inf
from time import monotonic
from typing import TypeAlias

from msgspec import Struct

from tocsin.delivery.http.connect import Dialer
from tocsin.delivery.http.connection import Connection
from tocsin.delivery.http.failure import CallFailed, DeadlinePassed
from tocsin.delivery.http.pool import Pool
from tocsin.delivery.http.stalls import StallWatch
from tocsin.delivery.http.timings import CallTrace
from tocsin.delivery.http.url import Url, server_of, single_use_key

MARGIN = 0.6
"""The minimum seconds between opening a connection and its call.

That is enough for a DNS lookup and three round trips to another continent.
"""

GRACE = 2.0
"""Seconds for which an unused connection waits for a call that is late."""

FRESH_AGE = 2.0
"""The age in seconds up to which a connection is used for a request that cannot be sent again.

An older one might reach the server's idle timeout while the request is on its way.
"""

FRESH_LEAD = 1.25
"""The maximum seconds between opening a single-use connection and its call."""

MIN_LIFETIME = 0.5
"""A connection that the server closes within so many seconds is not replaced."""

AFTER_STALL = 3_600.0
"""Seconds for which nothing is opened in advance to a server where that has stalled."""

TICK = 0.01
"""Seconds between two batches of new connections."""

MAX_BATCH = 12
"""The maximum number of connections that are opened in one batch."""

_HEADROOM = 2.4
"""Planned time as a multiple of the handshakes' CPU time, since connecting and claims take more."""

_SPACING = 0.008
_SPREAD = 2.1
"""Connections are planned at least ``_SPACING`` apart, as long as they fit in ``_SPREAD`` seconds.

That leaves time for a busy machine, and stays within a server's idle timeout of 3 s.
"""


class ConnectionRequest(Struct, frozen=True, gc=False):
    """A request to have one more connection to an origin open at a given time."""

    url: Url
    at: float
    """When the call starts, on the monotonic clock."""
    rank: int
    """The number of connections that the origin needs then, this one included."""
    fresh: bool
    """Whether the call needs a connection that was never used; ``url`` is from `single_use_url`."""


@dataclass(frozen=True, slots=True)
class _Opening:
    """A connection that is being opened in advance, and that no call waits for yet."""

    trace: CallTrace
    give_up: asyncio.TimerHandle


_Key: TypeAlias = tuple[int, int, str]


def _key(demand: ConnectionRequest) -> _Key:
    """Return what requests for the same connection share: tenth of a second, rank and origin."""
    return int(demand.at * 10), demand.rank, demand.url.origin


class Preconnector:
    """Opens connections shortly before the calls that need them are due.

    Servers close idle connections within seconds, so handshakes start as late as their measured
    cost allows, and are spread over the remaining time. Every origin gets one connection before any
    gets a second. No request is sent, and failures are ignored: the call itself reports them.

    An idle connection occupies a worker of a simple server. Such a server gets none in advance once
    it has shown itself, by refusing keep-alive or by a stall.
    """

    def __init__(self, pool: Pool, dialer: Dialer) -> None:
        self._pool = pool
        self._dialer = dialer
        self._queues: dict[int, list[tuple[bool, int, int, ConnectionRequest]]] = {}
        """Pending connection requests, in one heap per tenth of a second."""
        self._sequence = 0
        self._certain: dict[_Key, bool] = {}
        """Whether each pending request is certain; the next forecast replaces the others."""
        self._opening: set[asyncio.Task[Connection]] = set()
        self._untaken: dict[str, dict[asyncio.Task[Connection], _Opening]] = {}
        """Those of ``_opening`` that no call waits for, by origin, oldest first."""
        self._failed: dict[str, float] = {}
        """Unreachable or stalled servers, each with the time until which it is not tried again."""
        self._timer: asyncio.TimerHandle | None = None
        self._wake_at = inf
        self._duration = 0.0
        """The seconds that a recent connection took, which grow while the event loop is busy."""
        self.opened = 0
        """Connections that were opened ahead of a call."""

    def expect(self, demand: ConnectionRequest) -> None:
        """Schedule the opening of a connection for a call that this node is certain to make."""
        if self._enqueue(demand, certain=True):
            self._schedule_batch(TICK)

    def forecast(self, demands: Iterable[ConnectionRequest]) -> None:
        """Schedule connections for calls that are likely, replacing the previous forecast."""
        self._certain = {key: True for key, certain in self._certain.items() if certain}
        for tenth, queue in tuple(self._queues.items()):
            queue[:] = sorted(entry for entry in queue if _key(entry[-1]) in self._certain)
            if not queue:
                del self._queues[tenth]
        for demand in demands:
            self._enqueue(demand, certain=False)
        if self._queues:
            self._schedule_batch(TICK)

    def _enqueue(self, demand: ConnectionRequest, *, certain: bool) -> bool:
        if self._pool.closed or self._is_satisfied(demand):
            return False
        key = _key(demand)
        if key in self._certain:
            # Counted twice, a burst would connect so early that servers close the connections.
            self._certain[key] |= certain
            return False
        self._certain[key] = certain
        self._sequence += 1
        queue = self._queues.setdefault(key[0], [])
        heappush(queue, (demand.fresh, demand.rank, self._sequence, demand))
        return True

    def _is_satisfied(self, demand: ConnectionRequest) -> bool:
        origin, server = demand.url.origin, server_of(demand.url.origin)
        return (
            demand.at <= self._failed.get(server, -inf)
            or self._pool.refuses_keep_alive(server)
            or self._pool.reserve_connections(origin, demand.rank, until=demand.at)
        )

    def _schedule_batch(self, delay: float) -> None:
        wake_at = monotonic() + delay
        if wake_at < self._wake_at:
            if self._timer is not None:
                self._timer.cancel()
            self._wake_at = wake_at
            self._timer = asyncio.get_running_loop().call_later(delay, self._open_batch)

    def _open_batch(self) -> None:
        now = monotonic()
        ticks = 1 + int(max(0.0, now - self._wake_at) / TICK)
        self._timer, self._wake_at = None, inf
        handshakes = self._dialer.handshakes
        # A container may have fewer cores than it sees.
        cost_per_connection = _HEADROOM * handshakes.cost / min(2, handshakes.threads)
        self._drop_overdue_requests(now)
        if not self._queues:
            self._failed = {key: until for key, until in self._failed.items() if until > now}
            return
        backlog, slack = 0, inf
        for tenth, queue in self._queues.items():
            backlog += len(queue)
            needed = max(
                backlog * cost_per_connection, min(backlog * _SPACING + self._duration, _SPREAD)
            )
            slack = min(slack, tenth / 10 - now - MARGIN - needed)
        if slack <= 0:
            # One per tick even if the threads are busy, or cold calls would starve a lone job.
            capacity = max(min(ticks, MAX_BATCH), MAX_BATCH - handshakes.queued)
            self._open_connections(min(capacity, 1 + int(-slack / cost_per_connection)), now)
        self._schedule_batch(max(TICK, slack))

    def _drop_overdue_requests(self, now: float) -> None:
        """Leave only the queues with requests that are still ahead, in order of time."""
        queues, self._queues = self._queues, {}
        for tenth, queue in sorted(queues.items()):
            if queue and (tenth + 1) / 10 > now:
                self._queues[tenth] = queue
            else:
                for entry in queue:
                    del self._certain[_key(entry[-1])]

    def _open_connections(self, count: int, now: float) -> None:
        """Start opening up to ``count`` connections, the most urgent first."""
        queues = self._queues.values()
        soon = [queue for queue in queues if queue and queue[0][-1].at - now <= 2 * MARGIN]
        # A burst begins early. A lone call that precedes it must not, or its server would close
        # the idle connection just before the call.
        bursts = [queue for queue in queues if len(queue) > MAX_BATCH]
        # First connections that are due soon precede further ones that are due sooner.
        order = chain(product([True], soon), product([False], chain(soon, bursts, queues)))
        for first_only, queue in order:
            while queue and count:
                demand = queue[0][-1]
                if demand.fresh and demand.at - now > FRESH_LEAD:
                    break
                if first_only and demand.rank > 1:
                    break
                heappop(queue)
                del self._certain[_key(demand)]
                if (
                    demand.at > now
                    and not self._is_satisfied(demand)
                    and self._pool.reserve_spare_slot(demand.url.origin, len(self._opening))
                ):
                    count -= 1
                    self._open(demand, now)

    def _open(self, demand: ConnectionRequest, now: float) -> None:
        trace = CallTrace()
        task = asyncio.create_task(self.dial(demand.url, trace, inf))
        give_up = asyncio.get_running_loop().call_later(demand.at + MARGIN - now, task.cancel)
        self._opening.add(task)
        self._untaken.setdefault(demand.url.origin, {})[task] = _Opening(trace, give_up)
        task.add_done_callback(partial(self._on_dialed, demand, now, give_up))

    async def dial(self, url: Url, trace: CallTrace, deadline: float) -> Connection:
        """Open a connection like `Dialer.dial`, and close unused ones that hold it up."""
        server = server_of(url.origin)
        watch = StallWatch(server, self._pool, self._dialer.handshakes, self._on_stall)
        try:
            return await self._dialer.dial(url, trace, deadline=deadline, owner=self._pool)
        finally:
            watch.cancel()

    def _on_dialed(
        self,
        demand: ConnectionRequest,
        began: float,
        give_up: asyncio.TimerHandle,
        task: asyncio.Task[Connection],
    ) -> None:
        origin, now = demand.url.origin, monotonic()
        give_up.cancel()
        self._opening.discard(task)
        is_awaited = self._take(origin, task) is None
        if task.cancelled() or task.exception() is not None:
            self._avoid(server_of(origin), demand.at + TICK)
            self._pool.release_slot(origin)
            if not task.cancelled() and not isinstance(task.exception(), CallFailed):
                task.result()  # Raises it for the event loop to log.
            return
        self.opened += 1
        self._duration += (now - began - self._duration) / 4
        if is_awaited:
            expiry = now + FRESH_AGE
        else:
            expiry = began + FRESH_AGE if demand.fresh else demand.at + GRACE
        self._pool.add_spare(task.result(), expiry, partial(self._replace_closed, demand, now))

    def _take(self, origin: str, task: asyncio.Task[Connection]) -> _Opening | None:
        untaken = self._untaken.get(origin, {})
        opening = untaken.pop(task, None)
        if not untaken:
            self._untaken.pop(origin, None)
        return opening

    async def wait_for_spare(self, origin: str, trace: CallTrace, deadline: float) -> bool:
        """Wait for a connection that is still being opened in advance; return whether one was.

        If it succeeds, it is then in the pool. A new connection could only queue behind it.
        Raises `CallFailed` for a timeout; ``deadline`` is event loop time.
        """
        task = next(iter(self._untaken.get(origin, ())), None)
        if task is None or (opening := self._take(origin, task)) is None:
            return False
        opening.give_up.cancel()
        try:
            await asyncio.wait([task], timeout=deadline - asyncio.get_running_loop().time())
        finally:
            unfinished = task.cancel()
        if unfinished:
            timings = trace.opening = opening.trace.opening
            raise DeadlinePassed("connecting" if timings is None else timings.phase)
        error = None if task.cancelled() else task.exception()
        if isinstance(error, CallFailed) and error.kind == "timeout":
            trace.opening = opening.trace.opening
            raise error
        return True

    def _replace_closed(self, demand: ConnectionRequest, opened_at: float) -> None:
        """Reopen a connection that the server closed, unless it was closed almost immediately."""
        if monotonic() - opened_at > MIN_LIFETIME:
            self.expect(demand)
        else:
            self._avoid(server_of(demand.url.origin), demand.at + TICK)

    def _avoid(self, server: str, until: float) -> None:
        self._failed[server] = max(until, self._failed.get(server, -inf))

    def _on_stall(self, server: str) -> None:
        """Free the workers of a server; its calls will open their own connections."""
        self._avoid(server, monotonic() + AFTER_STALL)
        for origin in (server, single_use_key(server)):
            for task in self._untaken.pop(origin, ()):
                task.cancel()
        self._pool.close_unused_spares(server)

    async def close(self) -> None:
        """Discard pending requests, and wait for the connection attempts in progress to end."""
        if self._timer is not None:
            self._timer.cancel()
        self._queues.clear()
        self._certain.clear()
        if self._opening:
            await asyncio.wait(self._opening)
