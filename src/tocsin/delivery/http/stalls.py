"""Detecting servers that an unused connection blocks.

What a node learns here is lost at a restart. A single-threaded server that supports keep-alive may
go unnoticed.
"""

import asyncio
from collections.abc import Callable
from time import monotonic

from tocsin.delivery.http.pool import Pool
from tocsin.delivery.http.tls_stream import HandshakeRunner

STALL = 0.25
"""Seconds that a new connection may take beyond twice the time of the server's previous one."""

RECHECK = 0.05
"""Seconds between checks. A check that is later than this shows a busy event loop."""


class StallWatch:
    """Watches one connection attempt, and reports if it waits behind an unused connection.

    A server with few workers gives one to each connection. While they all wait for requests that
    are not due yet, it accepts nothing else. Call `cancel` when the attempt has ended.
    """

    def __init__(
        self, server: str, pool: Pool, handshakes: HandshakeRunner, on_stall: Callable[[str], None]
    ) -> None:
        self._server = server
        self._pool = pool
        self._handshakes = handshakes
        self._on_stall = on_stall
        self._began = monotonic()
        self._schedule_check(STALL)

    def cancel(self) -> None:
        """Stop watching."""
        self._timer.cancel()

    def _schedule_check(self, delay: float) -> None:
        self._timer = asyncio.get_running_loop().call_later(delay, self._check, monotonic() + delay)

    def _check(self, due: float) -> None:
        now = monotonic()
        self._schedule_check(RECHECK)
        if self._handshakes.queued or now - due > RECHECK:
            return  # The delay may be this node's.
        if spares := self._pool.unused_spares(self._server):
            last = max(spares, key=lambda spare: spare.ready_at)
            if now - max(self._began, last.ready_at) > STALL + 2 * (last.ready_at - last.opened_at):
                self._on_stall(self._server)
