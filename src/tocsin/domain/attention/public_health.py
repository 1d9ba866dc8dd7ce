"""What the status page and the badges show of the health that the lists show."""

from collections import Counter
from typing import NamedTuple

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.alerts.kinds import find_kind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, MonitorSpec
from tocsin.domain.monitors.state import MonitorState

_NARROWED = {Health.DOWN: Health.DOWN, Health.LATE: Health.LATE, Health.UNKNOWN: Health.LATE}


class PublicHealth(NamedTuple):
    """A monitor's health, for people who see neither its reason nor its incident."""

    health: Health
    status: Health
    """Up, late or down, for the formats that have only these words."""
    has_failed: bool = False
    """Whether it is paused, and its last result is a failure."""

    @classmethod
    def of(cls, health: Health) -> PublicHealth:
        """Return the public health of a monitor about which there is no more to say."""
        return cls(health, _NARROWED.get(health, Health.UP))


def publish_health(spec: MonitorSpec, state: MonitorState, now: Millis) -> PublicHealth:
    """Return a monitor's public health, which is that of the lists.

    A new monitor that has missed its first run is down. Where there is no word for unknown, that is
    late, down while it alerts, and up if its owner accepts such results.
    """
    health, earlier = state.health_at(now), state.unresolved
    if state.alerting:
        return PublicHealth(Health.DOWN if health is Health.NEW else health, Health.DOWN)
    is_overdue = state.due_at is not None and state.due_at < now
    if health is Health.UNKNOWN and is_accepted(spec, state) and not is_overdue:
        return PublicHealth(health, Health.UP)
    trouble = earlier.trouble if health is Health.PAUSED and earlier else None
    has_failed = find_kind(SubjectKind.MONITOR, trouble).is_failure
    return PublicHealth.of(health)._replace(has_failed=has_failed)


def is_accepted(spec: MonitorSpec, state: MonitorState) -> bool:
    """Whether an accepted result is the only reason why a monitor is unknown."""
    has_other_reason = (
        state.trouble or state.unproven or state.unresolved or state.source_silent_since
    )
    return (
        any(spec.waivers.values())
        and bool(state.no_result)
        and not (state.misses or has_other_reason)
    )


def format_status_headline(counted: Counter[PublicHealth]) -> str:
    """Sum up monitors by the worst that is true of any of them."""
    states = {
        "down": sum(count for own, count in counted.items() if own.health is Health.DOWN),
        "unknown": sum(
            count
            for own, count in counted.items()
            if own.health is Health.UNKNOWN and own.status is not Health.UP
        ),
        "paused after a failure": sum(count for own, count in counted.items() if own.has_failed),
    }
    for state, count in states.items():
        if count:
            return f"{count:,} of {counted.total():,} {'is' if count == 1 else 'are'} {state}"
    return "Everything works" if counted else "No monitors yet"
