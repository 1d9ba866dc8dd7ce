"""Reads what happened during an incident, and what is left to do after it."""

import asyncio
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.timeline import (
    ACTIONS,
    CLOSING_DELAY,
    SILENCE_ACTIONS,
    IncidentEvent,
    build_timeline,
    delivery_event,
)
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.services.alerts.incidents import IncidentService
from tocsin.services.calendars.lookup import load_calendars
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import AlertStore, AuditStore, DocumentStore, JobStore
from tocsin.store.port.access import ActionQuery

MAX_ENTRIES = 2_000
"""How many of the newest deliveries, and of the actions on each type of subject, are read."""

FOLLOW_UP: Millis = 7 * DAY
"""How long after an incident has closed its retries and the end of its silences are looked for."""


class _Store(AlertStore, AuditStore, DocumentStore, JobStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class IncidentTimeline:
    """The events of an incident, oldest first."""

    events: Sequence[IncidentEvent]
    truncated: bool
    """Whether some of the oldest actions or deliveries may be missing."""


class IncidentTimelineService(ScopedService):
    """Builds the timeline of an incident for anyone who may read the incident.

    Of the audit log it reveals only who did what to the visible subjects, when, and the note.
    """

    def __init__(self, *, store: _Store, incidents: IncidentService) -> None:
        self._store = store
        self._incidents = incidents

    async def get(self, ref: str) -> IncidentTimeline:
        """Return an incident's timeline; raises ``NotFound`` if the caller cannot see it."""
        state, subjects = await self._incidents.with_scope(self._scope).get_with_all_subjects(ref)
        audited = await self._list_actions(state, subjects)
        deliveries = await self._store.incident_deliveries(state, limit=MAX_ENTRIES)
        messages = (
            delivery_event(
                delivery.at,
                delivery.channel,
                "recovered" if delivery.is_recovery else delivery.notification_type.value,
                delivery.error,
            )
            for delivery in reversed(deliveries)
            if delivery.is_recovery or delivery.notification_type is not NotificationType.CHANGED
        )
        entries = (entry for found in audited for entry in found)
        calendars = await load_calendars(self._store, state.namespace)
        return IncidentTimeline(
            # Matching each edit of a silence against each subject can take seconds.
            events=await asyncio.to_thread(
                build_timeline, state, subjects, entries, messages, calendars
            ),
            truncated=any(len(found) >= MAX_ENTRIES for found in (*audited, deliveries)),
        )

    async def _list_actions(
        self, state: IncidentState, subjects: Sequence[Subject]
    ) -> list[Sequence[AuditEntry]]:
        """Return the audit entries of the incident's period, in one list per type of subject."""
        since = min([state.opened_at, *(subject.since for subject in subjects)])

        async def find(
            subject_type: str, keys: Collection[str] | None, after_closing: Millis = CLOSING_DELAY
        ) -> Sequence[AuditEntry]:
            known = (*ACTIONS, *SILENCE_ACTIONS)
            query = ActionQuery(
                namespace=state.namespace,
                subject_type=subject_type,
                subjects=keys,
                actions=[action for action in known if action.startswith(f"{subject_type}.")],
                since=since,
                until=None if state.closed_at is None else state.closed_at + after_closing,
                limit=MAX_ENTRIES,
            )
            return await self._store.list_actions(query)

        ids = {
            kind: [subject.id for subject in subjects if subject.kind is kind]
            for kind in SubjectKind
        }
        # Entries about executions name their job, and a deleted job's name may be another's now.
        jobs = [
            job
            for job in (
                await self._store.resolve_jobs(self._scope.namespace, ids[SubjectKind.JOB])
            ).values()
            if job.status is not JobStatus.DELETED and self._scope.can_see(job)
        ]
        # A key that is limited to tags cannot read pools.
        pools = {job.spec.pool for job in jobs if job.spec.pool and self._scope.sees_all_jobs}
        return [
            await find("incident", [state.id]),
            await find("job", ids[SubjectKind.JOB]),
            await find("monitor", ids[SubjectKind.MONITOR]),
            await find("pool", pools),
            await find("execution", [job.name for job in jobs], FOLLOW_UP),
            await find("silence", None, FOLLOW_UP),
        ]
