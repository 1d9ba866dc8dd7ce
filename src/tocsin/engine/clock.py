"""The engine's clocks."""

import time
from typing import Protocol

from tocsin.domain.instant import Millis

MAX_ROUND_TRIP = 0.2
"""Maximum round trip of a valid clock sample, in seconds."""

SAMPLE_TTL = 600.0
"""Seconds for which a valid sample keeps the clock ready.

The drift in that time is at most 0.12 s. A shorter limit would turn a slow database into an outage
of all nodes.
"""

DRIFT = 200e-6
"""The assumed maximum drift between two clocks: twice that of a quartz clock (100 ppm).

If a sample shows more drift than this, it replaces all earlier samples.
"""


LATE_BIAS = 5.0
"""The most milliseconds by which ``SharedClock`` is set back, so that calls are late, not early.

Samples give a range for the database's time, and the clock uses the lower end of a narrow range. A
wide range means a remote database with similar delays in both directions, so the clock then stays
near the midpoint.
"""


class Clock(Protocol):
    """A wall clock and a monotonic clock."""

    @property
    def ready(self) -> bool:
        """Whether ``now`` is accurate enough for scheduling decisions."""

    def now(self) -> Millis:
        """Milliseconds since the epoch, UTC, rounded down."""

    def monotonic(self) -> float:
        """Return monotonic seconds, including system suspend if possible."""


class SystemClock:
    """The clocks of this machine."""

    ready = True

    def now(self) -> Millis:
        """Return the system time in milliseconds since the epoch."""
        return time.time_ns() // 1_000_000

    if hasattr(time, "CLOCK_BOOTTIME"):

        def monotonic(self) -> float:
            """Return the seconds since boot.

            Unlike CLOCK_MONOTONIC, this includes time spent suspended, so an expired lease does not
            look valid after a resume.
            """
            return time.clock_gettime(time.CLOCK_BOOTTIME)

    else:

        def monotonic(self) -> float:
            """Return monotonic seconds since an arbitrary starting point."""
            return time.monotonic()


class JumpDetector:
    """Detects wall clock jumps by comparison with the monotonic clock."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._offset: float | None = None

    def measure_jump(self, now: Millis) -> float:
        """Return the milliseconds that the clock jumped since the last call."""
        offset = now - 1_000 * self._clock.monotonic()
        before, self._offset = self._offset, offset
        return 0.0 if before is None else offset - before


class SharedClock:
    """The database's time, estimated as the local monotonic clock plus an offset.

    Each sample bounds the offset, since the database read its clock between request and response.
    The offset is the midpoint of the intersection of all bounds (widened for drift), minus
    ``LATE_BIAS``. So ``now`` runs ahead by at most half the best round trip, and a noisy sample has
    no effect. A sample outside the bounds means that a clock jumped (failover, suspend), and
    replaces all earlier samples. The local wall clock is used only before the first sample.

    Corrections apply immediately, even backwards. Unless a clock jumped, a correction is smaller
    than the best round trip. Callers tolerate jumps, because planning continues from stored timers.
    """

    def __init__(self, local: Clock) -> None:
        self._local = local
        self._monotonic = local.monotonic
        self._low = float("-inf")
        self._high = float("inf")
        self._known_at = local.monotonic()
        self._shift = local.now() - 1_000 * self._known_at
        self._counted_at: float | None = None
        self.round_trip_ms: float | None = None
        """The last sample's round trip, valid or not; ``None`` before the first."""

    def now(self) -> Millis:
        """Return the estimated database time in milliseconds, rounded down."""
        return int(1_000 * self._monotonic() + self._shift)

    def monotonic(self) -> float:
        """The local monotonic time."""
        return self._monotonic()

    @property
    def ready(self) -> bool:
        """Whether the database clock was recently sampled with a short enough round trip."""
        return self._counted_at is not None and self._monotonic() - self._counted_at <= SAMPLE_TTL

    @property
    def error_ms(self) -> float:
        """The maximum error of ``now``; infinite before the first sample."""
        drift = DRIFT * (self._monotonic() - self._known_at)
        half = (self._high - self._low) / 2
        return half + min(half, LATE_BIAS) + 1_000 * drift

    @property
    def offset_ms(self) -> Millis:
        """How many milliseconds the database's clock is ahead of this machine's."""
        return self.now() - self._local.now()

    def add_sample(self, *, requested_at: float, store_time: Millis, responded_at: float) -> float:
        """Add a sample of the database time; return how many milliseconds ``now`` moved.

        ``store_time`` is rounded down; the other times are monotonic. A sample with a slow round
        trip is used only if it contradicts the estimate.
        """
        self.round_trip_ms = 1_000 * (responded_at - requested_at)
        counts = responded_at - requested_at <= MAX_ROUND_TRIP
        low = store_time - 1_000 * responded_at
        high = store_time + 1 - 1_000 * requested_at
        drift = 1_000 * DRIFT * (responded_at - self._known_at)
        known_low, known_high = self._low - drift, self._high + drift
        if low > known_high or high < known_low:
            self._counted_at = None
        elif counts or self._counted_at is None:
            low, high = max(low, known_low), min(high, known_high)
        else:
            return 0.0
        if counts:
            self._counted_at = responded_at
        before = self._shift
        self._low, self._high, self._known_at = low, high, responded_at
        # The midpoint of a slow sample may be far from the true time, so use it only if the present
        # estimate lies outside that sample's bounds.
        if counts or not low <= before <= high:
            half = (high - low) / 2
            self._shift = low + half - min(half, LATE_BIAS)
        return self._shift - before
