"""Reading of monitors and their history."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Protocol

from tocsin.domain.attention.public_health import PublicHealth, publish_health
from tocsin.domain.errors import NotFound, StoreCorrupt
from tocsin.domain.monitors.state import Report, Transition
from tocsin.services.common.ids import parse_id_or_name
from tocsin.services.common.scope import AuditedService
from tocsin.services.jobs.indirect_changes import IndirectChangeStore
from tocsin.store.port import KeyReader, NodeReader, Page
from tocsin.store.port.monitors import HealthCount, MonitorQuery, MonitorWithState
from tocsin.store.port.periods import PeriodReaderStore


class MonitorServiceStore(IndirectChangeStore, KeyReader, NodeReader, PeriodReaderStore, Protocol):
    """What the operations on monitors need from the store."""


class MonitorQueries(AuditedService[MonitorServiceStore]):
    """Finds the monitors that the caller may see."""

    async def get(self, ref: str) -> MonitorWithState:
        """Return a monitor by id or name; raises ``NotFound`` if there is none."""
        found = await self.find(ref)
        if found is None:
            raise monitor_not_found(ref)
        return found

    async def find(self, ref: str) -> MonitorWithState | None:
        """Find a monitor by id or name."""
        normalized = parse_id_or_name(ref)
        if normalized is None:
            return None
        found = await self._store.find_monitor(self._scope.namespace, normalized)
        return found if found is not None and self._is_visible(found) else None

    async def find_by_ping_id(self, ping_id: str) -> MonitorWithState | None:
        """Find a monitor by its ping id."""
        (found,) = await self._store.find_by_ping_ids([ping_id])
        if isinstance(found, StoreCorrupt):
            raise found
        return found if found is not None and self._is_visible(found) else None

    async def page(self, query: MonitorQuery) -> Page[MonitorWithState]:
        """List a page of monitors, limited to the caller's scope."""
        return await self._store.list_monitors(
            replace(query, namespace=self._scope.namespace, any_tags=self._scope.any_tags)
        )

    async def count(self, tag: str | None = None) -> HealthCount:
        """Count the namespace's monitors by health."""
        return await self._store.count_monitors(self._scope.namespace, self._now(), tag)

    async def count_public_health(self, tag: str | None = None) -> Counter[PublicHealth]:
        """Count the namespace's monitors by what the status page and the badges show."""
        healths, counted = Counter((await self.count(tag)).healths), Counter[PublicHealth]()
        query = MonitorQuery(tags=() if tag is None else (tag,), in_doubt=True, limit=1_000)
        while True:
            page = await self.page(query)
            healths -= Counter(found.state.health for found in page.items)
            counted.update(
                publish_health(found.monitor.spec, found.state, self._now()) for found in page.items
            )
            if page.next is None:
                return counted + Counter({PublicHealth.of(key): n for key, n in healths.items()})
            query = replace(query, cursor=page.next)

    async def reports(
        self, ref: str, *, limit: int, before: str | None
    ) -> tuple[MonitorWithState, Sequence[Report]]:
        """Return a monitor and its newest reports."""
        found = await self.get(ref)
        reports = await self._store.list_reports(found.monitor.id, limit=limit, before=before)
        return found, reports

    async def list_recent_results(
        self, ids: Sequence[str], count: int
    ) -> Sequence[tuple[MonitorWithState, Sequence[Report]]]:
        """Return each visible monitor with the newest reports that ended a run."""
        found = []
        for monitor_id in dict.fromkeys(ids):
            if (record := await self.find(monitor_id)) is not None:
                ends = await self._store.list_reports(
                    record.monitor.id, limit=count, only_ends=True
                )
                found.append((record, [report for report in ends if not report.ignored]))
        return found

    async def get_report_body(self, ref: str, report_id: str) -> bytes:
        """Return a report's body; raises ``NotFound`` if the report is unknown or has no body."""
        found = await self.get(ref)
        body = await self._store.load_report_body(found.monitor.id, report_id.lower())
        if body is None:
            raise NotFound("this report has no body, or has been deleted")
        return body

    async def transitions(
        self, ref: str, *, limit: int, before: str | None
    ) -> Sequence[tuple[str, Transition]]:
        """List a monitor's most recent health changes."""
        found = await self.get(ref)
        return await self._store.list_transitions(found.monitor.id, limit=limit, before=before)

    def _is_visible(self, found: MonitorWithState) -> bool:
        monitor = found.monitor
        return monitor.namespace == self._scope.namespace and self._scope.grant.allows_tags(
            monitor.spec.tags
        )


def monitor_not_found(ref: str) -> NotFound:
    """Build the error for an unknown or hidden monitor."""
    return NotFound(f"there is no monitor {ref[:100]!r}")
