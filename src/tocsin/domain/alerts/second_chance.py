"""What its owner has declared dispensable is announced only if its next chance fails too.

Its incident opens at once, but people get no message until ``Subject.waits_until``. If it recovers
first, they get none at all. Webhooks do not wait, because programs read them.
"""

from collections.abc import Sequence
from itertools import groupby

from msgspec.structs import replace

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.job_deadlines import TimeBudget, next_fire_time
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.rules_and_silences import FOREVER, Rule
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.executions.model import execution_id, fire_time_from_id
from tocsin.domain.instant import HOUR, MINUTE, Millis
from tocsin.domain.jobs.model import DeliveryMode, JobSpec, Track

LONGEST_WAIT: Millis = 70 * MINUTE

RECENT_CALLS = 20
"""How many one-off calls to a host are counted."""
_MAX_LOST_CALLS = 2
_MIN_SUCCEEDED_CALLS = 10


def find_wait(
    signal: Signal, info: SubjectInfo, subject: Subject, rule: Rule, earlier: Subject | None
) -> Millis | None:
    """Return until when a subject's problem is not announced; ``None`` if it is at once.

    ``earlier`` is the subject's entry if it is already down. A wait never begins again.
    """
    kind = kind_of(subject)
    if info.recent_calls is not None:
        lost = info.recent_calls.count(False)
        is_rare = lost <= _MAX_LOST_CALLS and len(info.recent_calls) - lost >= _MIN_SUCCEEDED_CALLS
        until = FOREVER if kind.is_failure and is_rare and earlier is None else None
    elif info.has_succeeded and (kind.may_wait or signal.blocked_by) and rule.failures == 1:
        is_next = earlier is not None and earlier.execution_id != subject.execution_id
        has_failed_again = kind.is_failure and (subject.count > 1 or is_next)
        is_final = has_failed_again or subject.is_paused or _is_triggered(subject)
        until = None if is_final else _find_next_deadline(info.job_spec, subject.since)
    else:
        until = signal.waits_until
    return earlier.waits_until if earlier and until else until


def follows_alert(failed_runs: Sequence[bool]) -> bool:
    """Whether the bad runs before a job's last success were announced. The newest run is first."""
    stretches = [len(list(runs)) for failed, runs in groupby(failed_runs) if failed]
    return len(stretches) > 1 and stretches[1] > 1


def lacks_declaration(spec: JobSpec, subject: Subject) -> bool:
    """Whether ``track: latest`` would have spared the alert about a job that has worked before."""
    if spec.track is not None or spec.delivery is DeliveryMode.AT_MOST_ONCE:
        return False
    kind, declared = kind_of(subject), replace(spec, track=Track.LATEST)
    if declared.is_dispensable_call:
        return kind.is_failure and subject.is_down
    until = _find_next_deadline(spec, subject.since) if declared.has_next_chance else None
    is_in_time = (subject.recovered_at or FOREVER) < (until or 0)
    return kind.may_wait and subject.is_single_run and is_in_time and not _is_triggered(subject)


def _is_triggered(subject: Subject) -> bool:
    run = subject.execution_id
    return run is not None and run != execution_id(subject.id, fire_time_from_id(run))


def _find_next_deadline(spec: JobSpec | None, since: Millis) -> Millis | None:
    """Return by when a job's next run must have succeeded, if that is due within an hour."""
    following = None if spec is None else next_fire_time(spec.schedule, since)
    if spec is None or following is None or following > since + HOUR:
        return None
    budget = TimeBudget(spec=spec)
    deadline = following + spec.schedule.jitter + budget.wait + budget.run_time(running=False)
    return min(deadline, since + LONGEST_WAIT)


def note_wait(state: IncidentState, subject: Subject, now: Millis) -> IncidentState:
    """Return an incident after a subject has begun to wait, or has turned out not to."""
    if not subject.waits_at(now):
        if state.is_held:  # Reminders and escalation count from the first message to people.
            state = replace(state, is_held=False, notified_at=None, escalate_from=None)
        return replace(state, last_loud_join=None)
    times = (time for time in (state.release_at, subject.waits_until) if time and time < FOREVER)
    return replace(state, release_at=min(times, default=None))


def end_wait(state: IncidentState, subject: Subject, now: Millis) -> IncidentState:
    """Announce a subject that has waited. It need not wait for the next message about growth."""
    return note_wait(
        replace(state, urgent_join=max(state.urgent_join, subject.joined)), subject, now
    )


def end_waits(state: IncidentState, down: Sequence[Subject], now: Millis) -> IncidentState:
    """Announce the subjects whose wait has ended, and note when the next one does."""
    if state.release_at is None or state.release_at > now:
        return state
    since, state = state.release_at, replace(state, release_at=None)
    for subject in down:
        if subject.waits_until is not None and subject.waits_until >= since:
            state = (note_wait if subject.waits_at(now) else end_wait)(state, subject, now)
    return state
