"""The timeline of an incident: what happened to it and to its jobs and monitors, and who did it.

It is derived from the incident, its deliveries and the audit log, and is not stored.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import groupby

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.incident import Closing, Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.policy.codec import silence_from_json
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.executions.model import fire_time_from_id
from tocsin.domain.instant import FOREVER, MINUTE, SECOND, Millis, parse_instant
from tocsin.domain.jobs.model import Json
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.wording.alert_types import CLOSING_WORDS
from tocsin.domain.wording.subjects import get_subject_words

MERGE_WITHIN: Millis = MINUTE
"""Consecutive events that differ only in their subject are one event if they are this close."""

CLOSING_DELAY: Millis = SECOND
"""An audited action up to this long after an incident closed still belongs to its timeline.

The action that closed the incident may have a slightly later timestamp than the closing.
"""

MAX_SUMMARY_NAMES = 3


class IncidentEventKind(StrEnum):
    """What happened."""

    DOWN = "down"
    OPENED = "opened"
    NOTIFIED = "notified"
    NOTIFICATION_FAILED = "notification_failed"
    ACKNOWLEDGED = "acknowledged"
    SILENCED = "silenced"
    SILENCE_ENDED = "silence_ended"
    PAUSED = "paused"
    RESUMED = "resumed"
    SKIPPED = "skipped"
    CANCELLED = "cancelled"
    PURGED = "purged"
    TRIGGERED = "triggered"
    RETRIED = "retried"
    EDITED = "edited"
    DELETED = "deleted"
    RECOVERED = "recovered"
    CLOSED = "closed"


_Kind = IncidentEventKind

ACTIONS = {
    "incident.acknowledge": (_Kind.ACKNOWLEDGED, "Acknowledged"),
    "incident.close": (_Kind.CLOSED, "Closed"),
    "job.pause": (_Kind.PAUSED, "Paused {names}"),
    "job.resume": (_Kind.RESUMED, "Resumed {names}"),
    "job.skip": (_Kind.SKIPPED, "Skipped the next run of {names}"),
    "job.unskip": (_Kind.RESUMED, "Undid the skip of {names}"),
    "job.cancel": (_Kind.CANCELLED, "Cancelled {names}"),
    "job.trigger": (_Kind.TRIGGERED, "Triggered {runs} of {names}"),
    "job.backfill": (_Kind.RETRIED, "Started a backfill of {names}"),
    "job.cancel_backfill": (_Kind.CANCELLED, "Cancelled a backfill of {names}"),
    "job.update": (_Kind.EDITED, "Edited {names}"),
    "job.delete": (_Kind.DELETED, "Deleted {names}"),
    "execution.cancel": (_Kind.CANCELLED, "Cancelled {runs} of {names}"),
    "execution.retry": (_Kind.RETRIED, "Retried {runs} of {names}"),
    "monitor.pause": (_Kind.PAUSED, "Paused {names}"),
    "monitor.resume": (_Kind.RESUMED, "Resumed {names}"),
    "monitor.cancel": (_Kind.CANCELLED, "Stopped waiting for {names}"),
    "monitor.update": (_Kind.EDITED, "Edited {names}"),
    "monitor.delete": (_Kind.DELETED, "Deleted {names}"),
    "pool.pause": (_Kind.PAUSED, "Paused the pool {names}"),
    "pool.resume": (_Kind.RESUMED, "Resumed the pool {names}"),
    "pool.purge": (_Kind.PURGED, "Purged the pool {names}"),
    "pool.update": (_Kind.EDITED, "Edited the pool {names}"),
}
"""The audited actions that a timeline shows, each with the template of its summary."""

SILENCE_ACTIONS = ("silence.create", "silence.update", "silence.delete")


@dataclass(frozen=True, kw_only=True, slots=True)
class IncidentEvent:
    """One entry of an incident's timeline."""

    at: Millis
    kind: IncidentEventKind
    template: str
    names: tuple[str, ...] = ()
    """The jobs, monitors, pools or channels that it concerns."""
    count: int = 1
    """The number of events that were merged into this one."""
    by: str | None = None
    note: str | None = None
    detail: str | None = None
    label: str | None = None
    """The words for a ``detail`` that is an alert type or a ``Closing``."""
    until: Millis | None = None
    """The end of a silence or a job's pause."""

    @property
    def summary(self) -> str:
        """The event in a few words, such as ``Retried 6 runs of backup, export``."""
        names = ", ".join(self.names[:MAX_SUMMARY_NAMES])
        if len(self.names) > MAX_SUMMARY_NAMES:
            names += f" and {len(self.names) - MAX_SUMMARY_NAMES:,} more"
        runs = "a run" if self.count == 1 else f"{self.count:,} runs"
        return self.template.format(names=names, runs=runs)


def delivery_event(at: Millis, channel: str, message: str, error: str | None) -> IncidentEvent:
    """Return the event for an attempt to send a message of the type ``message`` to a channel."""
    if error is None:
        kind, template = _Kind.NOTIFIED, "Notified {names}"
    else:
        kind, template = _Kind.NOTIFICATION_FAILED, "Could not notify {names}"
    return IncidentEvent(
        at=at, kind=kind, template=template, names=(channel,), detail=error or message
    )


def build_timeline(
    state: IncidentState,
    subjects: Sequence[Subject],
    entries: Iterable[AuditEntry],
    deliveries: Iterable[IncidentEvent],
    calendars: Mapping[str, OpenDays],
) -> list[IncidentEvent]:
    """Return an incident's events, oldest first, from audit entries in any order.

    Of the actions after the incident closed, only retries of its runs and the ends of its silences
    are included. ``calendars`` has the business days of the calendars that recurring silences name,
    because the audit log does not record those days.
    """
    closed_at = state.closed_at or FOREVER
    actions: list[IncidentEvent] = []
    silences: set[str] = set()
    for entry in sorted(entries, key=lambda entry: entry.id):
        if entry.action in SILENCE_ACTIONS:
            event = _silence_event(entry, subjects, calendars)
        else:
            event = _action_event(entry)
        if event is None:
            continue
        if entry.at <= closed_at + CLOSING_DELAY:
            actions.append(replace(event, at=min(event.at, closed_at)))
            if event.kind is _Kind.SILENCED:
                silences.add(entry.subject.name)
        elif (event.kind is _Kind.SILENCE_ENDED and entry.subject.name in silences) or (
            event.kind is _Kind.RETRIED and fire_time_from_id(entry.subject.id or "") <= closed_at
        ):
            actions.append(event)
    opened = IncidentEvent(at=state.opened_at, kind=_Kind.OPENED, template="Opened")
    # Events of the same instant keep this order.
    events = [*_down_events(subjects), opened, *actions, *_recovery_events(subjects)]
    closing = state.closing_reason
    if closing is not None and not any(action.kind is _Kind.CLOSED for action in actions):
        detail = None if closing is Closing.BY_HAND else closing.replace("_", " ")
        label = detail and CLOSING_WORDS[closing].label.removeprefix("closed ")
        if state.host_stopped:
            detail, label = state.closed_note, None
        closed = IncidentEvent(at=closed_at, kind=_Kind.CLOSED, template="Closed")
        events.append(replace(closed, detail=detail, label=label))
    return list(_merge(sorted([*events, *deliveries], key=lambda event: event.at)))


def _down_events(subjects: Sequence[Subject]) -> Iterator[IncidentEvent]:
    for subject in subjects:
        yield IncidentEvent(
            at=subject.since,
            kind=_Kind.DOWN,
            template="{names} went down",
            names=(subject.name,),
            detail=subject.trouble.replace("_", " "),
            label=get_subject_words(subject).label,
        )


def _recovery_events(subjects: Sequence[Subject]) -> Iterator[IncidentEvent]:
    for subject in subjects:
        if subject.recovered_at is not None and not subject.set_aside:
            yield IncidentEvent(
                at=subject.recovered_at,
                kind=_Kind.RECOVERED,
                template="{names} was marked as done" if subject.marked_by else "{names} recovered",
                by=subject.marked_by,
                names=(subject.name,),
            )


def _action_event(entry: AuditEntry) -> IncidentEvent:
    kind, template = ACTIONS[entry.action]
    after = entry.after if kind is _Kind.PAUSED and isinstance(entry.after, dict) else {}
    until = after.get("paused_until")
    return IncidentEvent(
        at=entry.at,
        kind=kind,
        template=template,
        names=() if entry.subject.type == "incident" else (entry.subject.name,),
        by=entry.actor.name,
        note=entry.note,
        until=parse_instant(until) if isinstance(until, str) else None,
    )


def _silence_event(
    entry: AuditEntry, subjects: Sequence[Subject], calendars: Mapping[str, OpenDays]
) -> IncidentEvent | None:
    """Return the event for a change of a silence, if it began or ceased to cover a subject."""
    by = entry.actor.name
    silence, names = _covered_names(entry, entry.after, subjects, calendars)
    if silence is not None and names:
        until = silence.active_until(entry.at)
        return IncidentEvent(
            at=entry.at,
            kind=_Kind.SILENCED,
            template="Silenced {names}",
            names=names,
            by=by,
            note=None if silence.reason in {"", default_silence_reason(by)} else silence.reason,
            until=None if until == FOREVER else until,
        )
    _, names = _covered_names(entry, entry.before, subjects, calendars)
    if not names:
        return None
    template = "Ended the silence of {names}"
    return IncidentEvent(
        at=entry.at, kind=_Kind.SILENCE_ENDED, template=template, names=names, by=by
    )


def default_silence_reason(by: str) -> str:
    """Return the reason for a silence that a user created from a page without giving a note."""
    return f"Silenced by {by}"


def _covered_names(
    entry: AuditEntry, stored: Json, subjects: Sequence[Subject], calendars: Mapping[str, OpenDays]
) -> tuple[Silence | None, tuple[str, ...]]:
    """Return a version of an audited silence, and the subjects that it covered at the time."""
    # The entry of a rename has only `when`, and changes nothing for any subject.
    if not isinstance(stored, dict) or not stored.get("enabled"):
        return None, ()
    recurring = stored["recurring"]
    if isinstance(recurring, dict) and (days := calendars.get(str(recurring.get("calendar")))):
        stored = stored | {"recurring": recurring | {"open_days": days.encode()}}
    silence = silence_from_json(entry.subject.name, stored)
    if silence.active_until(entry.at) is None:
        return silence, ()
    return silence, tuple(subject.name for subject in silence.scope.select(subjects))


def _merge(events: Sequence[IncidentEvent]) -> Iterator[IncidentEvent]:
    for _, alike in groupby(events, key=lambda event: replace(event, at=0, names=())):
        batches: list[list[IncidentEvent]] = []
        for event in alike:
            if not batches or event.at - batches[-1][-1].at > MERGE_WITHIN:
                batches.append([])
            batches[-1].append(event)
        for batch in batches:
            names = sorted({name for event in batch for name in event.names})
            yield replace(batch[0], names=tuple(names), count=len(batch))
