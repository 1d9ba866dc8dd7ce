"""Batched logging of execution outcomes, one line per execution."""

from collections.abc import Iterable, MutableMapping
from typing import Any, TypeAlias

import structlog

from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import format_instant
from tocsin.domain.stats.counters import lateness

log = structlog.stdlib.get_logger("tocsin")

LogEvent: TypeAlias = tuple[str, MutableMapping[str, Any]]
"""The name of an event and its fields."""

BATCH_EVENT = "outcomes"
"""An event that carries a batch of ``lines``. The log's formatter prints each as its own line.

A call of the logger for each execution would take more CPU time than the job's HTTP request.
"""

# Reading a member from its enum class is slow, so the code for every fire uses this alias.
_SUCCEEDED = State.SUCCEEDED


def log_outcomes(executions: Iterable[Execution]) -> None:
    """Log executions that ended or will be retried."""
    infos: list[LogEvent] = []
    warnings: list[LogEvent] = []
    errors: list[LogEvent] = []
    for execution in executions:
        state = execution.state
        if state is _SUCCEEDED:
            infos.append(("execution.succeeded", _build_log_fields(execution)))
        elif state is State.CANCELLED:
            infos.append(("execution.cancelled", _build_log_fields(execution)))
        elif state is State.FAILED:
            errors.append(("execution.failed", _build_log_fields(execution)))
        elif state is State.SKIPPED:
            fields = {
                "fire_time": format_instant(execution.fire_time),
                **_build_log_fields(execution),
            }
            lines = infos if execution.reason is Reason.NOT_NEEDED else warnings
            lines.append(("execution.skipped", fields))
        elif state is State.PENDING and execution.available_at and execution.attempts:
            fields = _build_log_fields(execution)
            fields["retry_at"] = format_instant(execution.available_at)
            warnings.append(("execution.retrying", fields))
    if infos:
        log.info(BATCH_EVENT, lines=infos)
    if warnings:
        log.warning(BATCH_EVENT, lines=warnings)
    if errors:
        log.error(BATCH_EVENT, lines=errors)


def _build_log_fields(execution: Execution) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "job": execution.job_name,
        "execution_id": execution.id,
        "job_id": execution.job_id,
    }
    if execution.reason is not None:
        fields["reason"] = execution.reason.value
    if execution.skipped_count:
        fields["skipped_count"] = execution.skipped_count
    attempts = execution.attempts
    if attempts:
        last = attempts[-1]
        fields["attempt"] = last.number
        # This rounds to one decimal place, and is faster than `round`.
        fields["duration_ms"] = int(last.duration_ms * 10 + 0.5) / 10
        fields["lateness_ms"] = lateness(execution)
        if last.http_status is not None:
            fields["http_status"] = last.http_status
        if last.error_kind is not None:
            fields["error_kind"] = last.error_kind.value
            fields["error"] = last.error
    return fields
