"""Concurrency limits, in total and per API key."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager


class SlotLimiter:
    """Limits concurrent operations in total and per API key, so that no key starves the others.

    Without authentication only the total limit applies.
    """

    def __init__(self, *, total: int, per_key: int) -> None:
        self._whole = total
        self._each = per_key
        self._taken: Counter[str | None] = Counter()

    @property
    def in_use(self) -> int:
        """The number of operations that are currently running."""
        return self._taken.total()

    def limit_reached(self, holder: str | None) -> str | None:
        """Describe the limit that stops an API key from starting another operation, if any."""
        if self.in_use >= self._whole:
            return f"{self._whole} on this node"
        if holder is not None and self._taken[holder] >= self._each:
            return f"{self._each} with this key on this node"
        return None

    @contextmanager
    def reserve(self, holder: str | None) -> Iterator[None]:
        """Count an operation as running during a ``with`` block. Check ``limit_reached`` first."""
        self._taken[holder] += 1
        try:
            yield
        finally:
            self._taken[holder] -= 1
            if not self._taken[holder]:
                del self._taken[holder]
