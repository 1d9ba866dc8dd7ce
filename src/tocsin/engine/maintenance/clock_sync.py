"""Clock synchronization with the store."""

from collections.abc import Callable

import structlog

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.engine.clock import MAX_ROUND_TRIP, Clock, SharedClock, SystemClock
from tocsin.engine.idleness import Idleness
from tocsin.store.port import NodeStore

log = structlog.stdlib.get_logger("tocsin.engine")

TRIES = 5
"""Maximum tries to get a valid sample."""

SAMPLING_TIMEOUT = 1.0
"""Seconds after which sampling stops, so that the lease can be renewed."""

SKEW_THRESHOLD: Millis = 1_000
"""The offset at which skew is reported; it clears below half of this."""

STEP_THRESHOLD: Millis = 100
"""The smallest correction that is logged as a jump."""

IDLE_INTERVAL = 30.0
"""Seconds between the samples of an idle node, whose lease renewals reveal a jump."""


async def create_store_clock(store: NodeStore) -> Clock:
    """Return a clock that follows the database's time, or the system clock for a local store."""
    if await store.time() is None:
        return SystemClock()
    return SharedClock(SystemClock())


class ClockSync:
    """Synchronizes a ``SharedClock`` with the database; does nothing for other clock types.

    System clock skew does not affect scheduling, but is logged because log timestamps and
    certificate checks use the system time.
    """

    def __init__(
        self, *, store: NodeStore, clock: Clock, idleness: Idleness, on_moved: Callable[[], None]
    ) -> None:
        self._store = store
        self._shared = clock if isinstance(clock, SharedClock) else None
        self._on_moved = on_moved
        """Called when the clock was corrected by a millisecond or more."""
        self._skewed = False
        self._too_slow = False
        self._sampled_at = float("-inf")
        self._idleness = idleness

    @property
    def is_needed(self) -> bool:
        """Whether the node's clock follows the database's, and so has to be synchronized."""
        return self._shared is not None

    async def step_unless_idle(self, now: Millis) -> None:
        """Sample the store's time, unless the node is idle and has a recent sample."""
        if not self._is_resting():
            await self.step(now)

    async def note_renewal(self, requested: Millis, store_time: Millis) -> None:
        """Sample at once if the store's time at an idle node's renewal shows a jump."""
        if self._shared is not None and self._is_resting():
            now = self._shared.now()
            if not requested - STEP_THRESHOLD < store_time < now + STEP_THRESHOLD:
                await self.step(now)

    def _is_resting(self) -> bool:
        shared = self._shared
        return (
            shared is not None
            and shared.ready
            and shared.monotonic() - self._sampled_at < IDLE_INTERVAL
            and self._idleness.is_idle()
        )

    async def step(self, now: Millis) -> Millis:
        """Sample the store's time; return the corrected ``now``."""
        shared = self._shared
        if shared is None:
            return now
        give_up_at = shared.monotonic() + SAMPLING_TIMEOUT
        moved = 0.0
        was_ready = shared.ready
        for _ in range(TRIES):
            requested_at = shared.monotonic()
            store_time = await self._store.time()
            if store_time is None:
                raise TypeError("this store has no clock; give the engine a SystemClock")
            moved += shared.add_sample(
                requested_at=requested_at, store_time=store_time, responded_at=shared.monotonic()
            )
            if shared.ready or shared.monotonic() >= give_up_at:
                break
        self._sampled_at = shared.monotonic()
        if was_ready and abs(moved) >= STEP_THRESHOLD:
            log.warning(
                "clock.stepped",
                by_ms=round(moved),
                reason="the database's clock was set, or this machine was suspended",
            )
        self._check_latency(shared)
        self._check_skew(shared)
        if abs(moved) >= 1:
            self._on_moved()
        return shared.now()

    @property
    def problem(self) -> str | None:
        """The reason that clock synchronization fails; ``None`` if it works or has no sample."""
        shared = self._shared
        if shared is None or shared.ready or shared.round_trip_ms is None:
            return None
        return (
            "the database responded too slowly to compare clocks: round trip "
            f"{shared.round_trip_ms:.0f} ms, at most {1_000 * MAX_ROUND_TRIP:.0f} ms count"
        )

    @property
    def heartbeat_fields(self) -> dict[str, Json]:
        """The clock offset and database round trip time, published with the node's heartbeat."""
        shared = self._shared
        if shared is None or shared.round_trip_ms is None:
            return {}
        return {
            "clock_offset_ms": shared.offset_ms,
            "round_trip_ms": round(shared.round_trip_ms, 3),
        }

    def _check_latency(self, shared: SharedClock) -> None:
        too_slow = not shared.ready
        if too_slow and not self._too_slow:
            log.warning(
                "clock.unknown",
                error=self.problem,
                remedy="this node claims nothing until the database responds faster",
            )
        elif self._too_slow and not too_slow:
            log.info("clock.known", round_trip_ms=round(shared.round_trip_ms or 0.0, 1))
        self._too_slow = too_slow

    def _check_skew(self, shared: SharedClock) -> None:
        offset = shared.offset_ms
        if not self._skewed and abs(offset) >= SKEW_THRESHOLD:
            self._skewed = True
            log.warning(
                "clock.skewed",
                offset_ms=offset,
                skew=f"{abs(offset) / 1_000:.1f} s {'behind' if offset > 0 else 'ahead of'} "
                "the database's clock",
                remedy="set this machine's clock (NTP); until then the node corrects for it",
            )
        elif self._skewed and abs(offset) < SKEW_THRESHOLD // 2:
            self._skewed = False
            log.info("clock.agrees", offset_ms=offset)
