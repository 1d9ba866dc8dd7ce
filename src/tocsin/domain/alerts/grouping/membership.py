"""What changes in an incident when a subject opens it, joins it, fails again, or leaves it."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.grouping.common_causes import add_origins
from tocsin.domain.alerts.incident import (
    SEVERITY_RANK,
    Closing,
    Severity,
    Subject,
    SubjectKind,
)
from tocsin.domain.alerts.incident_lifecycle import (
    ONE_OFF_EXPIRY,
    apply_rules,
    close_incident,
    raise_severity,
)
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.routing import Alert
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.instant import Millis

MAX_NEWEST = 20

Change = tuple[IncidentState, Subject]
"""An incident, and the entry that has changed in it."""


def open_incident(state: IncidentState, info: SubjectInfo, alert: Alert, now: Millis) -> Change:
    """Give a new or reopened incident its one subject that is down."""
    state = replace(
        apply_rules(state, [alert.rule]),
        severity=alert.severity,
        only_warns=kind_of(alert.subject).is_warning,
        closed_at=None,
        closing=None,
        closed_note=None,
        origins=add_origins(state.origins, info.origins(state.cause, alert.subject)),
        acknowledged_at=None,
        acknowledged_by=None,
        silenced_by_hand=None,
        down=1,
        route=alert.channels,
        muted=alert.muted,
        silenced_until=alert.silenced_until,
        notified_at=None,
        reopen_within=info.reopen_within,
        reopen_quiet=info.reopen_quiet,
        escalate_from=None,
        escalated_at=None,
        expires_at=now + ONE_OFF_EXPIRY if info.one_off else None,
    )
    return state, alert.subject


def reopen_incident(
    state: IncidentState, before: Subject, info: SubjectInfo, alert: Alert, now: Millis
) -> Change:
    """Open a closed incident again for a relapse. ``before`` is the subject's old entry."""
    subject = alert.subject
    if info.kind is SubjectKind.COMPONENT and subject.waits_until:
        # A component that keeps dropping out has one wait, and not one for each time.
        subject = dataclasses.replace(subject, waits_until=before.waits_until)
    state = replace(record_relapse(state, before, subject), reopened_at=now)
    state, _ = open_incident(state, info, alert, now)
    return _begin_stretch(state, subject, now)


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


def join_incident(
    state: IncidentState, info: SubjectInfo, alert: Alert, now: Millis, *, is_member: bool
) -> Change:
    """Add a subject to an open incident, of which it may have been a member before."""
    expires = info.one_off and state.expires_at is not None
    state = replace(
        _merge_alert(state, alert),
        origins=add_origins(state.origins, info.origins(state.cause, alert.subject)),
        down=state.down + 1,
        subjects=state.subjects if is_member else state.subjects + 1,
        expires_at=now + ONE_OFF_EXPIRY if expires else None,
    )
    state, subject = _begin_stretch(state, alert.subject, now, is_member=is_member)
    # A subject that keeps the first position is never news to a channel that has the incident.
    return state, alert.subject if kind_of(subject).joins_quietly else subject


def repeat_problem(
    state: IncidentState,
    stored: Subject,
    info: SubjectInfo,
    alert: Alert,
    now: Millis,
    *,
    succeeded: bool,
) -> Change:
    """Record another problem of a subject that is down, and may have ``succeeded`` meanwhile."""
    before, subject = (
        info.refresh_subject(stored),
        dataclasses.replace(alert.subject, joined=stored.joined),
    )
    if before.paused_by_rule:
        subject, succeeded = (
            dataclasses.replace(subject, changed=before.changed, is_paused=True),
            False,
        )
    if _has_bad_run(before) and not succeeded:
        # A later run that waits for a runner does not undo the loss of an earlier one.
        subject = dataclasses.replace(subject, offline_runners=())
    if subject.trouble is before.trouble or kind_of(subject).is_failure:
        subject = dataclasses.replace(subject, since=min(before.since, subject.since))
    elif not succeeded and _outranks(before, subject):
        subject = dataclasses.replace(
            _note_missed_run(before, subject), waits_until=subject.waits_until
        )
    if alert.meets_rule and (state.silenced or not alert.silenced):
        state = _merge_alert(state, alert)
    if _has_bad_run(subject) and not _has_bad_run(before):
        return _begin_stretch(state, subject, now)
    return state, subject


def record_pause(state: IncidentState, alert: Alert, now: Millis) -> Change:
    """Have an incident's channels notified that a rule has paused one of its jobs."""
    if state.silenced or not alert.silenced:
        state = replace(
            _merge_alert(state, alert),
            acknowledged_at=None,
            acknowledged_by=None,
            reminded_at=now,
            newest=(*state.newest, alert.subject.id)[-MAX_NEWEST:],
        )
    return state, alert.subject


def leave_incident(
    state: IncidentState, subject: Subject, signal: Signal, closing: Closing, now: Millis
) -> Change:
    """End a subject's problem, and close the incident if nothing else is down."""
    set_aside = closing is not Closing.RECOVERED
    by, note = (None, None) if set_aside else (signal.marked_by, signal.note)
    subject = dataclasses.replace(
        subject,
        recovered_at=min(signal.at, now),
        set_aside=set_aside,
        is_superseded=signal.dismissal is Closing.SUPERSEDED,
        marked_by=by,
    )
    state = replace(state, down=state.down - 1, has_recovery=state.has_recovery or not set_aside)
    if set_aside and signal.kind is SubjectKind.COMPONENT:
        note = _add_note(state.closed_note, signal.note)
        state = replace(state, closed_note=note)
    if state.down <= 0 and subject.is_superseded and state.has_recovery:
        state = close_incident(state, Closing.RECOVERED, now)
    elif state.down <= 0:
        state = close_incident(state, closing, now, by=by, note=note)
        state = replace(state, dismissal=signal.dismissal)
        if kind_of(subject).is_doubtful and state.severity is not Severity.CRITICAL:
            state = replace(state, notify_recovery=False)
    return state, subject


def _begin_stretch(
    state: IncidentState, subject: Subject, now: Millis, *, is_member: bool = True
) -> Change:
    """Give a subject the newest position, which no message has reported yet."""
    # A member does not raise the number of subjects, so only the time can order it.
    joined_at = max(now, state.joined_at + 1 if is_member else state.joined_at)
    state = replace(state, joined_at=joined_at, newest=(*state.newest, subject.id)[-MAX_NEWEST:])
    return state, dataclasses.replace(subject, joined=state.joined)


def _has_bad_run(subject: Subject) -> bool:
    """Whether work has failed or was missed, rather than being slow, in doubt, or waiting."""
    return not (kind_of(subject).is_warning or subject.awaited_causes)


def _merge_alert(state: IncidentState, alert: Alert) -> IncidentState:
    """Add the severity and the channels of an alert to an incident."""
    state = raise_severity(state, alert)
    state = replace(state, route=tuple(dict.fromkeys((*state.route, *alert.channels))))
    return state if alert.silenced else replace(state, silenced_until=None)


def _outranks(before: Subject, new: Subject) -> bool:
    """Whether an incident keeps showing a subject's problem ``before`` instead of ``new``."""
    old_rank, new_rank = (SEVERITY_RANK[kind_of(version).severity] for version in (before, new))
    # Keep showing a failure and its error, which say more than a later problem such as a missed
    # run. For a job, also keep any problem that is more severe than the new problem.
    return kind_of(before).is_failure or (new.kind is SubjectKind.JOB and old_rank > new_rank)


def _note_missed_run(before: Subject, new: Subject) -> Subject:
    """Return the entry of a failure that outranks ``new``, with the runs that were missed since.

    Otherwise somebody who has fixed the error would wait for a run that does not come.
    """
    if not kind_of(before).is_failure or not kind_of(new).is_miss:
        return before
    if before.missed_since is None and new.since <= before.last_at:
        return before
    return dataclasses.replace(
        before, missed_since=before.missed_since or new.since, missed_at=new.last_at
    )


def _add_note(notes: str | None, note: str | None) -> str | None:
    """Append a note to the earlier ones, unless it is among them."""
    if notes is None or note is None:
        return notes or note
    return notes if f" {note}" in f" {notes}" else f"{notes} {note}"
