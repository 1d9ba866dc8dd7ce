"""Which open incident a subject joins when it goes down."""

from dataclasses import replace

from tocsin.domain.alerts.detection.blocked_runs import upstream_key
from tocsin.domain.alerts.detection.safety_net import is_net_cause
from tocsin.domain.alerts.grouping.common_causes import is_bare_status
from tocsin.domain.alerts.grouping.known_incidents import KnownIncidents
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_lifecycle import apply_rules
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.routing import Alert
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.instant import HOUR, MINUTE, Millis

MAX_SUBJECTS = 10_000
"""The maximum number of jobs and monitors in an incident. One transaction reads them all."""

JOIN_WINDOW: Millis = 5 * MINUTE
JOIN_WINDOW_AFTER_RECOVERY: Millis = 30 * MINUTE
LONGEST_OUTAGE: Millis = 6 * HOUR


def choose_by_cause(
    known: KnownIncidents, signal: Signal, info: SubjectInfo, alert: Alert
) -> IncidentState | None:
    """Choose an incident about a parent or an offline runner that keeps runs from starting.

    - A job whose run waits joins its parent's incident, or that of other jobs that wait for the
      same parent.
    - A parent that goes down joins the incident of the jobs that already wait for it.
    - A job that lacks its runner joins that runner's incident.
    """
    of_parents = [state for key in signal.blocked_by if (state := known.find_open(key))]
    candidates = [*of_parents, *filter(None, map(known.find_open, signal.offline_runners))]
    for parent_id in (*signal.blocked_by, info.id):
        candidates += known.list_by_cause(info.namespace, upstream_key(parent_id))
    for state in candidates:
        # An acknowledged incident normally takes no new subjects. Whoever acknowledged a parent has
        # also acknowledged the runs that wait for it.
        offered = replace(state, acknowledged_at=None) if state in of_parents else state
        if state.subjects < MAX_SUBJECTS and can_join_incident(offered, alert):
            return state
    return None


def choose_by_outage(
    known: KnownIncidents,
    info: SubjectInfo,
    alert: Alert,
    cause: str | None,
    *,
    previous: IncidentState | None,
    now: Millis,
) -> tuple[IncidentState | None, str | None]:
    """Choose an incident about the same outage, and the grouping key for a new one.

    ``previous`` is the open incident from which the subject has just recovered, if any.
    """
    kind, candidates = kind_of(alert.subject), []
    if previous is not None and (
        not kind.counts_runs or _can_share(previous, info, alert, now, is_relapse=True)
    ):
        candidates.append(previous)
    parent = None if info.parent is None else known.find_open(info.parent)
    if parent is not None and not (kind.is_net_warning or is_net_cause(parent.cause)):
        candidates.append(parent)
        # If the monitor cannot join its parent's incident, this key puts it into one incident with
        # the parent's other monitors, for as long as the parent is down.
        cause = info.parent_grouping_key
        candidates += known.list_by_cause(info.namespace, str(cause))
    elif cause is not None:
        same_cause = known.list_by_cause(info.namespace, cause)
        candidates += (state for state in same_cause if _can_share(state, info, alert, now))
    for state in candidates:
        fits = state.subjects < MAX_SUBJECTS or known.is_member(info.id, state)
        if fits and can_join_incident(state, alert):
            return state, cause
    return None, cause


def _can_share(
    state: IncidentState, info: SubjectInfo, alert: Alert, now: Millis, *, is_relapse: bool = False
) -> bool:
    """Whether an incident is about the same outage as an alert."""
    subject, kind = alert.subject, kind_of(alert.subject)
    if kind.joins_quietly and alert.severity is not state.severity:
        return False
    origins = info.origins(state.cause, subject)
    if is_bare_status(state.cause) and set(origins).isdisjoint(state.origins):
        return False
    return (state.expires_at is not None) is info.one_off and (
        kind.joins_at_any_time or is_same_outage(state, subject, now, is_relapse=is_relapse)
    )


def can_join_incident(state: IncidentState, alert: Alert) -> bool:
    """Whether nobody has acknowledged an incident, and it has an alert's very channels and rule."""
    return (
        state.open
        and is_net_cause(state.cause) is kind_of(alert.subject).is_net_warning
        and state.acknowledged_at is None
        and state.silenced is alert.silenced
        and state.muted is alert.muted
        and set(alert.channels) == set(state.route)
        and apply_rules(state, [alert.rule]) == state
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
