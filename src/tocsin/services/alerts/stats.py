"""Monitor and alert counts across all namespaces."""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.instant import Millis
from tocsin.store.port import AlertStore, ComponentStore, MonitorDefinitionStore
from tocsin.store.port.monitors import HealthCount


class _Store(AlertStore, ComponentStore, MonitorDefinitionStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertStats:
    """The monitor, incident and channel counts that are exported as metrics."""

    monitors: HealthCount
    open_incidents: int
    undeliverable_incidents: int
    failing_channels: int
    """The number of channels whose last delivery failed."""
    problems: Mapping[str, int]
    """The number of open problems of components, by kind."""


class AlertStatsService:
    """Counts monitors, incidents and failing channels."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def count_for_metrics(self) -> AlertStats:
        """Return the current numbers of monitors, open incidents and failing channels."""
        stored = await self._store.list_problems()
        return AlertStats(
            problems=Counter(problem.problem.kind for problem in stored.problems),
            monitors=await self._store.count_monitors(None, self._now()),
            open_incidents=await self._store.count_open_incidents(None),
            undeliverable_incidents=len(await self._store.undeliverable_incidents(None)),
            failing_channels=len(await self._store.failing_channels(None)),
        )
