"""Whether an alert fits into an open incident, and what it changes there."""

from dataclasses import replace

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_lifecycle import (
    raise_severity,
)
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.rules_and_silences import (
    SEVERITY_RANK,
    Alert,
)
from tocsin.domain.alerts.safety_net import (
    is_net_cause,
)
from tocsin.domain.instant import HOUR, MINUTE, Millis

JOIN_WINDOW: Millis = 5 * MINUTE
JOIN_WINDOW_AFTER_RECOVERY: Millis = 30 * MINUTE
LONGEST_OUTAGE: Millis = 6 * HOUR


def outranks(before: Subject, new: Subject) -> bool:
    """Whether an incident keeps showing a subject's problem ``before`` instead of ``new``."""
    old_rank, new_rank = (SEVERITY_RANK[kind_of(version).severity] for version in (before, new))
    # Keep showing a failure and its error, which say more than a later problem such as a missed
    # run. For a job, also keep any problem that is more severe than the new problem.
    return kind_of(before).is_failure or (new.kind is SubjectKind.JOB and old_rank > new_rank)


def note_missed_run(before: Subject, new: Subject) -> Subject:
    """Return the entry of a failure that outranks ``new``, with the runs that were missed since.

    Otherwise somebody who has fixed the error would wait for a run that does not come.
    """
    if not kind_of(before).is_failure or new.trouble is not AlertType.MISSED:
        return before
    if before.missed_since is None and new.since <= before.last_at:
        return before
    return replace(before, missed_since=before.missed_since or new.since, missed_at=new.last_at)


def can_join_incident(state: IncidentState, alert: Alert) -> bool:
    """Whether an alert can join an incident without losing a message, reminder or escalation."""
    rule = alert.rule
    escalation = state.escalate_after, state.escalate_to
    return (
        state.open
        and is_net_cause(state.cause) is kind_of(alert.subject).is_net_warning
        and state.acknowledged_at is None
        and state.silenced is alert.silenced
        and state.muted is alert.muted
        and rule.remind in {None, state.remind}
        and (not rule.escalate_to or escalation == (rule.escalate_after, rule.escalate_to))
        and (state.notify_recovery or not rule.recovered)
    )


def is_same_outage(
    state: IncidentState, subject: Subject, now: Millis, *, is_relapse: bool = False
) -> bool:
    """Whether a new problem continues the outage of an incident, instead of being a second one.

    - Within five minutes of the last subject that joined, it does.
    - Later, a job must have failed on the same host and with the same status or error. What has
      no such key must be a relapse within ``reopen_within``.
    - The incident must then be less than six hours old.
    - A recovery suggests that the outage is over, so after one the last subject must have joined
      within thirty minutes.
    """
    since_join = now - state.joined_at
    if since_join <= JOIN_WINDOW:
        return True
    is_same = subject.failure_key in state.failure_keys if subject.failure_key else is_relapse
    is_over = state.has_recovery and since_join > JOIN_WINDOW_AFTER_RECOVERY
    return is_same and now - state.opened_at < LONGEST_OUTAGE and not is_over


def merge_alert(state: IncidentState, alert: Alert) -> IncidentState:
    """Add the severity and the channels of an alert to an incident."""
    state = raise_severity(state, alert.severity)
    if state.route is not None:
        state = replace(state, route=tuple(dict.fromkeys((*state.route, *alert.channels))))
    return state if alert.silenced else replace(state, silenced_until=None)
