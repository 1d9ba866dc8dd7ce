"""Whether exact claims are expected, for which other transactions are kept short."""

from tocsin.domain.instant import Millis
from tocsin.engine.clock import Clock

WINDOW: Millis = 1_000
"""Exact claims are expected if exact work is due within this time, or was claimed within it."""


class ExactDemand:
    """What the claims have shown about exact work, which waits for any running batch."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.next_at: Millis | None = None
        """When the next exact work is due, as the store last reported it."""
        self.claimed_at: Millis = 0
        """When work was last claimed at its due time."""

    def expects_claims(self) -> bool:
        """Return whether exact work is due soon, or any loop has just claimed some."""
        now = self._clock.now()
        is_due_soon = self.next_at is not None and self.next_at - now <= WINDOW
        return is_due_soon or now - self.claimed_at <= WINDOW
