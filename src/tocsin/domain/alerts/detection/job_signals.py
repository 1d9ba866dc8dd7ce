"""Conversion of job executions to alert signals, the events that open and close incidents."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from tocsin.domain.alerts.detection.blocked_runs import given_up_signal
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, Reason, TriggerKind
from tocsin.domain.executions.unknown_outcomes import has_proxy_timed_out, may_have_worked
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.domain.monitors.due_times import run_time_limit
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import Run
from tocsin.domain.periods.marks import Mark
from tocsin.domain.stats.counters import lateness
from tocsin.domain.targets.description import AttemptDescription, one_line_cause
from tocsin.domain.wording.phrases import format_namespace_option
from tocsin.domain.wording.runs import describe_handler_skip

MAX_ERROR = 500

MISSES = frozenset({Reason.MISFIRE, Reason.EXPIRED, Reason.UPSTREAM})

EXPLANATIONS: Mapping[Reason | None, str] = {
    Reason.REPLACED: "replaced by the next run before it succeeded",
    Reason.OVERLAP: "skipped because the previous run had not finished",
    Reason.QUEUE_FULL: "skipped because too many runs were queued",
    Reason.PARENT_SKIPPED: "a parent had skipped that time",
    Reason.REQUESTED: "the run was cancelled",
    Reason.CHANGED: "the run was cancelled when the job was changed",
    Reason.EXPIRED: "the run expired while it waited for its pool",
}


def failure_signal(execution: Execution, *, count: int, since: Millis) -> Signal:
    """Build the alert signal for a job's ``count``-th consecutive failure."""
    last = execution.attempts[-1] if execution.attempts else None
    return Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=_end_time(execution),
        trouble=AlertType.FAILED,
        since=since,
        count=count,
        error=None if last is None else one_line_cause(last.error),
        execution_id=execution.id,
        attempt=None if last is None else last.number,
    )


def describe_signal(
    signal: Signal, run: Execution, attempt: Attempt, described: AttemptDescription
) -> Signal:
    """Add the host, cause, output, hint and grouping key of the attempt that a signal is about."""
    error = signal.error
    if signal.attempt is not None and described.cause is not None:
        # The signal's text begins with the attempt's error, and may go on to say why the run is
        # still overdue. Replace only the first part with the target's own description.
        error = described.cause + (error or "").removeprefix(one_line_cause(attempt.error) or "")
    return replace(
        signal,
        error=error and error[:MAX_ERROR],
        host=described.host,
        http_status=attempt.http_status,
        output=described.excerpt(),
        from_worker=described.output_is_end,
        cause=described.grouping_key or signal.cause,
        hint=_mention_handler(run, _explain_unconfirmed_calls(run, signal.hint)),
        may_have_worked=any(map(may_have_worked, run.attempts)),
        is_custom=run.is_custom,
        lacks_worker=signal.trouble is AlertType.STALE
        or described.waiting_for is not None
        or attempt.error_kind is ErrorKind.NOT_STARTED,
    )


def _mention_handler(run: Execution, hint: str | None) -> str | None:
    """Add to a ``hint`` that the run's failure handler has not started, if that is so."""
    reason = run.context and run.context.handler_skipped
    if run.context is None or not reason or reason == Reason.OVERLAP:
        return hint
    advice = f"The failure handler did not start: {describe_handler_skip(reason)}."
    if reason == Reason.UNKNOWN_OUTCOME:
        command = (
            f"tocsin runs retry {run.context.handler_run}{format_namespace_option(run.namespace)}"
        )
        advice += f" If it has not, run `{command}`. `tocsin undone` lists each such run."
    return f"{hint} {advice}" if hint else advice


def _explain_unconfirmed_calls(run: Execution, hint: str | None) -> str | None:
    """Add to a ``hint`` that some of a run's calls may have done their work, if that is so."""
    calls = [attempt for attempt in run.attempts if attempt.started and attempt.sent]
    if not (unconfirmed := list(filter(may_have_worked, calls))):
        return hint
    if len(calls) == 1:
        said = "The target was called once, and that call may have worked."
    else:
        which = "each call" if len(unconfirmed) == len(calls) else f"{len(unconfirmed)} of them"
        said = f"The target was called {len(calls)} times, and {which} may have worked."
    return " ".join(filter(None, (said, _advise_on_timeouts(calls) or hint)))


def _advise_on_timeouts(calls: Sequence[Attempt]) -> str | None:
    # Leave out attempts with status 202 or without an HTTP request: their timeout means that a
    # worker has not reported, not that the call was slow.
    requests = [call for call in calls if call.timings and call.http_status != 202]
    is_own = any(call.error_kind is ErrorKind.TIMEOUT for call in requests)
    if not (is_own or any(map(has_proxy_timed_out, requests))):
        return None
    whose, condition = ("job's", "timeout") if is_own else ("proxy's", "5xx")
    remedy = f"If it needs longer, raise the {whose} timeout."
    if len(calls) == 1:
        return remedy
    return (
        f"{remedy} If a repeat is not safe, remove {condition} from the job's retry conditions "
        "(retry.on)."
    )


def miss_signal(execution: Execution) -> Signal:
    """Build the alert signal that reports a job as down because it missed a run."""
    if execution.reason is Reason.UPSTREAM:
        return given_up_signal(execution, _end_time(execution))
    return Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=_end_time(execution),
        trouble=AlertType.MISSED,
        since=execution.fire_time,
        count=execution.skipped_count or 1,
        error=EXPLANATIONS.get(execution.reason),
        execution_id=execution.id,
        cause="missed",
    )


def late_or_slow_signal(execution: Execution, limits: RunLimits) -> Signal | None:
    """Return an alert signal if a successful execution started late or its call took too long."""
    if not execution.attempts:
        return None
    measured = Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=_end_time(execution),
        since=execution.due,
        late=lateness(execution),
        lasted=round(execution.attempts[-1].longest_share_ms),
    )
    return check_run_limits(measured, limits)


def check_run_limits(measured: Signal, limits: RunLimits) -> Signal | None:
    """Return an alert if a successful run was too slow or too late; otherwise ``None``."""
    late, lasted = measured.late or 0, measured.lasted or 0
    if limits.longest is not None and lasted > limits.longest:
        trouble, error = AlertType.OVERRUN, f"it took {format_duration(lasted)}"
    elif limits.late is not None and late > limits.late:
        trouble, error = AlertType.LATE, _describe_delay(late)
    else:
        return None
    return replace(measured, trouble=trouble, error=error, cause=trouble.value)


def late_start_signal(execution: Execution, delay: Millis) -> Signal:
    """Build the alert signal for an unfinished execution that started later than a rule allows."""
    return Signal(
        kind=SubjectKind.JOB,
        id=execution.job_id,
        sign=SignalKind.DOWN,
        at=execution.due + delay,
        trouble=AlertType.LATE,
        since=execution.due,
        error=_describe_delay(delay),
        execution_id=execution.id,
        cause=AlertType.LATE.value,
    )


def overrun_signal(
    job: Job, began: Millis, policy: AlertPolicy, now: Millis, *, execution_id: str | None = None
) -> Signal | None:
    """Return an alert signal if a running job has exceeded its maximum duration.

    If no rule sets a maximum, it is derived from the job's schedule, as for monitors, unless the
    job has a timeout and an overlap policy that lets a run outlast the next fire time.
    """
    spec = job.spec
    longest = policy.rule_for(as_subject(job)).longest
    expected = MonitorSpec(schedule=spec.schedule, longest_run=longest)
    limit = run_time_limit(expected, Run(id="", started_at=began, seen_at=began))
    timeout = spec.target.expected_duration
    if longest is None and timeout is not None:
        # A call normally ends at its timeout. One that is still running a minute later cannot be
        # interrupted, and counts as overrun.
        timed_out = began + timeout + MINUTE
        may_outlast = (
            spec.applied_overlap in {Overlap.SKIP, Overlap.QUEUE} and spec.target.time_limit
        )
        limit = timed_out if may_outlast else min(limit, timed_out)
    if now <= limit:
        return None
    return Signal(
        kind=SubjectKind.JOB,
        id=job.id,
        sign=SignalKind.DOWN,
        at=now,
        trouble=AlertType.OVERRUN,
        since=limit,
        error=f"it has been running for more than {format_duration(round(limit - began, -3))}",
        execution_id=execution_id,
        cause=AlertType.OVERRUN.value,
    )


def recovery_signal(execution: Execution) -> Signal:
    """Build the alert signal that reports a job as healthy after a successful execution."""
    return Signal(
        kind=SubjectKind.JOB, id=execution.job_id, sign=SignalKind.UP, at=_end_time(execution)
    )


def attribute_to_mark(signal: Signal, mark: Mark) -> Signal:
    """Have a recovery say that a person's mark has caused it, and not a successful run."""
    return replace(signal, marked_by=mark.by, note=mark.note)


def is_miss(execution: Execution) -> bool:
    """Whether an execution was given up because it could not start in time."""
    # If the queue was full for a scheduled run, the next one makes up for it. Nothing makes up for
    # a refused trigger, so only that is a miss.
    if execution.reason is Reason.QUEUE_FULL:
        return execution.trigger is TriggerKind.MANUAL
    return execution.reason in MISSES


def _describe_delay(delay: Millis) -> str:
    return f"it started {format_duration(delay)} late"


def _end_time(execution: Execution) -> Millis:
    return execution.due if execution.finished_at is None else execution.finished_at
