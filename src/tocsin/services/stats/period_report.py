"""The period report: what was due in a range, what became of it, and why."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Protocol

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.period_report.model import ReportQuery
from tocsin.domain.period_report.summary import Report, summarize
from tocsin.pacing import run_aside
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import PeriodStore, RestoreStore

COSTLY_ROWS = 1_000
COSTLY_PERIODS = 5_000
KEPT: Millis = 30 * SECOND
"""A report with more rows or unusual periods is reused for this long, since pages poll for it."""

_MAX_KEPT = 8


class ReportStore(PeriodStore, RestoreStore, Protocol):
    """What a report reads."""


async def read_report(store: ReportStore, query: ReportQuery, now: Millis) -> Report:
    """Build the report for a range that ends no later than just after ``now``."""
    found, restore = await store.read_report_rows(query, now=now), await store.get_restore()
    bounds = query.since, query.until, restore.restored_at if restore else None
    if len(found.rows) <= COSTLY_ROWS:
        return summarize(found, *bounds)
    return await run_aside(query.namespace, lambda: summarize(found, *bounds))


class PeriodReportService(ScopedService):
    """Builds reports of the jobs and monitors that a caller can see."""

    def __init__(self, *, store: ReportStore, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now
        # These are shared by all scoped copies.
        self._kept: dict[object, tuple[Millis, Report]] = {}
        self._reading = asyncio.Lock()

    async def get(
        self,
        since: Millis,
        until: Millis,
        *,
        tags: Sequence[str] = (),
        text: str | None = None,
        job_id: str | None = None,
        asked: object = None,
    ) -> Report:
        """Return the report for the past part of a range.

        ``asked`` is the range as the caller gave it, if that is relative to the present.
        """
        scope = self._scope
        key = (scope.namespace, scope.any_tags, asked or (since, until), tuple(tags), text, job_id)
        async with self._reading:
            now = self._now()
            for other, (made_at, _) in list(self._kept.items()):
                if not 0 <= now - made_at < KEPT:
                    del self._kept[other]
            if key in self._kept:
                return self._kept[key][1]
            query = ReportQuery(
                namespace=scope.namespace,
                since=since,
                until=max(since, min(until, now + 1)),
                any_tags=scope.any_tags,
                tags=tuple(tags),
                text=text,
                job_id=job_id,
            )
            report = await read_report(self._store, query, now)
            unusual = report.totals.due - report.totals.done + report.totals.late
            is_costly = len(report.rows) > COSTLY_ROWS or unusual > COSTLY_PERIODS
            if is_costly and len(self._kept) < _MAX_KEPT:
                self._kept[key] = now, report
            return report
