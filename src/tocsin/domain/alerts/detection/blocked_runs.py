"""Alert signals about runs that wait, or have waited, for their job's parents.

Each signal names the parents responsible, so that the job can join a parent's incident.
"""

from collections.abc import Sequence
from dataclasses import replace

from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.dependencies.model import Need, ParentWait, as_awaited
from tocsin.domain.dependencies.waits import describe_unmet, name_parents
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis

MAX_NAMES = 400
"""The maximum length, in characters, of the list of parents in an error text."""


def upstream_key(parent_id: str) -> str:
    """Return the grouping key of the incident for the jobs that wait for this parent.

    If the parent itself goes down later, it finds and joins that incident by the same key.
    """
    return f"upstream:{parent_id}"


def given_up_signal(run: Execution, at: Millis) -> Signal:
    """Build the "missed" signal for a run that has not got the results of its parents."""
    wait = run.parent_wait
    causes = (wait.causes or [need.id for need in wait.unmet]) if wait else ()
    names = describe_unmet(wait)[:MAX_NAMES]
    error = f"still waiting for {names}" if run.live else f"skipped after waiting for {names}"
    return _signal(run, AlertType.MISSED, at, error, causes, named=wait.unmet if wait else ())


def waiting_signal(run: Execution, parent_id: str, at: Millis) -> Signal:
    """Build the signal that adds a waiting run's job to its parent's incident, but opens none."""
    error = f"waiting for {describe_unmet(run.parent_wait)[:MAX_NAMES]}"
    unmet = run.parent_wait.unmet if run.parent_wait else ()
    return replace(
        _signal(run, AlertType.LATE, at, error, [parent_id], named=unmet), joins_only=True
    )


def blocked_signal(run: Execution) -> Signal:
    """Build the "late" signal for a run that waits for a parent which needs somebody to act.

    The parent's period is neither done nor in progress, so waiting alone will not help.
    """
    wait = run.parent_wait or ParentWait(since=run.due)
    error = f"waiting for {name_parents(wait.blockers)[:MAX_NAMES]}"
    causes = [need.id for need in wait.blockers]
    return _signal(
        run, AlertType.LATE, wait.blocked_at or wait.since, error, causes, named=wait.blockers
    )


def _signal(
    run: Execution,
    trouble: AlertType,
    at: Millis,
    error: str,
    causes: Sequence[str],
    *,
    named: Sequence[Need],
) -> Signal:
    return Signal(
        kind=SubjectKind.JOB,
        id=run.job_id,
        sign=SignalKind.DOWN,
        at=at,
        trouble=trouble,
        since=run.due,
        error=error,
        execution_id=run.id,
        cause=upstream_key(causes[-1]) if causes else trouble.value,
        blocked_by=tuple(causes),
        awaited=as_awaited(named),
    )
