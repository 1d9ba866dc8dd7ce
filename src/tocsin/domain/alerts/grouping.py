"""Grouping of job and monitor health changes (signals) into incidents.

This module opens, extends, reopens and closes incidents; ``due_notifications`` derives messages.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from tocsin.domain.access.audit import SYSTEM, Actor
from tocsin.domain.alerts.after_silence import extend_silence
from tocsin.domain.alerts.blocked_runs import upstream_key
from tocsin.domain.alerts.common_causes import add_origins, is_bare_status
from tocsin.domain.alerts.incident import (
    Closing,
    Severity,
    Subject,
    SubjectKind,
)
from tocsin.domain.alerts.incident_lifecycle import (
    ONE_OFF_EXPIRY,
    apply_rules,
    close_incident,
    record_relapse,
)
from tocsin.domain.alerts.incident_merging import (
    can_join_incident,
    is_same_outage,
    merge_alert,
    note_missed_run,
    outranks,
)
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.job_signals import check_run_limits
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.rules_and_silences import (
    Alert,
    AlertPolicy,
    Rule,
    RunLimits,
)
from tocsin.domain.alerts.safety_net import (
    fails_too_often,
    is_net_cause,
    is_same_class,
)
from tocsin.domain.alerts.second_chance import end_wait, find_wait, note_wait
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subject_order import track_worst
from tocsin.domain.alerts.subjects import SubjectInfo, refresh_entry
from tocsin.domain.instant import Millis

MAX_SUBJECTS = 10_000
"""The maximum number of jobs and monitors in an incident. One transaction reads them all."""

MAX_NEWEST = 20

_RULE_ACTOR = "rule "

_CLOSINGS = {
    # A success that may have been slow or late arrives as a `DOWN` signal. If the run turns out to
    # be within the limits of the job's own rule, that signal counts as a recovery.
    SignalKind.DOWN: Closing.RECOVERED,
    SignalKind.UP: Closing.RECOVERED,
    SignalKind.SET_ASIDE: Closing.PAUSED,
    SignalKind.DELETED: Closing.DELETED,
}


@dataclass(frozen=True, kw_only=True, slots=True)
class GroupingInput:
    """The stored incidents, jobs, monitors and policies that ``apply_signals`` reads."""

    subjects: Mapping[str, SubjectInfo]
    """The jobs and monitors whose health changed, by id, without deleted ones."""
    memberships: Sequence[IncidentMembership]
    """The links from these jobs, monitors and their parents to open or recent incidents."""
    incidents: Sequence[IncidentState]
    """The linked incidents, and open incidents with the same cause as a new failure."""
    policies: Mapping[str, AlertPolicy]
    """The alert configuration of each namespace."""


@dataclass(frozen=True, kw_only=True, slots=True)
class JobPauseRequest:
    """An alert rule's request to pause a job that keeps failing."""

    namespace: str
    job_id: str
    rule: str

    @property
    def actor(self) -> Actor:
        """Who pauses the job, for the audit log."""
        return Actor(type=SYSTEM.type, name=_RULE_ACTOR + self.rule)


def pausing_rule(actor: Actor) -> str | None:
    """Return the name of the alert rule that an actor stands for, if any."""
    is_rule = actor.type == SYSTEM.type and actor.name.startswith(_RULE_ACTOR)
    return actor.name.removeprefix(_RULE_ACTOR) if is_rule else None


@dataclass(slots=True)
class GroupingResult:
    """The incidents to save and the jobs to pause after processing failures and recoveries."""

    incidents: dict[str, IncidentState] = field(default_factory=dict)
    memberships: dict[tuple[str, str], IncidentMembership] = field(default_factory=dict)
    pauses: dict[str, JobPauseRequest] = field(default_factory=dict)
    reviews: set[str] = field(default_factory=set)
    """The ids of the open incidents that a paused or deleted subject has left.

    They need a review, because that subject's rule and channels no longer apply to them.
    """
    last_open: dict[str, IncidentState] = field(default_factory=dict)
    """The incidents that were changed and then closed, as they were before closing, by id."""


def apply_signals(
    signals: Iterable[Signal], stored: GroupingInput, now: Millis, *, ids: Iterator[tuple[str, int]]
) -> GroupingResult:
    """Open, update and close incidents for a sequence of job and monitor health changes.

    ``ids`` yields the id and number of each new incident.
    """
    grouper = _IncidentGrouper(stored, now, ids)
    for signal in signals:
        if signal.sign is SignalKind.DOWN:
            grouper.mark_down(signal)
        else:
            grouper.mark_resolved(signal)
    return grouper.result


def _add_note(notes: str | None, note: str | None) -> str | None:
    """Append a note to the earlier ones, unless it is among them."""
    if notes is None or note is None:
        return notes or note
    return notes if f" {note}" in f" {notes}" else f"{notes} {note}"


class _IncidentGrouper:
    """Applies health changes of jobs and monitors to an in-memory copy of the incidents."""

    def __init__(self, stored: GroupingInput, now: Millis, ids: Iterator[tuple[str, int]]) -> None:
        self.result = GroupingResult()
        self._stored = stored
        self._now = now
        self._ids = ids
        self._incidents = {state.id: state for state in stored.incidents}
        self._by_cause: defaultdict[tuple[str, str | None], list[str]] = defaultdict(list)
        for state in stored.incidents:
            self._by_cause[state.namespace, state.cause].append(state.id)
        self._memberships: defaultdict[str, dict[str, Subject]] = defaultdict(dict)
        """The incident entries, by job or monitor id and then by incident id."""
        for membership in stored.memberships:
            self._memberships[membership.subject.id][membership.incident_id] = membership.subject

    def mark_down(self, signal: Signal) -> None:
        info = self._stored.subjects.get(signal.id)
        if info is None or signal.trouble is None:
            # The job or monitor was deleted after the signal was raised.
            return
        subject = info.build_subject(signal, signal.trouble)
        policy = self._stored.policies.get(info.namespace, AlertPolicy())
        rule = policy.rule_for(subject)
        if signal.lasted is not None:
            exceeded = check_run_limits(signal, RunLimits.from_rules([rule]))
            if exceeded is None or exceeded.trouble is None:
                self.mark_resolved(signal)
                return
            signal, subject = exceeded, info.build_subject(exceeded, exceeded.trouble)
        current = self._find_open_incident(signal.id)
        if current is None and not info.is_expected(signal):
            return
        if kind_of(subject).is_net_warning:
            self._warn(signal, info, policy.evaluate(subject, info.channels, self._now))
            return
        self._request_pause(signal, info, subject, rule)
        if signal.paused_by is not None:
            subject = subject if current is None else self._memberships[info.id][current.id]
            failures = f"{subject.count} failure{'s in a row' if subject.count > 1 else ''}"
            subject = replace(
                subject,
                changed=f"paused by the rule {signal.paused_by}, after {failures}",
                is_paused=True,
            )
        entry = None
        if current is not None and not is_net_cause(current.cause):
            entry = current, self._memberships[info.id][current.id]
        waits_until = find_wait(signal, info, subject, rule, entry[1] if entry else None)
        subject = replace(subject, waits_until=waits_until)
        alert = policy.evaluate(subject, info.channels, self._now)
        alert = extend_silence(alert, info.monitor_spec, policy, entry, self._now)
        if info.one_off:
            alert = replace(alert, rule=rule.for_one_off())
        if current is not None and is_net_cause(current.cause):
            # In a shared or acknowledged warning, a real failure would only be an edit.
            if signal.joins_only or not alert.meets_rule or subject.waits_at(self._now):
                return
            self._supersede(signal)
            current = None
        if current is None:
            if (
                alert.meets_rule
                and not self._join_cause(signal, info, alert)
                and not signal.joins_only
            ):
                self._assign_to_incident(info, alert, info.grouping_key(signal))
        elif signal.paused_by is not None:
            self._announce_pause(current, alert)
        elif not signal.joins_only:
            succeeded = signal.after_success or signal.lasted is not None
            self._record_repeat_failure(current, info, alert, succeeded=succeeded)

    def mark_resolved(self, signal: Signal) -> None:
        info, closing = self._stored.subjects.get(signal.id), _CLOSINGS[signal.sign]
        set_aside = closing is not Closing.RECOVERED
        while (state := self._find_open_incident(signal.id)) is not None:
            subject = self._memberships[signal.id][state.id]
            subject = refresh_entry(subject, info, state.namespace)
            if (subject.paused_by_rule and not set_aside) or not signal.applies_to(subject):
                return
            if info is not None and self._fails_too_often(signal, info, subject, has_warned=True):
                return
            by, note = (None, None) if set_aside else (signal.marked_by, signal.note)
            at = min(signal.at, self._now)
            subject = replace(subject, recovered_at=at, set_aside=set_aside, marked_by=by)
            if info is not None and info.could_tolerate(subject, at):
                subject = replace(subject, is_tolerable=True)
            has_recovery = state.has_recovery or not set_aside
            state = replace(state, down=state.down - 1, has_recovery=has_recovery)
            if set_aside and signal.kind is SubjectKind.COMPONENT:
                note = _add_note(state.closed_note, signal.note)
                state = replace(state, closed_note=note)
            if state.down <= 0:
                if state.id in self.result.incidents:
                    self.result.last_open[state.id] = self.result.incidents[state.id]
                state = close_incident(state, closing, self._now, by=by, note=note)
                state = replace(state, dismissal=signal.dismissal)
                if kind_of(subject).is_doubtful and state.severity is not Severity.CRITICAL:
                    state = replace(state, notify_recovery=False)
            elif set_aside:
                state = replace(state, last_join_down=state.last_join_down or state.joined)
                self.result.reviews.add(state.id)
            self._save_incident(state, subject)

    def _supersede(self, signal: Signal) -> None:
        """Take a subject out of its incident, because it gets another."""
        leaving = replace(signal, sign=SignalKind.SET_ASIDE, dismissal=Closing.SUPERSEDED)
        self.mark_resolved(replace(leaving, failed_runs=None))

    def _warn(self, signal: Signal, info: SubjectInfo, alert: Alert) -> None:
        """Open or update a warning of the safety net, unless another alert has been announced."""
        current = self._find_open_incident(info.id)
        entry = current and self._memberships[info.id][current.id]
        # A job that keeps losing its second chance is heard of anyway, each time.
        is_heard = signal.follows_alert and alert.rule.failed_percent is None
        if current and entry and (is_heard or not entry.waits_at(self._now)):
            if entry.trouble is signal.trouble:
                self._record_repeat_failure(current, info, alert, succeeded=False)
        elif alert.meets_rule and (
            signal.failed_runs is None
            or self._fails_too_often(signal, info, alert.subject, has_warned=False)
        ):
            self._supersede(signal)
            self._assign_to_incident(info, alert, info.grouping_key(signal))

    def _fails_too_often(
        self, signal: Signal, info: SubjectInfo, subject: Subject, *, has_warned: bool
    ) -> bool:
        rule = self._stored.policies.get(info.namespace, AlertPolicy()).rule_for(subject)
        is_tolerant = rule.failures > 1 or info.tolerates_runs
        return fails_too_often(
            signal, rule.failed_percent, is_tolerant=is_tolerant, has_warned=has_warned
        )

    def _find_open_incident(self, subject_id: str) -> IncidentState | None:
        """Return the open incident in which a job or monitor is down, if any."""
        for incident_id, subject in self._memberships[subject_id].items():
            if subject.recovered_at is None and self._incidents[incident_id].open:
                return self._incidents[incident_id]
        return None

    def _find_recent_incident(self, info: SubjectInfo) -> IncidentState | None:
        """Return the incident from which a job or monitor recently recovered, if any."""
        history = [
            (subject.recovered_at or self._incidents[incident_id].updated_at, incident_id)
            for incident_id, subject in self._memberships[info.id].items()
        ]
        if not history:
            return None
        left_at, incident_id = max(history)
        state = self._incidents[incident_id]
        recent = self._now - left_at <= info.reopen_within
        fits = state.namespace == info.namespace and state.closing in {None, Closing.RECOVERED}
        return state if recent and fits else None

    def _request_pause(
        self, signal: Signal, info: SubjectInfo, subject: Subject, rule: Rule
    ) -> None:
        failed_job = info.kind is SubjectKind.JOB and kind_of(subject).is_failure
        if not failed_job or info.stopped_at is not None or rule.pause_after is None:
            return
        if signal.count - signal.unfinished >= rule.pause_after:
            pause = JobPauseRequest(namespace=info.namespace, job_id=info.id, rule=rule.name)
            self.result.pauses[info.id] = pause

    def _announce_pause(self, state: IncidentState, alert: Alert) -> None:
        """Notify the channels of an incident that a rule has paused one of its jobs."""
        if state.silenced or not alert.silenced:
            state = replace(
                merge_alert(state, alert),
                acknowledged_at=None,
                acknowledged_by=None,
                reminded_at=self._now,
                newest=(*state.newest, alert.subject.id)[-MAX_NEWEST:],
            )
        self._save_incident(note_wait(state, alert.subject, self._now), alert.subject)

    def _record_repeat_failure(
        self, state: IncidentState, info: SubjectInfo, alert: Alert, *, succeeded: bool
    ) -> None:
        """Record another problem of a job or monitor that is already down."""
        stored = self._memberships[info.id][state.id]
        before, subject = info.refresh_subject(stored), replace(alert.subject, joined=stored.joined)
        if before.paused_by_rule:
            subject, succeeded = replace(subject, changed=before.changed, is_paused=True), False
        if subject.trouble is before.trouble or kind_of(subject).is_failure:
            subject = replace(subject, since=min(before.since, subject.since))
        elif not succeeded and outranks(before, subject):
            subject = replace(note_missed_run(before, subject), waits_until=subject.waits_until)
        after = state
        if alert.meets_rule and (state.silenced or not alert.silenced):
            after = merge_alert(state, alert)
        if stored.waits_until is not None and subject.waits_until is None:
            after = end_wait(after, subject, self._now)
        # The periodic sweep raises the same signal for as long as a job is overdue, so save only a
        # real change.
        if (after, subject) != (state, stored):
            self._save_incident(after, subject, visible=not alert.silenced)

    def _join_cause(self, signal: Signal, info: SubjectInfo, alert: Alert) -> bool:
        """Add a subject to an incident about a parent that holds up runs; return whether it joined.

        A job whose run waits joins its parent's incident, or that of other jobs that wait for the
        same parent. A parent that goes down joins the incident of the jobs that already wait for
        it.
        """
        of_parents = [self._find_open_incident(parent) for parent in signal.blocked_by]
        candidates = of_parents.copy()
        for parent_id in (*signal.blocked_by, info.id):
            others = self._by_cause[info.namespace, upstream_key(parent_id)]
            candidates += (self._incidents[incident_id] for incident_id in others)
        for state in filter(None, candidates):
            # An acknowledged incident normally takes no new subjects. Whoever acknowledged a
            # parent's failure has also acknowledged the runs that it holds up, provided that these
            # notify no further channel.
            is_known = state in of_parents and set(alert.channels).issubset(state.route or ())
            offered = replace(state, acknowledged_at=None) if is_known else state
            if state.subjects < MAX_SUBJECTS and can_join_incident(offered, alert):
                # The parent's alert stands for the runs that wait for it, until one is missed.
                is_told = state in of_parents and not kind_of(alert.subject).is_miss
                is_quiet = is_told and (signal.joins_only or not state.is_held)
                self._join_incident(state, info, alert, is_quiet=is_quiet)
                return True
        return False

    def _assign_to_incident(self, info: SubjectInfo, alert: Alert, cause: str | None) -> None:
        """Add a newly failing job or monitor to a matching incident, or open a new incident."""
        previous = self._find_recent_incident(info)
        is_warning = kind_of(alert.subject).is_net_warning
        if previous is not None and not is_same_class(previous.cause, cause):
            previous = None
        if previous is not None and not previous.open:
            before = self._memberships[info.id][previous.id]
            if info.kind is SubjectKind.COMPONENT and alert.subject.waits_until:
                # A component that keeps dropping out has one wait, and not one for each time.
                alert = replace(
                    alert, subject=replace(alert.subject, waits_until=before.waits_until)
                )
            self._open_incident(record_relapse(previous, before, alert.subject), info, alert)
            return
        candidates = []
        if previous is not None and (
            not kind_of(alert.subject).counts_runs
            or self._can_share_incident(previous, info, alert, is_relapse=True)
        ):
            candidates.append(previous)
        if (
            info.parent is not None
            and (parent := self._find_open_incident(info.parent)) is not None
            and not (is_warning or is_net_cause(parent.cause))
        ):
            candidates.append(parent)
            # If the monitor cannot join its parent's incident, this key puts it into one incident
            # with the parent's other monitors.
            cause = info.parent_grouping_key
        if cause is not None:
            same_cause = (
                self._incidents[incident_id]
                for incident_id in self._by_cause[info.namespace, cause]
            )
            candidates += (
                candidate
                for candidate in same_cause
                if self._can_share_incident(candidate, info, alert)
            )
        for state in candidates:
            fits = state.subjects < MAX_SUBJECTS or state.id in self._memberships[info.id]
            if fits and can_join_incident(state, alert):
                self._join_incident(state, info, alert)
                return
        incident_id, number = next(self._ids)
        self._by_cause[info.namespace, cause].append(incident_id)
        state = IncidentState(
            id=incident_id,
            namespace=info.namespace,
            number=number,
            severity=alert.severity,
            cause=cause,
            opened_at=self._now,
            updated_at=self._now,
            joined_at=self._now,
            subjects=1,
        )
        self._open_incident(state, info, alert)

    def _can_share_incident(
        self, state: IncidentState, info: SubjectInfo, alert: Alert, *, is_relapse: bool = False
    ) -> bool:
        """Whether an incident is about the same outage, with the alert's very channels and rule."""
        subject, kind = alert.subject, kind_of(alert.subject)
        if kind.joins_quietly and alert.severity is not state.severity:
            return False
        origins = info.origins(state.cause, subject)
        if is_bare_status(state.cause) and set(origins).isdisjoint(state.origins):
            return False
        is_same = is_same_outage(state, subject, self._now, is_relapse=is_relapse)
        return (
            (kind.joins_at_any_time or is_same)
            and (state.expires_at is not None) is info.one_off
            and set(alert.channels) == set(state.route or ())
            and apply_rules(state, [alert.rule]) == state
        )

    def _open_incident(self, state: IncidentState, info: SubjectInfo, alert: Alert) -> None:
        state = replace(
            apply_rules(state, [alert.rule]),
            severity=alert.severity,
            closed_at=None,
            closing=None,
            closed_note=None,
            origins=add_origins(state.origins, info.origins(state.cause, alert.subject)),
            acknowledged_at=None,
            acknowledged_by=None,
            down=1,
            joined_at=self._now,
            last_join_down=None,
            last_loud_join=None,
            is_held=True,
            release_at=None,
            route=alert.channels,
            muted=alert.muted,
            silenced_until=alert.silenced_until,
            notified_at=None,
            reopen_within=info.reopen_within,
            reopen_quiet=info.reopen_quiet,
            escalate_from=None,
            escalated_at=None,
            expires_at=self._now + ONE_OFF_EXPIRY if info.one_off else None,
        )
        self._save_incident(note_wait(state, alert.subject, self._now), alert.subject)

    def _join_incident(
        self, state: IncidentState, info: SubjectInfo, alert: Alert, *, is_quiet: bool = False
    ) -> None:
        expires = info.one_off and state.expires_at is not None
        is_news = not kind_of(alert.subject).joins_quietly
        last_news = state.last_join_down or state.joined
        state = replace(
            merge_alert(state, alert),
            origins=add_origins(state.origins, info.origins(state.cause, alert.subject)),
            down=state.down + 1,
            subjects=state.subjects + (state.id not in self._memberships[info.id]),
            newest=(*state.newest, info.id)[-MAX_NEWEST:],
            joined_at=max(self._now, state.joined_at),
            expires_at=self._now + ONE_OFF_EXPIRY if expires else None,
            last_join_down=None if is_news else last_news,
            last_loud_join=state.last_loud_join or state.joined,
        )
        if not is_quiet or alert.subject.waits_at(self._now):
            state = note_wait(state, alert.subject, self._now)
        if info.never_repeats:
            state = replace(state, urgent_join=state.joined)
        subject = replace(alert.subject, joined=state.joined) if is_news else alert.subject
        self._save_incident(state, subject)

    def _save_incident(
        self, state: IncidentState, subject: Subject, *, visible: bool = True
    ) -> None:
        if subject.failure_key and subject.failure_key not in state.failure_keys:
            keys = add_origins(state.failure_keys, (subject.failure_key,))
            state = replace(state, failure_keys=keys)
        worst = track_worst(state.worst, subject)
        state = replace(state, updated_at=self._now, revision=state.revision + visible, worst=worst)
        self._incidents[state.id] = self.result.incidents[state.id] = state
        self._memberships[subject.id][state.id] = subject
        membership = IncidentMembership(incident_id=state.id, subject=subject)
        self.result.memberships[state.id, subject.id] = membership
