"""Standby mode for embedded nodes without ``@scheduled`` jobs, such as one in a script.

Without it, such a node would apply its own egress and retention settings to the application's jobs.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256

import structlog

from tocsin.domain.errors import StoreError
from tocsin.domain.instant import Millis
from tocsin.engine.engine import Engine
from tocsin.node.settings import Settings
from tocsin.store.port import Node, NodeReader

log = structlog.stdlib.get_logger("tocsin")

STANDBY = "standby"
"""The entry of ``Node.load`` in which a node without jobs publishes its ``hash_settings``."""

_COMPARED = {
    *("egress_allow", "egress_deny", "egress_ports"),
    *("retention", "monitor_retention", "audit_retention", "finished_job_retention"),
    "success_retention",
}


def hash_settings(settings: Settings) -> str:
    """Return a hash of the settings that decide whether two nodes are interchangeable."""
    compared = (
        settings.model_dump(include=_COMPARED, exclude_none=True),
        bool(settings.proxy),
        bool(settings.secret_key or settings.secret_key_file),
    )
    return sha256(repr(compared).encode()).hexdigest()[:12]


class Standby:
    """Suspends this node's job execution and maintenance while the application's node runs."""

    def __init__(
        self, engine: Engine, store: NodeReader, settings: Settings, now: Callable[[], Millis]
    ) -> None:
        self._engine, self._store, self._now = engine, store, now
        self._interval = settings.heartbeat_interval / 1_000
        self._started_at = now()
        self._suspended = False
        self._settings_hash = hash_settings(settings)

    async def step(self) -> None:
        """Suspend this node's engine while it must yield to another node, and resume it after.

        Raises ``StoreError`` if the node list cannot be read.
        """
        suspended = any(map(self._must_yield_to, await self._store.nodes()))
        if suspended == self._suspended:
            return
        if suspended:
            self._engine.become_follower()
        else:
            await self._engine.become_leader()
        self._suspended = suspended
        log.info("standby.started" if suspended else "standby.ended")

    async def run(self) -> None:
        """Periodically suspend or resume the engine as needed, until cancelled."""
        while True:
            await asyncio.sleep(self._interval)
            with suppress(StoreError):
                await self.step()

    def _must_yield_to(self, node: Node) -> bool:
        theirs = node.load.get(STANDBY) if isinstance(node.load, dict) else None
        # Workers of an application that declares nothing have equal settings, and share the work.
        return node.lease_until >= self._now() and (
            theirs is None or (theirs != self._settings_hash and node.started_at < self._started_at)
        )
