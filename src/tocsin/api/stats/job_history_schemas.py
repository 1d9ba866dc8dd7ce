"""Response schemas and rendering for job summaries and calendars."""

from collections.abc import Sequence
from typing import Annotated, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.executions.render import execution_duration_ms
from tocsin.api.http.schemas import Instant
from tocsin.api.system.render import success_ratio
from tocsin.api.system.schemas import PercentilesOut, SuccessRatio
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis, format_instant, format_optional
from tocsin.domain.stats.counters import lateness
from tocsin.domain.wording.runs import RUN_WORDS
from tocsin.services.stats.job_history import CalendarDay, RecentExecutions


class GlanceOut(TypedDict):
    """The state and timing of an execution, as shown in the job list."""

    id: str
    fire_time: Instant
    state: State
    waiting: NotRequired[Annotated[bool, Field(description="Whether it waits for a runner.")]]
    reason: Reason | None
    reason_text: NotRequired[Annotated[str, Field(description="`reason` in words, if it is set.")]]
    skipped_count: int | None
    attempt_count: int
    duration_ms: float | None
    lateness_ms: int | None
    http_status: int | None
    error_kind: ErrorKind | None


class JobRecentOut(TypedDict):
    """A job's recent executions and their statistics."""

    job_id: str
    executions: Annotated[list[GlanceOut], Field(description="Newest first.")]
    last_success_at: Annotated[Instant | None, Field(description="null: none in the history.")]
    success_ratio: SuccessRatio
    duration_ms: PercentilesOut


class RecentOut(TypedDict):
    """The recent executions of each requested job, in the order of the request."""

    items: list[JobRecentOut]


class CalendarDayOut(TypedDict):
    """A job's execution counts by result for one day in the requested time zone."""

    date: Annotated[str, Field(examples=["2026-12-24"])]
    succeeded: int
    failed: int
    cancelled: int
    skipped: int
    live: int
    more: Annotated[bool, Field(description="There are more; the newest 100 are counted.")]
    any_failed: Annotated[bool, Field(description="Whether any failed, counted or not.")]


class CalendarOut(TypedDict):
    """A job's execution counts per day, oldest day first."""

    timezone: str
    history_since: Annotated[
        Instant, Field(description="Earlier history is deleted and not counted.")
    ]
    successes_since: Annotated[
        Instant, Field(description="Earlier successes may be deleted, and then are not counted.")
    ]
    items: list[CalendarDayOut]


def recent_executions_json(found: Sequence[RecentExecutions]) -> RecentOut:
    """Render the recent results of several jobs."""
    return {"items": [_job_summary(recent) for recent in found]}


def _job_summary(recent: RecentExecutions) -> JobRecentOut:
    success = recent.last_success
    return {
        "job_id": recent.job_id,
        "executions": [
            _execution_summary(execution, waiting=execution.id in recent.waiting)
            for execution in recent.executions
        ],
        "last_success_at": format_optional(success.finished_at if success else None),
        "success_ratio": success_ratio(recent.succeeded, recent.failed, recent.missed),
        "duration_ms": {
            "p50": recent.duration.p50,
            "p95": recent.duration.p95,
            "p99": recent.duration.p99,
            "max": recent.duration.max,
        },
    }


def _execution_summary(execution: Execution, *, waiting: bool) -> GlanceOut:
    last = execution.attempts[-1] if execution.attempts else None
    summary: GlanceOut = {
        "id": execution.id,
        "fire_time": format_instant(execution.fire_time),
        "state": execution.state,
        "reason": execution.reason,
        "skipped_count": execution.skipped_count,
        "attempt_count": len(execution.attempts),
        "duration_ms": execution_duration_ms(execution),
        "lateness_ms": lateness(execution),
        "http_status": None if last is None else last.http_status,
        "error_kind": None if last is None else last.error_kind,
    }
    if execution.reason is not None:
        summary["reason_text"] = RUN_WORDS[execution.reason].text
    if waiting:
        summary["waiting"] = True
    return summary


def calendar_json(
    timezone: str, days: Sequence[CalendarDay], history_since: Millis, successes_since: Millis
) -> CalendarOut:
    """Render a job's daily results."""
    return {
        "timezone": timezone,
        "history_since": format_instant(history_since),
        "successes_since": format_instant(successes_since),
        "items": [
            {
                "date": day.day.isoformat(),
                "succeeded": day.counts[State.SUCCEEDED],
                "failed": day.counts[State.FAILED],
                "cancelled": day.counts[State.CANCELLED],
                "skipped": day.counts[State.SKIPPED],
                "live": day.counts[State.PENDING] + day.counts[State.CLAIMED],
                "more": day.more,
                "any_failed": day.failed,
            }
            for day in days
        ],
    }
