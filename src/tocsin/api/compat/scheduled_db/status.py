"""Job statuses of the ``scheduled-db`` API, derived from each job's last execution."""

from collections.abc import Iterator, Mapping, Sequence

from tocsin.api.compat.jobs import ExecutionStage, get_execution_stage
from tocsin.api.compat.scheduled_db.jobs import epoch_seconds, get_client_job_id
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus, Json
from tocsin.store.port import JobView

PENDING, IN_PROGRESS, COMPLETED = "pending", "in_progress", "completed"
FAILED, CANCELLED, TIMEOUT = "failed", "cancelled", "timeout"
STATUSES = (PENDING, IN_PROGRESS, COMPLETED, FAILED, CANCELLED, TIMEOUT)

_STAGES = {
    ExecutionStage.WAITING: PENDING,
    ExecutionStage.RUNNING: IN_PROGRESS,
    ExecutionStage.RETRYING: IN_PROGRESS,
    ExecutionStage.SUCCEEDED: COMPLETED,
    ExecutionStage.CANCELLED: CANCELLED,
}
_ERRORS = {
    ErrorKind.TIMEOUT: "timeout",
    ErrorKind.DNS: "dns_error",
    ErrorKind.HTTP_STATUS: "http_error",
    ErrorKind.REDIRECT: "http_error",
}


def derive_job_status(view: JobView, now: Millis) -> str:
    """Return a job's ``scheduled-db`` status, derived from its last execution."""
    if view.job.status is JobStatus.CANCELLED:
        return CANCELLED
    last = view.last_execution
    # A one-time job may have been rescheduled since it ran.
    once = view.job.spec.schedule.is_once
    if last is None or (once and view.next_fire_at is not None):
        return PENDING
    stage = get_execution_stage(last, now)
    if stage is ExecutionStage.FAILED:
        timed_out = last.attempts and last.attempts[-1].error_kind is ErrorKind.TIMEOUT
        return TIMEOUT if timed_out else FAILED
    return _STAGES[stage]


def get_last_fire_time(view: JobView) -> Millis | None:
    """Return a job's last fire time."""
    return None if view.last_execution is None else view.last_execution.fire_time


def summary_json(view: JobView, now: Millis) -> dict[str, Json]:
    """Render a job's status as an item of the ``scheduled-db`` job list."""
    last, status = view.last_execution, derive_job_status(view, now)
    ended = None if last is None or status != COMPLETED else last.finished_at
    return {
        "job_id": get_client_job_id(view.job),
        "status": status,
        "attempt_count": 0 if last is None else _count_attempts(last, now),
        "created_at": epoch_seconds(view.job.created_at),
        "completed_at": epoch_seconds(ended),
    }


def _count_attempts(execution: Execution, now: Millis) -> int:
    """Count the attempts that have begun. A running one is stored only when it ends."""
    # An execution can be claimed before it is due.
    starts_at = execution.available_at or execution.due
    if execution.state is State.CLAIMED and starts_at <= now:
        return len(execution.attempts) + 1
    return len(execution.attempts)


def state_json(view: JobView, now: Millis, nodes: Mapping[str, str]) -> dict[str, Json]:
    """Render a job's detailed status as JSON; ``nodes`` maps the ids of nodes to their names."""
    last = view.last_execution
    attempts: Sequence[Attempt] = () if last is None else last.attempts
    running = last is not None and get_execution_stage(last, now) is ExecutionStage.RUNNING
    node = attempts[-1].node if attempts else None
    if running and last is not None:
        node = nodes.get(last.owner or "")
    return {
        **summary_json(view, now),
        "first_attempt_at": epoch_seconds(attempts[0].started_at) if attempts else None,
        "last_attempt_at": epoch_seconds(attempts[-1].started_at) if attempts else None,
        "executing_node_id": node,
        "cancellation_reason": view.job.spec.metadata.get("cancellation_reason"),
    }


def attempts_json(executions: Sequence[Execution]) -> Iterator[dict[str, Json]]:
    """Yield the attempts of executions as JSON, oldest first; the input must be newest first."""
    for execution in reversed(executions):
        for attempt in execution.attempts:
            kind, ended = attempt.error_kind, attempt.started_at + round(attempt.duration_ms)
            yield {
                "attempt_num": attempt.number,
                "start_time": epoch_seconds(attempt.started_at),
                "end_time": epoch_seconds(ended),
                "node_id": attempt.node,
                "status": _get_attempt_status(kind),
                "http_status": attempt.http_status,
                "response_time_ms": round(attempt.duration_ms),
                "error_message": attempt.error or "",
                "error_type": "" if kind is None else _ERRORS.get(kind, "connection_error"),
            }


def _get_attempt_status(kind: ErrorKind | None) -> str:
    if kind is None:
        return COMPLETED
    return {ErrorKind.TIMEOUT: TIMEOUT, ErrorKind.CANCELLED: CANCELLED}.get(kind, FAILED)
