"""The deadlines of a source's monitors, which apply only after the source has been in contact.

Until then, the report may not have been sent yet, or the entry may no longer exist.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Outage
from tocsin.domain.monitors.transitions import next_check, set_health
from tocsin.domain.sources.model import OFFLINE_AFTER, Source
from tocsin.domain.sources.restarts import count_from_restart

SILENT_RECHECK: Millis = 10 * MINUTE
"""Only a safeguard: ``restore_health`` has postponed deadlines checked at once."""


def hold_deadline(source: Source | None, deadline: Millis, now: Millis) -> Millis:
    """Return a deadline, or, if it has passed but is postponed, when to check it again."""
    if source is None or not source.deadlines_until < deadline <= now:
        return deadline
    wait = source.interval if source.is_silent(now) else source.interval // 3
    return now + max(wait, SECOND)


def hold_standby(
    source: Source | None, deadline: Millis, outages: Sequence[Outage], now: Millis
) -> Millis:
    """Like ``hold_deadline``, but a scheduler that stays silent has stopped, and needs a standby.

    A source with a cursor watches from outside. Its scheduler may be running the job unobserved.
    """
    if source is not None and source.cursor is None:
        silent_since = max([source.seen_at, *(outage.end for outage in outages)])
        if now - silent_since > OFFLINE_AFTER * source.interval:
            return deadline
    return hold_deadline(source, deadline, now)


def check_released_deadlines(
    check: Callable[[Monitor, MonitorState, Millis, Sequence[Outage]], MonitorUpdate],
    source: Source | None,
    monitor: Monitor,
    state: MonitorState,
    *,
    now: Millis,
    outages: Sequence[Outage],
) -> MonitorUpdate:
    """Apply ``check`` up to the instant that the monitor's source, if any, has released."""
    if source is None or state.health is Health.PAUSED:
        return check(monitor, state, now, outages)
    if postponed := count_from_restart(source, monitor, state, now):
        state = postponed.state
    state = replace(state, check_at=next_check(monitor.spec, state))
    update = check(monitor, state, min(now, source.deadlines_until), outages)
    if (deadline := update.state.check_at) is None or deadline > now:
        return update
    is_marked = source.shows_unknown and source.is_silent(now)
    check_at = now + SILENT_RECHECK if is_marked else hold_deadline(source, deadline, now)
    return replace(update, state=replace(update.state, check_at=check_at))


def mark_unknown(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate | None:
    """Show that a healthy monitor's source is silent; ``None`` if nothing changes."""
    if state.health is not Health.UP:
        return None
    update = set_health(monitor, state, state, Health.UNKNOWN, now, detail="its source is silent")
    return replace(update, state=replace(update.state, source_silent_since=update.state.since))


def restore_health(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate | None:
    """Undo ``mark_unknown`` unless the health has changed since; ``None`` if nothing changes."""
    after = replace(state, source_silent_since=None, check_at=next_check(monitor.spec, state))
    if (
        state.health is Health.UNKNOWN
        and state.source_silent_since == state.since
        and not state.trouble
    ):
        return set_health(monitor, state, after, Health.UP, now, detail="its source has returned")
    return None if after == state else MonitorUpdate(state=after)
