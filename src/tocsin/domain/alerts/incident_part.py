"""The state of an incident for somebody who may see only some of its subjects."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.incident import Closing, Subject
from tocsin.domain.alerts.incident_lifecycle import close_incident
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.instant import FOREVER, Millis


def limit_to_subjects(state: IncidentState, visible: Sequence[Subject]) -> IncidentState:
    """Return an incident with the counts, times and closing of its ``visible`` subjects alone.

    It opens with the first of them, and closes with the last. The result is never stored.
    """
    down = sum(subject.is_down for subject in visible)
    counted = replace(state, subjects=len(visible), down=down)
    if len(visible) >= state.subjects:
        return counted
    part = replace(
        counted,
        opened_at=find_opening(state, visible),
        relapse_offset=-_measure_healthy_time(visible),
    )
    if down:
        return part
    last = max(visible, key=lambda subject: subject.recovered_at or 0)
    if last.set_aside and state.closed_at == last.recovered_at:
        return part  # A subject does not record why it was set aside, but the incident does.
    closed_at = max(part.opened_at, last.recovered_at or 0)
    closed = close_incident(part, Closing.RECOVERED, closed_at, by=last.marked_by)
    return replace(closed, dismissal=_find_dismissal(last))


def find_opening(state: IncidentState, visible: Sequence[Subject]) -> Millis:
    """Return when an incident began for some of its subjects."""
    return max(state.opened_at, min(subject.since for subject in visible))


def _find_dismissal(last: Subject) -> Closing | None:
    """Return what has ended a subject's problem, if that was no recovery."""
    if not last.set_aside:
        return None
    return Closing.SUPERSEDED if last.is_superseded else Closing.PAUSED


def _measure_healthy_time(subjects: Sequence[Subject]) -> Millis:
    """Add up the gaps between the first failure and the last, in which no subject was down."""
    stretches = sorted((subject.since, subject.recovered_at or FOREVER) for subject in subjects)
    healthy, down_until = 0, stretches[0][0]
    for start, end in stretches:
        healthy += max(0, start - down_until)
        down_until = max(down_until, end)
    return healthy
