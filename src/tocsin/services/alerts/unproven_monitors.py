"""Accept the unproven runs of all monitors in a warning of the safety net."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.errors import Conflict, NotFound
from tocsin.domain.resources.kinds import MONITOR
from tocsin.services.alerts.incidents import IncidentService
from tocsin.services.common.scope import ScopedService
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.ownership import Ownership
from tocsin.services.resources.steps import Resource

MAX_ACCEPTED = 10_000


@dataclass(frozen=True, kw_only=True, slots=True)
class Acceptance:
    """The monitors whose unproven runs a request has accepted."""

    accepted: int
    more: bool
    """Whether the incident has more than ``MAX_ACCEPTED`` such monitors."""
    still_warning: Sequence[str]
    """The names of those whose runs fail or are missed, which cannot be accepted."""
    owned: Sequence[str]
    """The names of those that a file set defines. Its next apply undoes the change."""


class UnprovenMonitorService(ScopedService):
    """Sets ``accept_unproven`` on an incident's monitors, as an edit of each would."""

    def __init__(self, *, incidents: IncidentService, resources: ResourceServices) -> None:
        self._incidents = incidents
        self._resources = resources

    async def accept(self, ref: str) -> Acceptance:
        """Edit the incident's monitors that the caller may see, each in its own transaction.

        Raises ``NotFound`` for an unknown incident, and ``Conflict`` if it has no such monitor.
        """
        scope = self._scope
        state, subjects = await self._incidents.with_scope(scope).get_with_all_subjects(ref)
        unproven = _select_monitors(state, subjects)
        monitors = self._resources.monitors.with_scope(scope)
        ownership = await Ownership.load(self._resources, scope, None)
        accepted, still_warning, owned = 0, [], []
        for subject in unproven[:MAX_ACCEPTED]:
            with suppress(NotFound):  # It was deleted meanwhile, or has lost the caller's tag.
                edited = await monitors.patch(subject.id, {"accept_unproven": True})
                monitor, accepted = edited.monitor, accepted + 1
                if edited.state.has_warned:
                    still_warning.append(monitor.name)
                stored = Resource(
                    name=monitor.name, id=monitor.id, version=monitor.version, stored=monitor
                )
                if ownership.other_owners(MONITOR, monitor.name, stored):
                    owned.append(monitor.name)
        more = len(unproven) > MAX_ACCEPTED
        return Acceptance(accepted=accepted, more=more, still_warning=still_warning, owned=owned)


def _select_monitors(state: IncidentState, subjects: Sequence[Subject]) -> list[Subject]:
    if not state.open:
        raise Conflict(
            f"incident {state.number} is already closed; set accept_unproven on each monitor"
        )
    unproven = [
        subject
        for subject in subjects
        if subject.trouble is AlertType.UNPROVEN and subject.recovered_at is None
    ]
    if monitors := [subject for subject in unproven if subject.kind is SubjectKind.MONITOR]:
        return monitors
    if unproven:
        raise Conflict(
            f"incident {state.number} is about jobs, and only a monitor can accept unproven runs; "
            "remove the cause, or pause the jobs"
        )
    raise Conflict(
        f"incident {state.number} is not about unproven runs; acknowledge or close it instead"
    )
