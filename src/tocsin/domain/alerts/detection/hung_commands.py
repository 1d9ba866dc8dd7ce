"""When a command that runs too long has stopped its job, so that a warning is no longer enough.

Nothing ends a command without a timeout, and its deadline is a day away. If its job forbids
overlap, no other run takes place meanwhile.
"""

from collections.abc import Iterable

from tocsin.domain.alerts.detection.job_deadlines import next_fire_time
from tocsin.domain.deferred.attempts import DeferredAttempt
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import JobSpec, Overlap
from tocsin.domain.periods.recovery import OVERLAP_SKIPS
from tocsin.domain.targets.command import CommandTarget

BLOCKED_RUNS = 3
MIN_DURATION: Millis = 15 * MINUTE


def find_blocking_deadline(
    spec: JobSpec, attempt: DeferredAttempt, runs: Iterable[Execution]
) -> Millis | None:
    """Return when an attempt has blocked enough of its job's ``runs``, and for long enough.

    Returns ``None`` if it has blocked too few, or has not been reported as running too long.
    """
    is_untimed = isinstance(spec.target, CommandTarget) and spec.target.time_limit is None
    if not (is_untimed and attempt.overran) or spec.applied_overlap is Overlap.ALLOW:
        return None
    blocked = {run.id: run for run in runs if _is_blocked(run, attempt, spec)}.values()
    times = sorted(
        run.due for run in blocked for _ in range(min(BLOCKED_RUNS, run.skipped_count or 1))
    )
    if len(times) < BLOCKED_RUNS:
        return None
    # Only the newest skipped runs are known. By those alone, the deadline would keep moving, and
    # would reopen an incident that a user has closed. The schedule has the earlier ones.
    scheduled: Millis | None = attempt.started_at
    for _ in range(BLOCKED_RUNS):
        scheduled = scheduled and next_fire_time(spec.schedule, scheduled)
    last = times[BLOCKED_RUNS - 1]
    return max(attempt.started_at + MIN_DURATION, min(last, scheduled or last))


def _is_blocked(run: Execution, attempt: DeferredAttempt, spec: JobSpec) -> bool:
    # A run for all runners starts on the other hosts. It is skipped or queued only on the hung one.
    is_left_out = run.reason in OVERLAP_SKIPS or spec.target.overlaps_per_worker
    return (run.live and run.queued) or (is_left_out and run.due > attempt.started_at)
