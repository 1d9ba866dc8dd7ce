"""Recognizing an idle node, for which the poll for maintenance work replaces other queries."""

from tocsin.domain.instant import SECOND, Millis
from tocsin.engine.clock import Clock
from tocsin.engine.options import EngineOptions
from tocsin.store.port.maintenance import PendingWork

VALID_FOR: Millis = 1_500
"""How long a poll proves idleness. If the next one is delayed, the other queries resume."""

TICK = 1.002
"""Seconds between an idle node's wakeups. Despite jitter, five of them last five full seconds."""


class Idleness:
    """A node is idle while it is alone, no run is unfinished, and no job is due soon.

    All new work then comes through the node itself, whose events end the idleness at once.
    """

    def __init__(self, clock: Clock, options: EngineOptions) -> None:
        self._clock = clock
        self._lead = max(options.horizon, options.connect_ahead) + options.poll + 2 * SECOND
        self._first_tick = clock.monotonic()
        self._proven_at = self._ended_at = float("-inf")
        self._is_possible = options.may_idle

    def note_poll(self, pending: PendingWork, began_at: float) -> None:
        """Take the result of a poll, and the monotonic time at which it began."""
        is_due = pending.runs_at is not None and pending.runs_at <= self._clock.now() + self._lead
        if is_due or pending.has_several_nodes or pending.operations or not self._is_possible:
            self.end()
        else:
            self._proven_at = began_at

    def end(self) -> None:
        """Note new work, which a poll that has already begun may not see."""
        self._ended_at = self._clock.monotonic()

    def is_idle(self) -> bool:
        """Return whether the node is known to be idle."""
        return self._proven_at > max(self._ended_at, self._clock.monotonic() - VALID_FOR / 1_000)

    def align(self, delay: float) -> float:
        """Make an idle node's sleeps of a second end together: waking costs more than the work."""
        if delay != 1 or not self.is_idle():
            return delay
        left = (self._first_tick - self._clock.monotonic()) % TICK
        return left if left > 0.005 else left + TICK  # A timer can fire a little early.
