"""Periods of pauses, outages and silences, shown on timelines to explain gaps."""

from collections.abc import Callable, Sequence
from typing import Protocol

from tocsin.domain.alerts.policy.codec import silence_from_json
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.stats.timeline_periods import (
    BandKind,
    TimelinePeriod,
    job_pause_periods,
    monitor_pause_periods,
    silence_periods,
)
from tocsin.pacing import cooperatively
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import AuditStore, DocumentStore, JobStore, MonitorStore
from tocsin.store.port.documents import DocumentKind

MAX_PERIODS = 500
"""Maximum periods per response; the newest are kept."""

MAX_PAUSE_EVENTS = 1_000
"""How many of the newest pauses and resumes are read."""


class _Store(AuditStore, DocumentStore, JobStore, MonitorStore, Protocol): ...


class TimelinePeriodService(ScopedService):
    """Lists the outages, pauses and silences that the timeline shows as shaded periods."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def list_for_jobs(
        self, since: Millis, until: Millis, *, job_id: str | None
    ) -> Sequence[TimelinePeriod]:
        """List outages, pauses and undeleted silences, oldest first, optionally for one job."""
        job = None
        if job_id is not None:
            job = (await self._store.get_jobs([job_id])).get(job_id)
        return await self._add_outages_and_silences(
            await self._list_pause_periods(until, job), since, until, job
        )

    async def list_for_monitor(
        self, since: Millis, until: Millis, monitor: Monitor
    ) -> Sequence[TimelinePeriod]:
        """List a monitor's outages, pauses and silences."""
        changes = await self._store.list_transitions(
            monitor.id, limit=MAX_PAUSE_EVENTS, before=None
        )
        paused = list(monitor_pause_periods([transition for _, transition in changes]))
        return await self._add_outages_and_silences(paused, since, until, monitor)

    async def _add_outages_and_silences(
        self,
        paused: Sequence[TimelinePeriod],
        since: Millis,
        until: Millis,
        of: Job | Monitor | None,
    ) -> Sequence[TimelinePeriod]:
        spec = of.spec if isinstance(of, Monitor) else None
        found = [
            TimelinePeriod(kind=BandKind.OUTAGE, since=outage.start, until=outage.end)
            for outage in await self._store.outages(since)
            if outage.exceeds_threshold(spec)
        ]
        found += paused
        found += await self._list_silence_periods(since, min(until, self._now()), of)
        return sorted(
            (period for period in found if period.overlaps(since, until)),
            key=lambda period: period.since,
        )[-MAX_PERIODS:]

    async def _list_pause_periods(self, until: Millis, job: Job | None) -> Sequence[TimelinePeriod]:
        noted = await self._store.list_pauses(
            self._scope.namespace, until=until, limit=MAX_PAUSE_EVENTS
        )
        if job is not None:
            return list(job_pause_periods(noted, {job.id: job}))
        ids = {entry.subject.id for entry in noted if entry.subject.id is not None}
        jobs = await self._store.resolve_jobs(self._scope.namespace, list(ids))
        return list(
            job_pause_periods(
                noted, {key: job for key, job in jobs.items() if self._scope.can_see(job)}
            )
        )

    async def _list_silence_periods(
        self, since: Millis, until: Millis, of: Job | Monitor | None
    ) -> Sequence[TimelinePeriod]:
        # A key limited to tags sees silences only for a specific job.
        if of is None and not self._scope.sees_all_jobs:
            return []
        found: list[TimelinePeriod] = []
        documents = await self._store.list_documents(self._scope.namespace, DocumentKind.SILENCE)
        async for document in cooperatively(documents):
            silence = silence_from_json(document.name, document.data)
            if document.enabled and (of is None or silence.scope.matches(as_subject(of))):
                found += silence_periods(silence, document.created_at, since, until)
        return found
