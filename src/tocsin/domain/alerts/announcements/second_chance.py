"""What its owner has declared dispensable is announced only if its next chance fails too.

This module finds when that chance ends, which ``Subject.waits_until`` stores. ``decision``
draws the consequences.
"""

from collections.abc import Sequence
from itertools import groupby

from msgspec.structs import replace

from tocsin.domain.alerts.detection.job_deadlines import TimeBudget, next_fire_time
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.executions.model import execution_id, fire_time_from_id
from tocsin.domain.instant import FOREVER, HOUR, MINUTE, Millis
from tocsin.domain.jobs.model import DeliveryMode, JobSpec, Track

LONGEST_WAIT: Millis = 70 * MINUTE

RECENT_CALLS = 20
"""How many one-off calls to a host are counted."""
_MAX_LOST_CALLS = 2
_MIN_SUCCEEDED_CALLS = 10


def find_wait(
    signal: Signal, info: SubjectInfo, subject: Subject, rule: Rule, earlier: Subject | None
) -> Millis | None:
    """Return when a subject's second chance ends, or has ended; ``None`` if it has had none.

    ``earlier`` is the subject's entry if it is already down. A chance never begins again.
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
    if earlier is None:
        return until
    if until is None and earlier.waits_until is not None:
        return min(earlier.waits_until, signal.at)
    return earlier.waits_until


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
