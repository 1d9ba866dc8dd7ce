"""Finds the silences that are in effect for jobs, monitors and incidents."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.policy.codec import silence_from_json
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.instant import Millis
from tocsin.pacing import cooperatively
from tocsin.services.alerts.incidents import load_all_subjects
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import AlertStore, DocumentStore, JobStore, MonitorDefinitionStore
from tocsin.store.port.alerts import IncidentView
from tocsin.store.port.documents import DocumentKind


class _Store(AlertStore, DocumentStore, JobStore, MonitorDefinitionStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class ActiveSilence:
    """An alert silence that is in effect, with the ids of the jobs and monitors that it covers."""

    silence: Silence
    active_until: Millis
    subject_ids: Sequence[str]


class ActiveSilenceService(ScopedService):
    """Finds the active silences of the jobs and monitors that the caller can see.

    Unlike the list of all silences, this is also available to API keys that are limited to tags.
    """

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def count(self) -> int:
        """Count the namespace's silences that are in effect."""
        return len(await self._load_active())

    async def list_for_subjects(
        self, job_ids: Sequence[str], monitor_ids: Sequence[str]
    ) -> Sequence[ActiveSilence]:
        """Return the silences of jobs and monitors; unknown ids are ignored."""
        scope = self._scope
        jobs = await self._store.resolve_jobs(self._scope.namespace, job_ids)
        subjects = [as_subject(job) for job in jobs.values() if scope.can_see(job)]
        for monitor_id in monitor_ids:
            found = await self._store.find_monitor(scope.namespace, monitor_id)
            if found is not None and scope.grant.allows_tags(found.monitor.spec.tags):
                subjects.append(as_subject(found.monitor))
        return await _covering_silences(await self._load_active(), subjects)

    async def list_for_incidents(
        self, incidents: Sequence[IncidentView]
    ) -> Mapping[str, Sequence[ActiveSilence]]:
        """Return, by incident id, the active silences of its jobs and monitors that are down.

        Those of a closed incident are the quick silences that it has left behind.
        """
        active = await self._load_active()
        found = {}
        async for incident in cooperatively(incidents):
            closed_at = incident.state.closed_at
            if closed_at is None:
                down = [subject for subject in incident.subjects if subject.recovered_at is None]
                found[incident.state.id] = await _covering_silences(active, down)
                continue
            left = [
                (silence, until)
                for silence, until in active
                if silence.is_quick_silence and (silence.starts_at or 0) <= closed_at
            ]
            subjects = await load_all_subjects(self._store, self._scope, incident) if left else ()
            found[incident.state.id] = await _covering_silences(left, subjects)
        return found

    async def _load_active(self) -> Sequence[tuple[Silence, Millis]]:
        documents = await self._store.list_documents(self._scope.namespace, DocumentKind.SILENCE)
        silences = (
            silence_from_json(document.name, document.data)
            for document in documents
            if document.enabled
        )
        now = self._now()
        return [
            (silence, until)
            async for silence in cooperatively(silences)
            if (until := silence.active_until(now)) is not None
        ]


async def _covering_silences(
    active: Sequence[tuple[Silence, Millis]], subjects: Sequence[Subject]
) -> Sequence[ActiveSilence]:
    """Return the silences that apply to any of the jobs and monitors, latest end time first."""
    found = []
    async for silence, until in cooperatively(active):
        if ids := [subject.id for subject in silence.scope.select(subjects)]:
            found.append(ActiveSilence(silence=silence, active_until=until, subject_ids=ids))
    return sorted(found, key=lambda silence: -silence.active_until)
