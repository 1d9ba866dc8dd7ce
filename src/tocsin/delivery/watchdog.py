"""Pings to an external monitor that detects Tocsin outages."""

from collections.abc import Awaitable, Callable

import structlog

from tocsin.delivery.http import HttpOutcome, HttpRequest
from tocsin.domain.instant import Millis

log = structlog.stdlib.get_logger("tocsin.watchdog")

PING_INTERVAL = 60.0
"""Seconds between two pings."""

TIMEOUT = 20.0


class Watchdog:
    """Pings a URL while this node is healthy."""

    def __init__(
        self,
        url: str,
        *,
        call: Callable[[HttpRequest], Awaitable[HttpOutcome]],
        problems: Callable[[], list[str]],
    ) -> None:
        self._url = url
        self._call = call
        self._problems = problems
        self._failed = False

    async def step(self, now: Millis) -> bool:
        """Ping the watchdog URL if this node is healthy; return whether a ping succeeded."""
        del now
        if self._problems():
            return False  # The missing ping raises the alert.
        outcome = await self._call(HttpRequest(method="GET", url=self._url, timeout=TIMEOUT))
        arrived = outcome.status is not None and 200 <= outcome.status < 300
        if not arrived and not self._failed:
            log.warning(
                "watchdog.not_reached",
                error=outcome.error or f"HTTP {outcome.status}",
                meaning="the watchdog service will report this node as down",
            )
        self._failed = not arrived
        return arrived
