"""The time between the engine's wakeups and between its commits, which grows with its load.

A wakeup or a commit has a fixed cost in CPU time, so a busy node waits up to ``MAX_STEP`` and
handles more runs in each. A quiet node waits only 1 or 2 ms.
"""

from collections.abc import Callable

from tocsin.domain.instant import Millis

QUIET = 200
"""Up to this many runs a second, steps are as short as possible."""

MIN_STORE_STEP: Millis = 2
MAX_STEP: Millis = 25


class Pace:
    """Measures the sustained load, and derives from it how long to wait between batches of work."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._second = 0
        self._counts = [0, 0, 0]
        """The runs claimed in the last two whole seconds, and in the present one."""
        self._dispatch_step: Millis = 1

    def count(self, runs: int) -> None:
        """Add runs that the node has claimed."""
        self._advance()
        self._counts[-1] += runs

    @property
    def load(self) -> int:
        """Runs claimed per second: the lower of the last two seconds' counts, to ignore a burst."""
        self._advance()
        return min(self._counts[:2])

    @property
    def dispatch_step(self) -> Millis:
        """The least time between two wakeups that start calls."""
        self._advance()
        return self._dispatch_step

    @property
    def store_step(self) -> Millis:
        """The least time between two claim requests, and between two commits of a busy recorder."""
        return min(MAX_STEP, MIN_STORE_STEP + max(0, self.load - QUIET) // 50)

    def _advance(self) -> None:
        second = int(self._monotonic())
        if second == self._second:
            return
        passed = min(second - self._second, len(self._counts))
        self._counts = [*self._counts[passed:], *[0] * passed]
        self._second = second
        load = min(self._counts[:2])
        least = 2 if load > 1.5 * QUIET else 1
        self._dispatch_step = min(MAX_STEP, max(least, 1 + load // (3 * QUIET)))
