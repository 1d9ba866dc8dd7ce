"""The rule that limits failed sign-ins, with wrong API keys and with wrong passwords.

The counts are kept in two places. A key is checked on every request, also while the database is
down, so wrong keys are counted in memory, and a flood of them causes no write. A password can be
guessed, so wrong ones are counted in the database, where the count holds across nodes and restarts.
"""

import math
from dataclasses import dataclass

from tocsin.domain.errors import RateLimitExceeded
from tocsin.domain.instant import MINUTE, SECOND, Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class Failures:
    """The failures that count against an address or an account."""

    count: int
    forgive_at: Millis
    """When the count next falls."""


@dataclass(frozen=True, kw_only=True, slots=True)
class FailureLimit:
    """Blocks attempts while ``allowed`` failures count, and forgives some in each ``interval``."""

    allowed: int
    interval: Millis
    forgiven: int

    @classmethod
    def per_window(cls, allowed: int, window: Millis) -> FailureLimit:
        """Return the limit that forgives all failures at once, ``window`` after the first."""
        return cls(allowed=allowed, interval=window, forgiven=allowed)

    def blocked_until(self, failures: Failures | None, now: Millis) -> Millis | None:
        """Return when the next attempt is allowed, or ``None`` if it is allowed now."""
        current = self._forgive(failures, now)
        if current.count < self.allowed:
            return None
        # Simultaneous attempts can take a count beyond the limit, which lengthens the block.
        return current.forgive_at + (current.count - self.allowed) // self.forgiven * self.interval

    def add_failure(self, failures: Failures | None, now: Millis) -> Failures:
        """Return the count after one more failure."""
        current = self._forgive(failures, now)
        return Failures(count=current.count + 1, forgive_at=current.forgive_at)

    def _forgive(self, failures: Failures | None, now: Millis) -> Failures:
        if failures is not None:
            intervals = max(0, (now - failures.forgive_at) // self.interval + 1)
            if (count := failures.count - intervals * self.forgiven) > 0:
                forgive_at = failures.forgive_at + intervals * self.interval
                return Failures(count=count, forgive_at=forgive_at)
        return Failures(count=0, forgive_at=now + self.interval)


def lockout_error(guessed: str, wait: Millis, remedy: str) -> RateLimitExceeded:
    """Return the error for an account that has had too many wrong passwords or codes."""
    return RateLimitExceeded(
        f"too many wrong {guessed}; try again in {math.ceil(wait / MINUTE)} min, or {remedy}",
        wait=math.ceil(wait / SECOND),
    )


WRONG_KEYS = FailureLimit(allowed=10, interval=6 * SECOND, forgiven=1)
"""Per address. A block is short, because many programs with valid keys may share the address."""
