"""The single timer that wakes the dispatcher when the next claimed execution is due."""

import asyncio
from collections import deque
from collections.abc import Callable

from tocsin.domain.instant import Millis

BUSY_WAKES = 30
BUSY_WITHIN: Millis = 100
"""After ``BUSY_WAKES`` wakes in this time, the resolution drops to 2 ms.

Calls may start 1 ms later, and fires cost 10% less.
"""


class WakeupTimer:
    """A resettable one-shot timer that calls a function at a given time, or up to 1 ms early."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self._wake = wake
        self._timer: asyncio.TimerHandle | None = None
        self._instant: Millis | None = None
        self._last: deque[Millis] = deque([0] * BUSY_WAKES, BUSY_WAKES)

    def set(self, instant: Millis | None, now: Millis) -> None:
        """Set the time at which the callback runs; ``None`` cancels the timer."""
        if instant == self._instant:
            return
        self.cancel()
        if instant is not None:
            least = 2 if 0 <= now - self._last[0] <= BUSY_WITHIN else 1
            delay = max(instant - now, least) / 1_000
            self._instant = instant
            self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer, instant)

    def cancel(self) -> None:
        """Cancel the pending timer, if any."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._instant = None

    def _on_timer(self, instant: Millis) -> None:
        self._timer = self._instant = None
        self._last.append(instant)
        self._wake()
