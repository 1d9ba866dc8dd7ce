"""The pauses and removals of a source's entries."""

from collections import defaultdict
from collections.abc import Iterable

from msgspec.structs import replace

from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.pauses_and_edits import apply_edit, pause, resume
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.sources.model import Removal

ESTABLISHED_AFTER = 240
"""Intervals. The removal of a younger entry is probably a rollback, and is not announced."""

MAX_REMOVALS = 20
MAX_REMOVED_KEYS = 10


def apply_entry(
    before: Monitor, after: Monitor, state: MonitorState, now: Millis
) -> tuple[Monitor, MonitorUpdate]:
    """Apply a source's edit. Disabling an entry pauses it, and a user's own pause outlasts that."""
    entry = after.entry
    assert entry is not None  # noqa: S101  # a source edits it
    was_active = before.entry is None or before.entry.is_active
    if was_active and not entry.is_active:
        if state.health is Health.PAUSED:
            after = replace(after, entry=replace(entry, user_pause=state.wait_until or MAX_INSTANT))
        return after, pause(after, state, now, until=None, by=f"the source {entry.source}")
    update = apply_edit(after, before.spec, state, now)
    if was_active or not entry.is_active or state.health is not Health.PAUSED:
        return after, update
    after, until = replace(after, entry=replace(entry, user_pause=None)), entry.user_pause
    if until is None or until <= now:
        return after, update.followed_by(resume(after, update.state, now))
    until = None if until == MAX_INSTANT else until
    return after, update.followed_by(pause(after, update.state, now, until=until))


def set_user_pause(monitor: Monitor, until: Millis | None) -> Monitor | None:
    """Record a user's pause or resume for when an entry is active again; ``None`` if it is now."""
    if monitor.entry is None or monitor.entry.is_active:
        return None
    return replace(monitor, entry=replace(monitor.entry, user_pause=until))


def is_settled_by_user(monitor: Monitor, state: MonitorState) -> bool:
    """Whether a user has paused an untranslatable entry's monitor, or given it a schedule."""
    if (entry := monitor.entry) is None:
        return monitor.spec.schedule is not None
    is_paused = state.health is Health.PAUSED and (entry.is_active or bool(entry.user_pause))
    return is_paused or (monitor.spec.schedule is not None and "schedule" not in entry.fields)


def list_removals(monitors: Iterable[Monitor], interval: Millis) -> tuple[Removal, ...]:
    """Return the newest removals of established entries, oldest first."""
    keys: defaultdict[Millis, list[str]] = defaultdict(list)
    for monitor in monitors:
        at = None if monitor.entry is None else monitor.entry.removed_at
        if monitor.entry and at and at - monitor.created_at >= ESTABLISHED_AFTER * interval:
            keys[at].append(monitor.entry.key)
    return tuple(
        Removal(at=at, count=len(keys[at]), keys=tuple(sorted(keys[at])[:MAX_REMOVED_KEYS]))
        for at in sorted(keys)[-MAX_REMOVALS:]
    )
