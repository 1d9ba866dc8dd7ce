"""Read the fires of the next few seconds, so that connections can be opened before they are due."""

from collections.abc import Callable, Sequence
from typing import TypeAlias

from tocsin.domain.instant import SECOND, Millis
from tocsin.engine.options import EngineOptions
from tocsin.store.port import MaintenanceStore
from tocsin.store.port.maintenance import PendingWork, UpcomingFire

ForecastListener: TypeAlias = Callable[[Sequence[UpcomingFire]], frozenset[int]]
"""Takes the upcoming fires, which replace those that it was last given.

Returns the lane numbers for which it prepares connections.
"""

FIRES_PER_SECOND = 1_000
"""The average rate at which upcoming fires are read. After a large read, the next one waits."""


class FireForecaster:
    """Looks up jobs that fire soon, so that a listener can open their connections in advance.

    Waiting until they are claimed would be too late: many TLS handshakes take seconds, and some
    fires are claimed only when they are due. While nothing is due soon, the store is not queried.
    """

    def __init__(
        self,
        *,
        store: MaintenanceStore,
        listener: ForecastListener,
        next_due: Callable[[], Millis | None],
        load: Callable[[], int],
        options: EngineOptions,
    ) -> None:
        """``load`` returns how many runs a second this node claims."""
        self._store = store
        self._listener = listener
        self._next_due = next_due
        self._load = load
        self._lead = options.connect_ahead
        self._per_lane = options.max_per_lane
        # Read more fires than can start at once, because a lane in the store can hold several
        # origins, each of which needs its own connections.
        self._limit = 4 * options.max_in_flight
        self._in_use = False
        self._paused = range(0)
        self._ignored: dict[int, Millis] = {}
        """The lane numbers that the listener did not return, and when. Queries skip them."""

    def has_work(self, _: PendingWork, now: Millis) -> bool:
        """Whether a job fires soon, or connections are being prepared for upcoming fires."""
        if now in self._paused:
            return False
        due = self._next_due()
        return self._in_use or (due is not None and due <= now + self._lead)

    async def step(self, now: Millis) -> None:
        """Read the upcoming fires from the store, and pass them to the listener."""
        self._ignored = {
            lane: at for lane, at in self._ignored.items() if 0 <= now - at < self._lead
        }
        fires = await self._store.upcoming_fires(
            after=now,
            until=now + self._lead,
            skip_lanes=frozenset(self._ignored),
            per_lane=self._per_lane,
            limit=self._limit,
        )
        used = self._listener(fires)
        self._in_use = bool(used)
        self._ignored |= dict.fromkeys({fire.lane for fire in fires} - used, now)
        # The pause follows the cost of the query. The store also reads the timers that it does not
        # return, whose number is estimated from the node's load.
        examined = max(len(fires), self._load() * self._lead // SECOND)
        self._paused = range(now, now + min(self._lead // 2, SECOND * examined // FIRES_PER_SECOND))
