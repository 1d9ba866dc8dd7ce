"""The application of signals, which are changes of a subject's health, to incidents.

``incident_choice`` selects the incident, and ``membership`` changes it. Nothing here decides about
messages: ``announcements`` derives them from the result.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from tocsin.domain.alerts.announcements.second_chance import find_wait
from tocsin.domain.alerts.detection.failure_share import fails_too_often
from tocsin.domain.alerts.detection.job_signals import check_run_limits
from tocsin.domain.alerts.detection.safety_net import is_net_cause, is_same_class
from tocsin.domain.alerts.grouping.incident_choice import choose_by_cause, choose_by_outage
from tocsin.domain.alerts.grouping.known_incidents import KnownIncidents
from tocsin.domain.alerts.grouping.membership import (
    join_incident,
    leave_incident,
    open_incident,
    record_pause,
    reopen_incident,
    repeat_problem,
)
from tocsin.domain.alerts.incident import Closing, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.after_silence import extend_silence
from tocsin.domain.alerts.policy.routing import Alert, AlertPolicy
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest, mark_as_paused, request_pause
from tocsin.domain.alerts.policy.rules import RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import SubjectInfo, refresh_entry
from tocsin.domain.instant import Millis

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
    """The links from these jobs, monitors and their causes to open or recent incidents."""
    incidents: Sequence[IncidentState]
    """The linked incidents, and open incidents with the same cause as a new failure."""
    policies: Mapping[str, AlertPolicy]
    """The alert configuration of each namespace."""


@dataclass(slots=True)
class GroupingResult:
    """The incidents to save and the jobs to pause after processing failures and recoveries."""

    incidents: dict[str, IncidentState]
    memberships: dict[tuple[str, str], IncidentMembership]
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


class _IncidentGrouper:
    """Applies health changes of jobs and monitors to an in-memory copy of the incidents."""

    def __init__(self, stored: GroupingInput, now: Millis, ids: Iterator[tuple[str, int]]) -> None:
        self._known = KnownIncidents(stored.incidents, stored.memberships)
        self.result = GroupingResult(self._known.changed, self._known.changed_memberships)
        self._stored = stored
        self._now = now
        self._ids = ids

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
        current = self._known.find_open(signal.id)
        if current is None and not info.is_expected(signal):
            return
        if kind_of(subject).is_net_warning:
            self._warn(signal, info, policy.evaluate(subject, info.channels, self._now))
            return
        if (pause := request_pause(signal, info, subject, rule)) is not None:
            self.result.pauses[info.id] = pause
        if signal.paused_by is not None:
            subject = subject if current is None else self._known.get_entry(info.id, current)
            subject = mark_as_paused(subject, signal.paused_by)
        entry = None
        if current is not None and not is_net_cause(current.cause):
            entry = current, self._known.get_entry(info.id, current)
        waits_until = find_wait(signal, info, subject, rule, entry[1] if entry else None)
        if entry is not None and self._has_new_problem(*entry, signal, subject):
            self._supersede(signal)
            current = entry = None
            if kind_of(subject).is_failure:
                # Its old alert may end now, so the new one does not wait for an incident's gaps.
                waits_until = waits_until or signal.at
        alert = policy.evaluate(replace(subject, waits_until=waits_until), info.channels, self._now)
        alert = extend_silence(alert, info.monitor_spec, policy, entry, self._now)
        if info.one_off:
            alert = replace(alert, rule=rule.for_one_off())
        if current is not None and is_net_cause(current.cause):
            # In a shared or acknowledged warning, a real failure would only be an edit.
            if signal.joins_only or not alert.meets_rule or alert.subject.waits_at(self._now):
                return
            self._supersede(signal)
            current = None
        if current is None:
            self._begin_problem(signal, info, alert)
        elif signal.paused_by is not None:
            self._known.save(*record_pause(current, alert, self._now), self._now)
        elif not signal.joins_only:
            succeeded = signal.after_success or signal.lasted is not None
            self._repeat_problem(current, info, alert, succeeded=succeeded)

    def mark_resolved(self, signal: Signal) -> None:
        info, closing = self._stored.subjects.get(signal.id), _CLOSINGS[signal.sign]
        is_recovery = closing is Closing.RECOVERED
        while (state := self._known.find_open(signal.id)) is not None:
            subject = refresh_entry(self._known.get_entry(signal.id, state), info, state.namespace)
            if (subject.paused_by_rule and is_recovery) or not signal.applies_to(subject):
                return
            if info is not None and self._fails_too_often(signal, info, subject, has_warned=True):
                return
            if info is not None and info.could_tolerate(subject, min(signal.at, self._now)):
                subject = replace(subject, is_tolerable=True)
            state, subject = leave_incident(state, subject, signal, closing, self._now)
            if not state.open and state.id in self.result.incidents:
                self.result.last_open[state.id] = self.result.incidents[state.id]
            elif state.open and not is_recovery:
                self.result.reviews.add(state.id)
            self._known.save(state, subject, self._now)

    def _has_new_problem(
        self, state: IncidentState, stored: Subject, signal: Signal, subject: Subject
    ) -> bool:
        """Whether a subject must leave an incident that is about something else by now."""
        if stored.only_waits_for_parent and subject.only_waits_for_parent:
            # It follows a parent that has waited with it, and has then failed by itself.
            parents = {key: self._known.find_open(key) for key in signal.blocked_by}
            places = {own.id for own in parents.values() if own is not None}
            members = (key for key in parents if self._known.is_member(key, state))
            has_left = any(self._known.get_entry(key, state).is_superseded for key in members)
            return has_left and bool(places) and state.id not in places
        if not kind_of(subject).is_failure or kind_of(stored).is_failure:
            return False
        if stored.kind is SubjectKind.JOB and stored.causes:
            return not subject.causes
        # In an incident that only warns, the failure is news anyway.
        return kind_of(stored).is_warning and not state.only_warns

    def _supersede(self, signal: Signal) -> None:
        """Take a subject out of its incident, because it gets another."""
        leaving = replace(signal, sign=SignalKind.SET_ASIDE, dismissal=Closing.SUPERSEDED)
        self.mark_resolved(replace(leaving, failed_runs=None))

    def _warn(self, signal: Signal, info: SubjectInfo, alert: Alert) -> None:
        """Open or update a warning of the safety net, unless another alert has been announced."""
        current = self._known.find_open(info.id)
        entry = current and self._known.get_entry(info.id, current)
        # A job that keeps losing its second chance is heard of anyway, each time.
        is_heard = signal.follows_alert and alert.rule.failed_percent is None
        if current and entry and (is_heard or not entry.waits_at(self._now)):
            if entry.trouble is signal.trouble:
                self._repeat_problem(current, info, alert, succeeded=False)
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

    def _begin_problem(self, signal: Signal, info: SubjectInfo, alert: Alert) -> None:
        if not alert.meets_rule:
            return
        if (state := choose_by_cause(self._known, signal, info, alert)) is not None:
            self._join(state, info, alert)
        elif not signal.joins_only:
            self._assign_to_incident(info, alert, info.grouping_key(signal))

    def _repeat_problem(
        self, state: IncidentState, info: SubjectInfo, alert: Alert, *, succeeded: bool
    ) -> None:
        stored = self._known.get_entry(info.id, state)
        change = repeat_problem(state, stored, info, alert, self._now, succeeded=succeeded)
        # The periodic sweep raises the same signal for as long as a job is overdue, so save only a
        # real change.
        if change != (state, stored):
            self._known.save(*change, self._now, visible=not alert.silenced)

    def _assign_to_incident(self, info: SubjectInfo, alert: Alert, cause: str | None) -> None:
        """Have a subject that has gone down reopen its last incident, join one, or open one."""
        now, previous = self._now, self._known.find_recent(info, self._now)
        if previous is not None and not is_same_class(previous.cause, cause):
            previous = None
        if previous is not None and not previous.open:
            before = self._known.get_entry(info.id, previous)
            self._known.save(*reopen_incident(previous, before, info, alert, now), now)
            return
        state, cause = choose_by_outage(self._known, info, alert, cause, previous=previous, now=now)
        if state is not None:
            self._join(state, info, alert)
            return
        incident_id, number = next(self._ids)
        state = IncidentState(
            id=incident_id,
            namespace=info.namespace,
            number=number,
            severity=alert.severity,
            cause=cause,
            opened_at=now,
            updated_at=now,
            joined_at=now,
            subjects=1,
            route=(),
        )
        self._known.save(*open_incident(state, info, alert, now), now)

    def _join(self, state: IncidentState, info: SubjectInfo, alert: Alert) -> None:
        is_member = self._known.is_member(info.id, state)
        change = join_incident(state, info, alert, self._now, is_member=is_member)
        self._known.save(*change, self._now)
