"""The channels of an incident: those of its subjects, its escalation, and fallbacks."""

from collections.abc import Mapping

from msgspec.structs import replace

from tocsin.domain.alerts.incident_review import find_escalation_time
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.instant import Millis


def select_channels(
    state: IncidentState, policy: AlertPolicy, errors: Mapping[str, str], now: Millis
) -> IncidentState:
    """Choose the channels to notify about an incident, adding fallbacks if all have ``errors``.

    Also starts the reminder and escalation timers, which count from the first message.
    """
    if not state.open:
        return state
    route = () if state.muted else policy.resolve_channels(state.route or None)
    channels = list(dict.fromkeys((*route, *escalation_channels(state, policy))))
    while (
        channels and errors.keys() >= set(channels) and (more := policy.fallback_channels(channels))
    ):
        channels += more
    earlier = set(state.channels) - set(state.held_channels)
    held = tuple(name for name in channels if name not in earlier) if state.silenced else ()
    if not state.silenced:
        if state.escalate_from is None:
            state = replace(state, escalate_from=now)
        if channels and state.notified_at is None:
            state = replace(state, notified_at=now)
    return replace(
        state,
        channels=tuple(channels),
        held_channels=held,
        unreached=tuple((name, errors[name]) for name in channels if name in errors),
        undeliverable=errors.keys() >= set(channels) if channels else not state.muted,
        escalate_at=find_escalation_time(state),
    )


def escalation_channels(state: IncidentState, policy: AlertPolicy) -> tuple[str, ...]:
    """Return the channels that the incident has been escalated to."""
    return () if state.escalated_at is None else policy.resolve_channels(state.escalate_to)
