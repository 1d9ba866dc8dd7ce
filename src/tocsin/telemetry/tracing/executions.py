"""The spans of a finished execution, built from its stored record.

An execution can outlive the node that started it, so no span is kept open in memory. The spans
bypass the SDK's tracer, which cannot be given the ids that the target has already received.
The spans of a function that runs in the node's process are therefore not children of its attempt.
A test call has no stored record, and so no spans.
"""

from collections.abc import Iterator, Mapping

from msgspec.structs import asdict
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan
from opentelemetry.sdk.util.instrumentation import InstrumentationScope
from opentelemetry.trace import SpanContext, SpanKind, Status, StatusCode, TraceFlags

from tocsin.domain.calls.traces import span_id_of, trace_id_of
from tocsin.domain.executions.model import Attempt, Execution, State
from tocsin.domain.instant import format_instant

_NS_PER_MS = 1_000_000
_SAMPLED = TraceFlags(TraceFlags.SAMPLED)
_ERROR = Status(StatusCode.ERROR)
_UNSET = Status(StatusCode.UNSET)


def span_context(execution_id: str, attempt: int = 0) -> SpanContext:
    """Return the OpenTelemetry span context of an execution or of one of its attempts."""
    return SpanContext(
        int(trace_id_of(execution_id), 16),
        int(span_id_of(execution_id, attempt), 16),
        is_remote=False,
        trace_flags=_SAMPLED,
    )


def execution_spans(
    execution: Execution, resource: Resource, scope: InstrumentationScope
) -> Iterator[ReadableSpan]:
    """Yield a tracing span for each attempt of an execution, and their parent span."""
    root = span_context(execution.id)
    end = (execution.finished_at or execution.due) * _NS_PER_MS
    start = min(execution.due * _NS_PER_MS, end)  # It can be cancelled before it is due.
    for attempt in execution.attempts:
        attempt_start = attempt.started_at * _NS_PER_MS
        attempt_end = attempt_start + round(attempt.duration_ms * _NS_PER_MS)
        start, end = min(start, attempt_start), max(end, attempt_end)
        yield ReadableSpan(
            "attempt",
            context=span_context(execution.id, attempt.number),
            parent=root,
            kind=SpanKind.CLIENT,
            attributes=_attempt_attributes(attempt),
            status=_ERROR if attempt.error_kind else _UNSET,
            start_time=attempt_start,
            end_time=attempt_end,
            resource=resource,
            instrumentation_scope=scope,
        )
    yield ReadableSpan(
        "execution",
        context=root,
        attributes=_execution_attributes(execution),
        status=_ERROR if execution.state is State.FAILED else _UNSET,
        start_time=start,
        end_time=end,
        resource=resource,
        instrumentation_scope=scope,
    )


def _execution_attributes(execution: Execution) -> dict[str, str | float]:
    return _without_none(
        {
            "tocsin.namespace": execution.namespace,
            "tocsin.job.id": execution.job_id,
            "tocsin.job.name": execution.job_name,
            "tocsin.execution.id": execution.id,
            "tocsin.execution.fire_time": format_instant(execution.fire_time),
            "tocsin.execution.trigger": execution.trigger.value,
            "tocsin.execution.state": execution.state.value,
            "tocsin.execution.reason": execution.reason.value if execution.reason else None,
            "tocsin.execution.retry_of": execution.retry_of,
        }
    )


def _attempt_attributes(attempt: Attempt) -> dict[str, str | float]:
    timings = {} if attempt.timings is None else asdict(attempt.timings)
    return _without_none(
        {
            "tocsin.attempt.number": attempt.number,
            "tocsin.attempt.node": attempt.node,
            "http.response.status_code": attempt.http_status,
            "error.type": attempt.error_kind.value if attempt.error_kind else None,
            **{f"tocsin.attempt.{name}": ms for name, ms in timings.items() if name != "total_ms"},
        }
    )


def _without_none(attributes: Mapping[str, str | float | None]) -> dict[str, str | float]:
    return {name: value for name, value in attributes.items() if value is not None}
