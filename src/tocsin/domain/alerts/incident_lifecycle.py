"""How an open incident changes with time, with the configuration, and by user actions."""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.incident import Closing, Severity, Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.rules_and_silences import SEVERITY_RANK, Alert, AlertPolicy, Rule
from tocsin.domain.alerts.second_chance import end_waits
from tocsin.domain.instant import DAY, HOUR, Millis

ACKNOWLEDGED_FOR: Millis = DAY
"""How long an acknowledgement suspends reminders and escalation."""

ONE_OFF_EXPIRY: Millis = DAY
"""How long the incident of a one-off job or monitor stays open."""

REVIEW_INTERVAL: Millis = HOUR
"""The maximum time between two checks of an open incident against the alert configuration."""


def acknowledge_incident(
    state: IncidentState, now: Millis, *, by: str, note: str | None = None
) -> IncidentState:
    """Record that a user is handling the incident."""
    first = state.first_acknowledged_at or state.acknowledged_at or now
    return replace(
        state,
        acknowledged_at=now,
        acknowledged_by=by,
        acknowledged_note=note,
        first_acknowledged_at=first,
        updated_at=now,
    )


def record_relapse(state: IncidentState, before: Subject, after: Subject) -> IncidentState:
    """Adjust a closed incident's ``relapse_offset`` when one of its subjects fails again.

    ``before`` and ``after`` are the subject's old and new entries in the incident. The time between
    the recovery and the new failure is subtracted from the downtime. If the incident has only this
    subject, the time that it was down before the incident opened is added, because the new entry no
    longer records that.
    """
    alone, opened = state.subjects == 1, state.opened_at
    recovered = (before.recovered_at if alone else state.closed_at) or after.since
    forgotten = min(after.since, opened) - min(before.since, opened) if alone else 0
    offset = max(0, forgotten) - max(0, after.since - recovered)
    return replace(state, relapse_offset=state.relapse_offset + offset)


def close_incident(
    state: IncidentState,
    closing: Closing,
    now: Millis,
    *,
    by: str | None = None,
    note: str | None = None,
) -> IncidentState:
    """Close the incident. ``by`` names the person whose action closes it, if any."""
    return replace(
        state,
        closed_at=now,
        updated_at=now,
        closing=closing,
        closed_by=by,
        closed_note=note,
        undeliverable=False,
        escalate_at=None,
        expires_at=None,
    )


def close_manually(
    state: IncidentState, now: Millis, *, by: str | None = None, note: str | None = None
) -> IncidentState:
    """Close the incident at a user's request. The next failure opens a new incident."""
    return close_incident(state, Closing.BY_HAND, now, by=by, note=note)


def raise_severity(state: IncidentState, severity: Severity) -> IncidentState:
    """Raise the incident to ``severity`` if that is higher, which clears any acknowledgement."""
    if SEVERITY_RANK[severity] <= SEVERITY_RANK[state.severity]:
        return state
    return replace(state, severity=severity, acknowledged_at=None, acknowledged_by=None)


def apply_rules(state: IncidentState, rules: Sequence[Rule]) -> IncidentState:
    """Copy the reminder, escalation and recovery settings of alert rules to an incident.

    With several rules, the shortest delays and all escalation channels apply.
    """
    delays = [rule.escalate_after for rule in rules if rule.escalate_after is not None]
    targets = tuple(dict.fromkeys(name for rule in rules for name in rule.escalate_to))
    new_targets = not set(targets) <= set(state.escalate_to)
    return replace(
        state,
        notify_recovery=any(rule.recovered for rule in rules),
        remind=min((rule.remind for rule in rules if rule.remind is not None), default=None),
        escalate_after=min(delays, default=None),
        escalate_to=targets,
        escalated_at=None if new_targets else state.escalated_at,
    )


def review_incident(state: IncidentState, alerts: Sequence[Alert], now: Millis) -> IncidentState:
    """Refresh an open incident from its alerts; apply any due reminder, escalation or expiry."""
    if state.route is None:
        state = _upgrade_legacy_state(state)
    if alerts:
        state = _update_from_alerts(state, alerts, now)
    state = end_waits(state, [alert.subject for alert in alerts], now)
    if state.silenced:
        return state
    if state.expires_at is not None and state.expires_at <= now:
        paused = any(alert.subject.paused_by_rule for alert in alerts)
        if not (paused or (state.undeliverable and state.channels)):
            return close_incident(state, Closing.EXPIRED, now)
        state = replace(state, expires_at=now + ONE_OFF_EXPIRY)
    remind_at, escalate_at = _remind_at(state), _escalate_at(state)
    # Subjects that wait cause no escalation, and no reminder that people would get.
    all_wait = bool(alerts) and all(alert.subject.waits_at(now) for alert in alerts)
    if remind_at is not None and remind_at <= now:
        is_skipped = (all_wait and not state.is_held) or _is_healing(state, alerts)
        reminded_at = state.reminded_at if is_skipped else now
        state = replace(state, reminded_at=reminded_at, notified_at=now)
    if escalate_at is not None and escalate_at <= now:
        if all_wait:
            return replace(state, escalate_from=now)
        state = replace(state, escalated_at=now, notified_at=now)
    return state


def select_channels(
    state: IncidentState, policy: AlertPolicy, errors: Mapping[str, str], now: Millis
) -> IncidentState:
    """Choose the channels to notify about an incident, adding fallbacks if all have ``errors``.

    Also starts the reminder and escalation timers, which count from the first message.
    """
    if not state.open or state.route is None:
        return state
    route = () if state.muted else policy.resolve_channels(state.route or None)
    channels = list(dict.fromkeys((*route, *escalation_channels(state, policy))))
    while (
        channels and errors.keys() >= set(channels) and (more := policy.fallback_channels(channels))
    ):
        channels += more
    if not state.silenced:
        if state.escalate_from is None:
            state = replace(state, escalate_from=now)
        if channels and state.notified_at is None:
            state = replace(state, notified_at=now)
    return replace(
        state,
        channels=tuple(channels),
        unreached=tuple((name, errors[name]) for name in channels if name in errors),
        undeliverable=errors.keys() >= set(channels) if channels else not state.muted,
        escalate_at=_escalate_at(state),
        legacy_pending=None,
    )


def escalation_channels(state: IncidentState, policy: AlertPolicy) -> tuple[str, ...]:
    """Return the channels that the incident has been escalated to."""
    return () if state.escalated_at is None else policy.resolve_channels(state.escalate_to)


def next_review_time(state: IncidentState, policy: AlertPolicy, now: Millis) -> Millis:
    """Return when an open incident must next be checked for reminders, escalation or expiry."""
    if state.route is None:
        return now
    times = [now + REVIEW_INTERVAL, policy.next_silence_change(now), state.release_at]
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
            state = raise_severity(state, alert.severity)
    if state.silenced and active and state.expires_at is not None:
        state = replace(state, expires_at=now + ONE_OFF_EXPIRY)
    if state.last_join_down is not None:
        state = replace(state, last_join_down=max(alert.subject.joined for alert in alerts))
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


def _upgrade_legacy_state(state: IncidentState) -> IncidentState:
    """Fill in the fields that are missing from an incident stored by version 0.1."""
    started = state.notified_at is not None
    escalated = started and state.escalate_to and state.escalate_at is None
    return replace(
        state,
        route=state.channels,
        escalate_from=(state.escalate_from or state.opened_at) if started else None,
        escalated_at=0 if escalated else None,
    )


def _remind_at(state: IncidentState) -> Millis | None:
    if state.remind is None or state.notified_at is None:
        return None
    return _postpone_if_acknowledged(state, state.notified_at + state.remind)


def _escalate_at(state: IncidentState) -> Millis | None:
    start, delay = state.escalate_from, state.escalate_after
    if start is None or delay is None or state.escalated_at is not None:
        return None
    return _postpone_if_acknowledged(state, start + delay)


def _postpone_if_acknowledged(state: IncidentState, time: Millis) -> Millis:
    acknowledged = state.acknowledged_at
    return time if acknowledged is None else max(time, acknowledged + ACKNOWLEDGED_FOR)
