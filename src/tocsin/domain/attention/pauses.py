"""What has been switched off for so long that it may be forgotten."""

from collections.abc import Sequence
from dataclasses import dataclass

from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.incident_title import MAX_NAMES
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.attention.items import AttentionItem, AttentionKind, Named, as_named
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState

LISTED_AFTER: Millis = 7 * DAY
ENDS_SOON: Millis = 31 * DAY
"""A pause that ends by itself within this time needs no reminder."""

SILENCE = "silence"


@dataclass(frozen=True, kw_only=True, slots=True)
class Pause:
    """The pause of a job or monitor, or a silence."""

    subject: Named
    since: Millis
    until: Millis | None

    def is_long(self, now: Millis) -> bool:
        """Whether it has lasted a week, and has no end in the next month."""
        has_end = self.until is not None and self.until <= now + ENDS_SOON
        return self.since <= now - LISTED_AFTER and not has_end


def find_monitor_pause(monitor: Monitor, state: MonitorState) -> Pause | None:
    """Return a paused monitor's pause, unless it never ran or its scheduler no longer has it.

    Retiring a host removes all its entries.
    """
    has_run = state.began_at or state.succeeded_at or state.failed_at or state.ended
    if not has_run or (monitor.entry and monitor.entry.removed_at):
        return None
    return Pause(subject=as_named(monitor), since=state.since, until=state.wait_until)


def find_silence_pause(silence: Silence, created_at: Millis) -> Pause | None:
    """Return a silence as a pause, unless it is recurring."""
    if silence.recurring is not None:
        return None
    return Pause(
        subject=Named(SILENCE, f"{SILENCE}/{silence.name}", silence.name),
        since=max(created_at, silence.starts_at or 0),
        until=silence.ends_at,
    )


def paused_item(pauses: Sequence[Pause]) -> AttentionItem:
    """Build the one item for long pauses, which are in order. No rule or silence applies to it."""
    return AttentionItem(
        kind=AttentionKind.PAUSED,
        id="paused",
        severity=Severity.INFO,
        subjects=tuple(pause.subject for pause in pauses[:MAX_NAMES]),
        more=max(0, len(pauses) - MAX_NAMES),
        problem="paused",
        count=len(pauses),
        since=pauses[0].since,
    )
