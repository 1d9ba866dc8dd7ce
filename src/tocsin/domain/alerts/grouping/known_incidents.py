"""The incidents that a transaction has loaded, with the changes that it has made to them."""

from collections import defaultdict
from collections.abc import Iterable

from msgspec.structs import replace

from tocsin.domain.alerts.grouping.common_causes import add_origins
from tocsin.domain.alerts.incident import Closing, Subject
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.subject_order import track_worst
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.instant import Millis


class KnownIncidents:
    """Finds incidents by subject and by cause, and collects those that must be saved."""

    def __init__(
        self, states: Iterable[IncidentState], memberships: Iterable[IncidentMembership]
    ) -> None:
        self.changed: dict[str, IncidentState] = {}
        self.changed_memberships: dict[tuple[str, str], IncidentMembership] = {}
        self._states = {state.id: state for state in states}
        self._by_cause: defaultdict[tuple[str, str | None], list[str]] = defaultdict(list)
        for state in self._states.values():
            self._by_cause[state.namespace, state.cause].append(state.id)
        self._entries: defaultdict[str, dict[str, Subject]] = defaultdict(dict)
        """By the id of the subject, and then of the incident."""
        for membership in memberships:
            self._entries[membership.subject.id][membership.incident_id] = membership.subject

    def find_open(self, subject_id: str) -> IncidentState | None:
        """Return the open incident in which a subject is down, if any."""
        for incident_id, subject in self._entries[subject_id].items():
            if subject.is_down and self._states[incident_id].open:
                return self._states[incident_id]
        return None

    def find_recent(self, info: SubjectInfo, now: Millis) -> IncidentState | None:
        """Return the incident from which a subject recently recovered, if any."""
        history = [
            (subject.recovered_at or self._states[incident_id].updated_at, incident_id)
            for incident_id, subject in self._entries[info.id].items()
            if not subject.set_aside
        ]
        if not history:
            return None
        left_at, incident_id = max(history)
        state = self._states[incident_id]
        recent = now - left_at <= info.reopen_within
        fits = state.namespace == info.namespace and state.closing in {None, Closing.RECOVERED}
        return state if recent and fits else None

    def list_by_cause(self, namespace: str, cause: str) -> list[IncidentState]:
        """Return the incidents with a grouping key."""
        return [self._states[incident_id] for incident_id in self._by_cause[namespace, cause]]

    def is_member(self, subject_id: str, state: IncidentState) -> bool:
        """Whether a subject is in an incident, or has been."""
        return state.id in self._entries[subject_id]

    def get_entry(self, subject_id: str, state: IncidentState) -> Subject:
        """Return the entry of a member of an incident."""
        return self._entries[subject_id][state.id]

    def save(
        self, state: IncidentState, subject: Subject, now: Millis, *, visible: bool = True
    ) -> None:
        """Record a changed entry with its incident. Channels show only a ``visible`` change."""
        if subject.failure_key and subject.failure_key not in state.failure_keys:
            keys = add_origins(state.failure_keys, (subject.failure_key,))
            state = replace(state, failure_keys=keys)
        revision = state.revision + 1 if visible else state.revision
        worst = track_worst(state.worst, subject)
        state = replace(state, updated_at=now, revision=revision, worst=worst)
        if state.id not in self._states:
            self._by_cause[state.namespace, state.cause].append(state.id)
        self._states[state.id] = self.changed[state.id] = state
        self._entries[subject.id][state.id] = subject
        membership = IncidentMembership(incident_id=state.id, subject=subject)
        self.changed_memberships[state.id, subject.id] = membership
