"""User operations on incidents."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.alerts.announcements.status import SubjectAlert
from tocsin.domain.alerts.detection.job_deadlines import next_fire_time
from tocsin.domain.alerts.incident import Severity, Subject, SubjectKind
from tocsin.domain.alerts.incident_lifecycle import (
    acknowledge_incident,
    close_manually,
    record_silence,
)
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.components.tracking import OpenProblem
from tocsin.domain.errors import Conflict, Forbidden, NotFound
from tocsin.domain.instant import FOREVER, Millis
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.store.port import (
    AlertStore,
    AuditStore,
    ComponentStore,
    DocumentStore,
    ExecutionQuery,
    ExecutionStore,
    JobStore,
    MonitorDefinitionStore,
    Page,
)
from tocsin.store.port.alerts import Delivery, IncidentQuery, IncidentView
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.shared_reads import gather_reads


class _Store(
    AlertStore,
    AuditStore,
    ComponentStore,
    DocumentStore,
    ExecutionStore,
    JobStore,
    MonitorDefinitionStore,
    Protocol,
): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertingStatus:
    """Whether the alerts of a namespace can be delivered."""

    undeliverable: Sequence[int]
    """The numbers of the open incidents that have no working channel, newest first."""
    enabled_channels: int
    failing_channels: Mapping[str, str]
    """The last error of each failing channel, by name."""


@dataclass(frozen=True, kw_only=True, slots=True)
class SubjectHistory:
    """When a failing job or monitor last succeeded, and when it was last edited."""

    last_success_at: Millis | None
    updated_at: Millis
    next_run_at: Millis | None = None
    """A job's first scheduled time after its problem began."""


async def load_all_subjects(
    store: AlertStore, scope: CallerScope, incident: IncidentView
) -> Sequence[Subject]:
    """Return every job and monitor of an incident that the caller may see, ordered by id."""
    subjects = sorted(incident.subjects, key=lambda subject: subject.id)
    if len(subjects) < incident.state.subjects:
        subjects = list(await store.incident_subjects(incident.state.id))
    return [subject for subject in subjects if scope.grant.allows_tags(subject.tags)]


class IncidentService(AuditedService[_Store]):
    """Lists, acknowledges and closes incidents."""

    async def list(
        self,
        *,
        open: bool | None,  # noqa: A002  # the name of the query parameter
        severity: Severity | None = None,
        subject: str | None = None,
        limit: int = 100,
        before: str | None = None,
    ) -> Page[IncidentView]:
        """List the namespace's incidents, newest first."""
        return await self._store.list_incidents(
            IncidentQuery(
                namespace=self._scope.namespace,
                open=open,
                severity=severity,
                subject=subject,
                any_tags=self._scope.any_tags,
                limit=limit,
                before=before,
            )
        )

    async def get(self, ref: str) -> IncidentView:
        """Return an incident by id or number; raises ``NotFound`` if the caller cannot see one."""
        if (visible := await self._find(ref)) is None:
            raise NotFound(f"there is no incident {ref[:100]!r}")
        return visible

    async def find_all(self, numbers: Sequence[int]) -> Sequence[IncidentView]:
        """Return those of the incidents that exist and that the caller may see."""
        found = await gather_reads(self._find(str(number)) for number in numbers)
        return [view for view in found if view is not None]

    async def _find(self, ref: str) -> IncidentView | None:
        found = await self._store.find_incident(self._scope.namespace, ref.lower())
        return None if found is None else await self._filter_to_scope(found)

    async def get_with_all_subjects(self, ref: str) -> tuple[IncidentState, Sequence[Subject]]:
        """Return an incident with every job and monitor that the caller may see."""
        incident = await self.get(ref)
        return incident.state, await load_all_subjects(self._store, self._scope, incident)

    async def count_unfinished_retries(self, incident: IncidentView) -> int:
        """Count its jobs' waiting and running retries of runs that were due before it closed."""
        subjects = await load_all_subjects(self._store, self._scope, incident)
        return await self._store.count_unfinished_retries(
            [subject.id for subject in subjects if subject.kind is SubjectKind.JOB],
            incident.state.closed_at or FOREVER,
        )

    async def subject_histories(self, incident: IncidentView) -> Mapping[str, SubjectHistory]:
        """Return when each failing job or monitor of an incident last succeeded and was edited."""
        namespace = self._scope.namespace
        down = [subject for subject in incident.subjects if subject.recovered_at is None]
        jobs = await self._store.resolve_jobs(
            self._scope.namespace,
            [subject.id for subject in down if subject.kind is SubjectKind.JOB],
        )
        found = {}
        for subject in down:
            if job := jobs.get(subject.id):
                query = ExecutionQuery.last_success(namespace, job.id, subject.since)
                last = (await self._store.list_executions(query)).items
                found[job.id] = SubjectHistory(
                    last_success_at=last[0].finished_at if last else None,
                    updated_at=job.updated_at,
                    next_run_at=next_fire_time(job.spec.schedule, subject.since),
                )
            elif monitor := await self._store.find_monitor(namespace, subject.id):
                found[subject.id] = SubjectHistory(
                    last_success_at=monitor.state.succeeded_at,
                    updated_at=monitor.monitor.updated_at,
                )
        return found

    async def explain_alerts(self, incident: IncidentView) -> Mapping[str, SubjectAlert]:
        """Return whether and when people hear of each listed subject, by its id."""
        return await self._store.explain_alerts(incident, now=self._now())

    async def count_open(self) -> int:
        """Count all open incidents of the namespace, regardless of the caller's tags."""
        return await self._store.count_open_incidents(self._scope.namespace)

    async def list_undeliverable(self) -> Sequence[int]:
        """Return the numbers of the open incidents whose alerts no channel can deliver."""
        incidents = await self._store.undeliverable_incidents(self._scope.namespace)
        if self._scope.sees_all_jobs:
            return list(incidents.values())
        views = [await self._find_visible_incident(key) for key in incidents]
        return [view.state.number for view in views if view is not None and view.state.open]

    async def alerting_status(self) -> AlertingStatus:
        """Return the undeliverable incidents and failing channels that the caller may see."""
        namespace = self._scope.namespace
        limited = self._scope.any_tags is not None
        numbers = await self.list_undeliverable()
        channels = await self._store.list_documents(namespace, DocumentKind.CHANNEL)
        failing = {} if limited else await self._store.failing_channels(namespace)
        return AlertingStatus(
            undeliverable=sorted(numbers, reverse=True),
            enabled_channels=sum(channel.enabled for channel in channels),
            failing_channels={name: error for (_, name), error in failing.items()},
        )

    async def list_problems(self, *, of_installation: bool) -> Sequence[OpenProblem]:
        """List the open problems of components that the caller may see, critical ones first.

        ``of_installation`` adds those of the installation that alert another namespace.
        """
        scope, stored = self._scope, await self._store.list_problems()
        visible = (
            problem
            for problem in stored.problems
            if problem.namespace == scope.namespace
            or (of_installation and problem.problem.concerns_installation)
            if scope.grant.allows_tags(problem.subject_info().tags)
        )
        return sorted(visible, key=lambda tracked: not tracked.problem.critical)

    async def deliveries(self, ref: str) -> Sequence[Delivery]:
        """List an incident's notifications, newest first; raises ``NotFound`` if it is unknown."""
        return await self._store.incident_deliveries((await self.get(ref)).state)

    async def acknowledge(self, ref: str) -> IncidentView:
        """Acknowledge an incident, which suspends reminders and escalations for a day."""
        change = partial(acknowledge_incident, by=self._scope.actor.name, note=self._scope.note)
        return await self._apply_change(await self.get(ref), change, "incident.acknowledge")

    async def record_silence(self, before: IncidentState) -> None:
        """Have the subjects that no message has named announced once, in spite of a new silence.

        ``before`` is the incident before that silence. If another covered it, it stays quiet.
        """
        now = self._now()
        if not before.silenced:
            await self._store.change_incident(
                before.id, lambda state: record_silence(state, now) if state.open else state
            )

    async def close(self, ref: str) -> IncidentView:
        """Close an incident manually. The next failure opens a new one.

        Its jobs that a rule has paused stay paused, and the pause becomes the caller's.
        """
        found = await self.get(ref)
        note = f"Kept paused when incident {found.state.number} was closed"
        noted = self.with_note(self._scope.note or note)
        takeovers = [
            noted._new_audit_entry(
                "job.pause", AuditSubject(type="job", id=subject.id, name=subject.name)
            )
            for subject in await load_all_subjects(self._store, self._scope, found)
            if subject.paused_by_rule
        ]
        change = partial(close_manually, by=self._scope.actor.name, note=self._scope.note)
        return await self._apply_change(found, change, "incident.close", takeovers)

    async def _apply_change(
        self,
        found: IncidentView,
        change: Callable[[IncidentState, Millis], IncidentState],
        action: str,
        audit: Sequence[AuditEntry] = (),
    ) -> IncidentView:
        now = self._now()

        def decide(state: IncidentState) -> IncidentState:
            if not state.open:
                raise Conflict(f"incident {state.number} is already closed")
            if self._scope.any_tags is not None and state.down > found.state.down:
                raise Forbidden(
                    f"incident {state.number} includes jobs or monitors outside your tags; "
                    "it needs a key or role that covers all of them"
                )
            return change(state, now)

        subject = AuditSubject(type="incident", id=found.state.id, name=str(found.state.number))
        after = await self._store.change_incident(
            found.state.id, decide, audit=[*audit, self._new_audit_entry(action, subject)]
        )
        if after is None or (visible := await self._filter_to_scope(after)) is None:
            raise NotFound(f"there is no incident {found.state.number} any more")
        return visible

    async def _filter_to_scope(self, incident: IncidentView) -> IncidentView | None:
        """Limit an incident to the jobs and monitors that the caller may see; ``None`` if none."""
        return (
            incident
            if self._scope.any_tags is None
            else await self._find_visible_incident(incident.state.id)
        )

    async def _find_visible_incident(self, incident_id: str) -> IncidentView | None:
        tags = self._scope.any_tags
        query = IncidentQuery(
            namespace=self._scope.namespace, incident_id=incident_id, any_tags=tags, limit=1
        )
        return next(iter((await self._store.list_incidents(query)).items), None)
