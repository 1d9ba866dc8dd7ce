"""The review of an open incident, which applies the present configuration and the timers."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.announcements.cache import cache_announcements
from tocsin.domain.alerts.announcements.decision import IncidentFacts
from tocsin.domain.alerts.incident import Closing
from tocsin.domain.alerts.incident_lifecycle import (
    ONE_OFF_EXPIRY,
    apply_rules,
    close_incident,
    raise_severity,
)
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.routing import Alert, AlertPolicy
from tocsin.domain.instant import DAY, HOUR, Millis

ACKNOWLEDGED_FOR: Millis = DAY
"""How long an acknowledgement suspends reminders and escalation."""

REVIEW_INTERVAL: Millis = HOUR
"""The maximum time between two checks of an open incident against the alert configuration."""


def review_incident(facts: IncidentFacts, alerts: Sequence[Alert]) -> IncidentState:
    """Refresh an open incident from all its subjects, and the alerts of those that are down.

    Also applies any due reminder, escalation or expiry. An incident does not expire while it is
    silenced or reaches no channel, since nobody has heard of it, or while a rule has paused a job.
    """
    state, now = facts.state, facts.now
    if alerts:
        state = _update_from_alerts(state, alerts, now)
    state = cache_announcements(replace(facts, state=state))
    if state.silenced:
        return state
    if state.expires_at is not None and state.expires_at <= now:
        paused = any(alert.subject.paused_by_rule for alert in alerts)
        if not (paused or (state.undeliverable and state.channels)):
            return close_incident(state, Closing.EXPIRED, now)
        state = replace(state, expires_at=now + ONE_OFF_EXPIRY)
    remind_at, escalate_at = _remind_at(state), find_escalation_time(state)
    # Subjects that wait cause no escalation, and no reminder that people would get.
    if remind_at is not None and remind_at <= now:
        is_skipped = (state.all_wait and not state.is_unannounced) or _is_healing(state, alerts)
        reminded_at = state.reminded_at if is_skipped else now
        state = replace(state, reminded_at=reminded_at, notified_at=now)
    if escalate_at is not None and escalate_at <= now:
        if state.all_wait:
            return replace(state, escalate_from=now)
        state = replace(state, escalated_at=now, notified_at=now)
    return state


def next_review_time(state: IncidentState, policy: AlertPolicy, now: Millis) -> Millis:
    """Return when an open incident must next be checked for reminders, escalation or expiry."""
    times = [now + REVIEW_INTERVAL, policy.next_silence_change(now), state.wait_ends_at]
    if not state.silenced:
        times += [state.expires_at, state.escalate_at, _remind_at(state)]
    elif (state.silenced_until or 0) > now:
        times.append(state.silenced_until)
    return min(time for time in times if time is not None)


def _update_from_alerts(
    state: IncidentState, alerts: Sequence[Alert], now: Millis
) -> IncidentState:
    active = [alert for alert in alerts if not alert.silenced]
    for alert in active:
        if alert.meets_rule:
            state = raise_severity(state, alert)
    if state.silenced and active and state.expires_at is not None:
        state = replace(state, expires_at=now + ONE_OFF_EXPIRY)
    return replace(
        apply_rules(state, [alert.rule for alert in active or alerts]),
        route=tuple(dict.fromkeys(name for alert in active or alerts for name in alert.channels)),
        muted=all(alert.muted for alert in active or alerts),
        silenced_until=None if active else min(alert.silenced_until or 0 for alert in alerts),
    )


def _is_healing(state: IncidentState, alerts: Sequence[Alert]) -> bool:
    """Whether it only warns of too many bad runs, with none since a reminder was last due.

    Nobody can end such a warning sooner than further successes do.
    """
    since = state.notified_at or 0
    return bool(alerts) and all(
        kind_of(alert.subject).ends_by_share and alert.subject.last_at <= since for alert in alerts
    )


def _remind_at(state: IncidentState) -> Millis | None:
    if state.remind is None or state.notified_at is None:
        return None
    return _postpone_if_acknowledged(state, state.notified_at + state.remind)


def find_escalation_time(state: IncidentState) -> Millis | None:
    """Return when an incident escalates, unless it has already."""
    start, delay = state.escalate_from, state.escalate_after
    if start is None or delay is None or state.escalated_at is not None:
        return None
    return _postpone_if_acknowledged(state, start + delay)


def find_acknowledgement_end(state: IncidentState, now: Millis) -> Millis | None:
    """Return when an open incident's acknowledgement expires; ``None`` if none is in force."""
    if not state.open or state.acknowledged_at is None:
        return None
    end = state.acknowledged_at + ACKNOWLEDGED_FOR
    return end if now < end else None


def _postpone_if_acknowledged(state: IncidentState, time: Millis) -> Millis:
    acknowledged = state.acknowledged_at
    return time if acknowledged is None else max(time, acknowledged + ACKNOWLEDGED_FOR)
