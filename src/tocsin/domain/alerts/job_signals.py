"""Conversion of job executions to alert signals, the events that open and close incidents."""

from dataclasses import replace

from tocsin.domain.alerts.incident import Subject, SubjectKind, Trouble
from tocsin.domain.alerts.policy import AlertPolicy, RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.counters import lateness
from tocsin.domain.duration import format_duration
from tocsin.domain.execution import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.job import Job
from tocsin.domain.monitors.due_times import run_time_limit
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import Run

MAX_ERROR = 500
MAX_OUTPUT = 2_000


def failure_signal(execution: Execution, *, count: int, since: Millis) -> Signal:
    """Build the alert signal for a job's ``count``-th consecutive failure."""
    last = execution.attempts[-1] if execution.attempts else None
    error = None if last is None else last.error
    return Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=_end_time(execution),
        trouble=Trouble.FAILED,
        since=since,
        count=count,
        error=None if error is None else error[:MAX_ERROR],
        output=last.response.excerpt[:MAX_OUTPUT] if last and last.response else None,
        execution_id=execution.id,
        cause=_failure_cause(execution),
    )


def miss_signal(execution: Execution) -> Signal:
    """Build the alert signal that reports a job as down because it missed a run."""
    return Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=_end_time(execution),
        trouble=Trouble.MISSED,
        since=execution.fire_time,
        count=execution.skipped_count or 1,
        execution_id=execution.id,
        cause="missed",
    )


def late_or_slow_signal(execution: Execution, limits: RunLimits) -> Signal | None:
    """Return an alert signal if a successful execution started late or took too long."""
    if not execution.attempts:
        return None
    ended, began = _end_time(execution), execution.attempts[0].started_at
    measured = Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=ended,
        since=execution.due,
        late=lateness(execution),
        lasted=ended - began,
    )
    return check_run_limits(measured, limits)


def check_run_limits(measured: Signal, limits: RunLimits) -> Signal | None:
    """Return an alert if a successful run was too slow or too late; otherwise ``None``."""
    late, lasted = measured.late or 0, measured.lasted or 0
    if limits.longest is not None and lasted > limits.longest:
        trouble, error = Trouble.OVERRUN, f"it took {format_duration(lasted)}"
    elif limits.late is not None and late > limits.late:
        trouble, error = Trouble.LATE, f"it started {format_duration(late)} late"
    else:
        return None
    return replace(measured, trouble=trouble, error=error, cause=trouble.value)


def run_duration_limit(job: Job, policy: AlertPolicy) -> Millis | None:
    """Return the maximum run duration set by the job's alert rule, if any."""
    subject = Subject(
        kind=SubjectKind.JOB,
        id=job.id,
        name=job.name,
        tags=job.spec.tags,
        trouble=Trouble.OVERRUN,
        since=0,
        last_at=0,
    )
    return policy.rule_for(subject).longest


def overrun_signal(job: Job, began: Millis, policy: AlertPolicy, now: Millis) -> Signal | None:
    """Return an alert signal if a running job has exceeded its maximum duration.

    If no rule sets a maximum, it is derived from the job's schedule, as for monitors.
    """
    expected = MonitorSpec(schedule=job.spec.schedule, longest_run=run_duration_limit(job, policy))
    limit = run_time_limit(expected, Run(id="", started_at=began, seen_at=began))
    timeout = job.spec.target.expected_duration
    if expected.longest_run is None and timeout is not None:
        # Only a target that its timeout cannot interrupt gets this far.
        limit = min(limit, began + timeout + MINUTE)
    if now <= limit:
        return None
    return Signal(
        kind=SubjectKind.JOB,
        id=job.id,
        sign=SignalKind.DOWN,
        at=now,
        trouble=Trouble.OVERRUN,
        since=limit,
        error=f"it has been running for more than {format_duration(round(limit - began, -3))}",
        cause=Trouble.OVERRUN.value,
    )


def long_wait_signal(
    job_id: str, execution_id: str, pool: str, explanation: str, *, since: Millis, now: Millis
) -> Signal:
    """Build the alert signal for an execution that has waited too long for its pool."""
    return Signal(
        kind=SubjectKind.JOB,
        id=job_id,
        sign=SignalKind.DOWN,
        at=now,
        trouble=Trouble.LATE,
        since=since,
        error=f"waiting for the pool {pool}: {explanation}"[:MAX_ERROR],
        execution_id=execution_id,
        cause=f"pool:{pool}",
    )


def recovery_signal(execution: Execution) -> Signal:
    """Build the alert signal that reports a job as healthy after a successful execution."""
    return Signal(
        kind=SubjectKind.JOB, id=execution.job_id, sign=SignalKind.UP, at=_end_time(execution)
    )


def is_miss(execution: Execution) -> bool:
    """Whether an execution was skipped because it could not start within the misfire grace."""
    return execution.state is State.SKIPPED and execution.reason is Reason.MISFIRE


def _end_time(execution: Execution) -> Millis:
    return execution.due if execution.finished_at is None else execution.finished_at


def _failure_cause(execution: Execution) -> str | None:
    """Return an error category, such as ``5xx``, used to group failures into one incident."""
    last = execution.attempts[-1] if execution.attempts else None
    if last is None or last.error_kind is None:
        return None
    if last.error_kind is not ErrorKind.HTTP_STATUS:
        return last.error_kind.value
    return (
        "5xx" if last.http_status is not None and last.http_status >= 500 else str(last.http_status)
    )
