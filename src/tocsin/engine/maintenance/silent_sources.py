"""Show a source's monitors as unknown while the source has stopped contacting Tocsin."""

from collections.abc import Callable

import structlog
from msgspec.structs import replace

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.sources.deadlines import mark_unknown, restore_health
from tocsin.domain.sources.model import DEFAULT_INTERVAL, SILENT_AFTER, Source
from tocsin.engine.clock import Clock
from tocsin.engine.loop import MaintenanceTask
from tocsin.store.port import SourceStore

log = structlog.stdlib.get_logger("tocsin.engine")

MAX_GAP: Millis = MINUTE // 2
"""A longer gap between two steps means that this node may have been down.

Sources then get time to report again before they count as silent.
"""


class SilentSources:
    """Marks the healthy monitors of a silent source as unknown, and restores them when it returns.

    This changes only what is shown. The deadlines of those monitors are suspended whether or not
    this task has run.
    """

    def __init__(self, *, store: SourceStore, clock: Clock) -> None:
        self._store = store
        self._clock = clock
        self._delay = DEFAULT_INTERVAL
        self._stepped_at: Millis = 0
        self._running_since: Millis = 0

    def maintenance_task(self) -> MaintenanceTask:
        """Return the periodic task."""
        return MaintenanceTask(
            name="sources",
            interval=lambda: self._delay / SECOND,
            has_work=lambda pending_work, _now: pending_work.sources,
            step=self.step,
        )

    async def step(self, now: Millis) -> None:
        """Update the monitors of the sources that have fallen silent or returned."""
        if not self._clock.ready:
            return
        if not 0 <= now - self._stepped_at <= MAX_GAP:
            self._running_since = now
        self._stepped_at = now
        sources = await self._store.list_sources(None)
        self._delay = min(
            [DEFAULT_INTERVAL, *(max(SECOND, source.interval // 3) for source in sources)]
        )
        for source in sources:
            is_silent = source.is_silent(now)
            could_send = now - self._running_since > SILENT_AFTER * source.interval
            if is_silent and could_send and not source.shows_unknown:
                await self._record(source, shows_unknown=True)
                await self._update_monitors(source, mark_unknown)
                log.warning("source.silent", source=source.name, namespace=source.namespace)
            elif source.shows_unknown and not is_silent:
                await self._update_monitors(source, restore_health)
                await self._record(source, shows_unknown=False)
                log.info("source.returned", source=source.name, namespace=source.namespace)

    async def _record(self, source: Source, *, shows_unknown: bool) -> None:
        await self._store.change_source(
            source.namespace, source.name, lambda old: replace(old, shows_unknown=shows_unknown)
        )

    async def _update_monitors(
        self,
        source: Source,
        change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None],
    ) -> None:
        after = None
        while after := await self._store.update_source_states(
            source, change, after=after, now=self._clock.now()
        ):
            pass
