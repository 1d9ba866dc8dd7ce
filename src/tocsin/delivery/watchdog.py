"""Pings to an external monitor that detects Tocsin outages."""

from collections.abc import Awaitable, Callable

import structlog

from tocsin.delivery.http import HttpOutcome, HttpRequest
from tocsin.domain.instant import Millis

log = structlog.stdlib.get_logger("tocsin.watchdog")

PING_INTERVAL = 60.0
"""Seconds between two pings."""

RECHECK_INTERVAL = 15.0
"""Seconds until a node that skipped its ping checks the reasons again."""

TIMEOUT = 20.0

_MEANING = "the watchdog service will report this node as down"


class Watchdog:
    """Pings a URL while ``reasons`` finds no reason to withhold the ping."""

    def __init__(
        self,
        url: str,
        *,
        call: Callable[[HttpRequest], Awaitable[HttpOutcome]],
        reasons: Callable[[Millis], Awaitable[list[str]]],
    ) -> None:
        self._url = url
        self._call = call
        self._reasons = reasons
        self._skip_reasons: list[str] = []
        self._failed = False

    def next_delay(self) -> float:
        """Return the seconds until the next step."""
        return RECHECK_INTERVAL if self._skip_reasons else PING_INTERVAL

    async def step(self, now: Millis) -> bool:
        """Ping the watchdog URL if this node is healthy; return whether a ping succeeded."""
        before, self._skip_reasons = self._skip_reasons, await self._reasons(now)
        if self._skip_reasons and self._skip_reasons != before:
            log.warning("watchdog.withheld", reason="; ".join(self._skip_reasons), meaning=_MEANING)
        elif before and not self._skip_reasons:
            log.info("watchdog.resumed")
        if self._skip_reasons:
            return False  # The missing ping raises the alert.
        outcome = await self._call(HttpRequest(method="GET", url=self._url, timeout=TIMEOUT))
        arrived = outcome.status is not None and 200 <= outcome.status < 300
        if not arrived and not self._failed:
            log.warning(
                "watchdog.not_reached",
                error=outcome.error or f"HTTP {outcome.status}",
                meaning=_MEANING,
            )
        self._failed = not arrived
        return arrived
