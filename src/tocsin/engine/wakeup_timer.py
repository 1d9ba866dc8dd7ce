"""The single timer that wakes the dispatcher when the next claimed execution is due."""

import asyncio
from collections.abc import Callable

from tocsin.domain.instant import Millis
from tocsin.engine.pace import Pace


class WakeupTimer:
    """A resettable one-shot timer that calls a function at a given time, or up to 1 ms early.

    It always waits at least ``step``, which grows with the load, so it can also be that late.
    """

    def __init__(self, wake: Callable[[], None], pace: Pace) -> None:
        self._wake = wake
        self._timer: asyncio.TimerHandle | None = None
        self._instant: Millis | None = None
        self._pace = pace
        self.step: Millis = 1
        """The least delay, as of the last time that the timer was set."""

    def set(self, instant: Millis | None, now: Millis) -> None:
        """Set the time at which the callback runs; ``None`` cancels the timer."""
        if instant == self._instant:
            return
        self.cancel()
        if instant is not None:
            self.step = self._pace.dispatch_step
            delay = max(instant - now, self.step) / 1_000
            self._instant = instant
            self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer)

    def cancel(self) -> None:
        """Cancel the pending timer, if any."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._instant = None

    def _on_timer(self) -> None:
        self._timer = self._instant = None
        self._wake()
