"""Accept the unproven runs of all monitors in a warning of the safety net."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditSubject
from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_edit
from tocsin.domain.monitors.proof import Waiver, find_offer
from tocsin.domain.resources.kinds import MONITOR
from tocsin.services.alerts.incidents import IncidentService
from tocsin.services.common.scope import AuditedService
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.ownership import Ownership
from tocsin.services.resources.steps import Resource
from tocsin.store.port import AuditStore, MonitorStore
from tocsin.store.port.monitors import MonitorEdit, MonitorWithState

MAX_ACCEPTED = 10_000
BATCH_SIZE = 100
"""How many monitors one transaction edits. Their reports wait for it."""


class _Store(AuditStore, MonitorStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class Acceptance:
    """The monitors whose unproven runs a request has accepted."""

    setting: Waiver
    accepted: int
    more: bool
    """Whether the incident has more than ``MAX_ACCEPTED`` such monitors."""
    still_warning: Sequence[str]
    """The names of those whose runs fail or are missed, which cannot be accepted."""
    owned: Sequence[str]
    """The names of those that a file set defines. Its next apply undoes the change."""


class UnprovenMonitorService(AuditedService[_Store]):
    """Sets ``accept_unproven`` or ``accept_status_1`` on an incident's monitors.

    It checks no format, because the safety net warns only once every node knows these fields.
    """

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        incidents: IncidentService,
        resources: ResourceServices,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._incidents = incidents
        self._resources = resources

    async def accept(self, ref: str) -> Acceptance:
        """Edit the incident's monitors that the caller may see. It is safe to repeat.

        Raises ``NotFound`` for an unknown incident.
        """
        state, subjects = await self._incidents.with_scope(self._scope).get_with_all_subjects(ref)
        ids = [subject.id for subject in subjects if state.open and _is_unproven_monitor(subject)]
        edited: list[MonitorWithState] = []
        setting = find_offer(state.cause)
        edit = partial(self._edit, setting)
        for start in range(0, min(len(ids), MAX_ACCEPTED), BATCH_SIZE):
            batch = await self._store.change_monitors(ids[start : start + BATCH_SIZE], edit)
            edited += filter(self._may_edit, batch)
        ownership = await Ownership.load(self._resources, self._scope, None)
        return Acceptance(
            setting=setting,
            accepted=len(edited),
            more=len(ids) > MAX_ACCEPTED,
            still_warning=[found.monitor.name for found in edited if found.state.has_warned],
            owned=[found.monitor.name for found in edited if _is_owned(ownership, found.monitor)],
        )

    def _may_edit(self, found: MonitorWithState) -> bool:
        """Whether the caller's tags cover a monitor now. The incident may have its former tags."""
        return self._scope.grant.allows_tags(found.monitor.spec.tags)

    def _edit(self, setting: Waiver, found: MonitorWithState) -> MonitorEdit | None:
        before, now = found.monitor, self._now()
        if before.spec.waivers[setting] or not self._may_edit(found):
            return None
        spec = replace(before.spec, **{setting: True})
        after = replace(before, spec=spec, version=before.version + 1, updated_at=now)
        subject = AuditSubject(type="monitor", id=after.id, name=after.name)
        entry = self._new_audit_entry("monitor.update", subject, {setting: False}, {setting: True})
        step = apply_edit(after, before.spec, found.state, now)
        return MonitorEdit(monitor=after, step=step, audit=[entry])


def _is_owned(ownership: Ownership, monitor: Monitor) -> bool:
    resource = Resource(name=monitor.name, id=monitor.id, version=monitor.version, stored=monitor)
    return bool(ownership.other_owners(MONITOR, monitor.name, resource))


def _is_unproven_monitor(subject: Subject) -> bool:
    is_down = subject.trouble is AlertType.UNPROVEN and subject.recovered_at is None
    return is_down and subject.kind is SubjectKind.MONITOR
