"""Trace ids in log lines."""

from collections.abc import Callable, Iterable
from contextvars import ContextVar

from tocsin.domain.calls.traces import trace_id_of
from tocsin.engine.outcome_log import LogEvent

_enabled = False
_bound: ContextVar[dict[str, str]] = ContextVar("trace_fields")


def set_enabled(enabled: bool) -> None:
    """Set whether log lines get trace ids."""
    global _enabled  # noqa: PLW0603  # logging is configured per process
    _enabled = enabled


def bind_trace_id(trace_id: int) -> Callable[[], None]:
    """Add a trace id to the current task's log lines.

    The returned function removes it, also from timers and tasks that have inherited the context.
    """
    fields = {"trace_id": f"{trace_id:032x}"}
    _bound.set(fields)
    return fields.clear


def add_trace_ids(events: Iterable[LogEvent]) -> None:
    """Add ``trace_id`` to log events that belong to an execution, request or notification."""
    if not _enabled:
        return
    bound = _bound.get(None)
    for _, fields in events:
        if execution_id := fields.get("execution_id"):
            fields["trace_id"] = trace_id_of(execution_id)
        elif bound:
            fields.update(bound)
