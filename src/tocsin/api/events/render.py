"""The data kept for each event, and its rendering as JSON."""

from collections.abc import (
    Callable,
)
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, TypeAlias

import orjson

from tocsin.domain.executions.model import EVENT_FIELDS, Execution
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.stats.counters import lateness

MAX_ERROR = 500
"""The maximum length of the error message in an event."""

Row: TypeAlias = tuple[Any, ...] | Execution
"""The source data of a lazily rendered event."""


@dataclass(frozen=True, slots=True)
class Event:
    """A rendered event, with the fields that readers filter by."""

    kind: str
    namespace: str
    job_id: str
    job_name: str
    data: bytes


MAX_EXCERPT = 200
"""Executions with a longer response excerpt are reduced to a few fields before buffering."""

JOB_ROW: Callable[[Any], tuple[Any, ...]] = attrgetter(
    "id", "namespace", "name", "status", "version", "updated_at"
)
_EXECUTION_ROW: Callable[[Any], tuple[Any, ...]] = attrgetter(*EVENT_FIELDS)


def compact_execution(execution: Execution) -> Row:
    """Reduce an execution to the fields that its event needs, to save buffer memory.

    An execution that is already small is returned unchanged, which avoids a copy.
    """
    attempts = execution.attempts
    if execution.input is not None or execution.context is not None or len(attempts) > 1:
        return _extract_event_fields(execution)
    if attempts:
        error, response = attempts[0].error, attempts[0].response
        if error is not None or (response is not None and len(response.excerpt) > MAX_EXCERPT):
            return _extract_event_fields(execution)
    return execution


def _extract_event_fields(execution: Execution) -> tuple[Any, ...]:
    attempts = execution.attempts
    if not attempts:
        return (*_EXECUTION_ROW(execution), 0, None, None, None, None, None, None)
    first, last = execution.first_started_attempt, attempts[-1]
    return (
        *_EXECUTION_ROW(execution),
        len(attempts),
        None if first is None else first.started_at,
        lateness(execution),
        execution.duration_ms,
        last.http_status,
        last.error_kind,
        last.error,
    )


def reset_event(kind: str, row: Any) -> Event:
    """Build the ``reset`` event, which tells clients that events from other nodes were lost."""
    data = {"reason": "news_lost", "last_event_id": row[0]}
    return Event(kind, "", "", "", orjson.dumps(data))


def job_event(kind: str, row: Any) -> Event:
    """Build the stream event for a job change from the buffered job fields."""
    job_id, namespace, name, status, version, updated_at = row
    data = {
        "id": job_id,
        "name": name,
        "status": status,
        "version": version,
        "updated_at": format_instant(updated_at),
    }
    return Event(kind, namespace, job_id, name, orjson.dumps(data))


def execution_event(kind: str, row: Row) -> Event:
    """Build the stream event for an execution that started or changed state."""
    (
        execution_id, job_id, job_name, namespace, trigger, fire_time, due, state, reason,
        available_at, finished_at, skipped_until, skipped_count, retry_of, attempts, started_at,
        late, duration, http_status, error_kind, error,
    ) = _extract_event_fields(row) if isinstance(row, Execution) else row  # fmt: skip
    final = state.final
    data = {
        "id": execution_id,
        "job_id": job_id,
        "job_name": job_name,
        "trigger": trigger,
        "fire_time": format_instant(fire_time),
        "due": format_instant(due),
        "state": state,
        "reason": reason,
        "available_at": format_optional(available_at),
        "skipped_until": format_optional(skipped_until),
        "skipped_count": skipped_count,
        "retry_of": retry_of,
        "attempt_count": attempts,
        "started_at": format_optional(started_at),
        "finished_at": format_optional(finished_at),
        "duration_ms": None if duration is None or not final else round(duration, 3),
        "lateness_ms": late,
        "http_status": http_status,
        "error_kind": error_kind,
        "error": None if error is None else error[:MAX_ERROR],
    }
    if kind == "execution":
        kind = f"execution.{state.value}"
    return Event(kind, namespace, job_id, job_name, orjson.dumps(data))
