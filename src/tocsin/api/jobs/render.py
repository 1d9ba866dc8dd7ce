"""JSON rendering of jobs."""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, cast

from tocsin.api.attention.health_reasons import reason_json
from tocsin.api.executions.render import summary_json
from tocsin.api.executions.schemas import ExecutionSummary
from tocsin.api.jobs.schemas import JobHealthOut, JobOut, JobStatusOut, PreviewOut
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.codec import spec_to_json
from tocsin.domain.jobs.health import JobCondition
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.domain.wording.health import describe_job, describe_job_failures
from tocsin.domain.wording.phrases import phrase_json
from tocsin.domain.wording.reasons import HealthReason
from tocsin.services.executions.service import JobState
from tocsin.services.jobs.previews import Preview
from tocsin.store.port import JobView


def job_json(view: JobView, encoded: Mapping[str, Any] | None = None) -> JobOut:
    """Render a job as JSON; pass its already serialized definition as ``encoded`` to save time."""
    job, last = view.job, view.last_execution
    data = {
        "id": job.id,
        "name": job.name,
        **(encoded or spec_to_json(job.spec)),
        "schedule": _schedule_json(job.spec.schedule),
        "status": view.status._value_,
        "version": job.version,
        "created_at": _format_cached(job.created_at),
        "updated_at": _format_cached(job.updated_at),
        "next_fire_at": _format_cached(view.next_run_at),
        "last_execution": None if last is None else summary_json(last),
        "failing_since": _format_cached(view.failing_since),
        "failures_in_a_row": view.failures,
    }
    if job.spec.inherits_schedule:
        data["inherited_schedule"] = data["schedule"]
        data["schedule"] = _follower_schedule_json(job.spec)
    # Absent unless set: clients that send a job back remove only the read-only fields they know.
    if job.paused_until is not None:
        data["paused_until"] = format_instant(job.paused_until)
    if (skipped := view.skipped_fire_at) is not None:
        data["skipped_fire_at"] = format_instant(skipped)
    return cast("JobOut", data)


def health_json(view: JobView, condition: JobCondition, reason: HealthReason) -> JobHealthOut:
    """Render a job's health.

    It is sent only on request, because released clients send back the fields that they do not know.
    """
    rendered = {
        "state": condition.health,
        "reason": condition.reason,
        "since": format_optional(condition.since),
        "missed_since": format_optional(condition.missed_since),
        "execution_id": condition.execution_id,
        "waits_for_parent": condition.waits_for_parent,
        **awaited_json(condition.awaited),
        "phrase": phrase_json(describe_job(view, condition)),
        "failure_phrase": phrase_json(describe_job_failures(view, condition)),
    }
    return cast("JobHealthOut", rendered | reason_json(reason))


# The jobs of a batch or a list share times and schedules.
_format_cached = lru_cache(maxsize=8_192)(format_optional)


@lru_cache(maxsize=8_192)
def _schedule_json(schedule: Schedule) -> Mapping[str, str | None]:
    return schedule.to_json() | {"description": schedule.describe()}


def _follower_schedule_json(spec: JobSpec) -> Mapping[str, Any]:
    first, schedule = spec.after[0], spec.schedule
    description = f"{'Standby for' if first.standby else 'After'} {first.name}"
    if not schedule.is_on_demand:
        description += f": {schedule.describe()}"
    own = Schedule(kind=OnDemand(), timezone=schedule.timezone)
    return own.to_json() | {"description": description}


def job_status_json(state: JobState) -> JobStatusOut:
    """Render a job's status."""
    job = state.view.job
    return {
        "id": job.id,
        "name": job.name,
        "status": state.view.status,
        "version": job.version,
        "next_fire_at": format_optional(state.view.next_run_at),
        "paused_until": format_optional(job.paused_until),
        "skipped_fire_at": format_optional(state.view.skipped_fire_at),
        "live": {
            "items": [summary_json(item) for item in state.live.items],
            "more": state.live.next is not None,
        },
        "last_execution": _optional_summary(state.view.last_execution),
        "last_succeeded": _optional_summary(state.last_succeeded),
        "last_failed": _optional_summary(state.last_failed),
        "failing_since": format_optional(state.view.failing_since),
        "failures_in_a_row": state.view.failures,
    }


def preview_json(preview: Preview) -> PreviewOut:
    """Render a schedule preview."""
    return {
        "description": preview.schedule.describe(),
        "timezone": preview.schedule.timezone,
        "items": [
            {
                "fire_time": format_instant(fire.fire_time),
                "local": fire.local,
                "offset_changed": fire.offset_changed,
            }
            for fire in preview.fires
        ],
        "errors": [
            {"field": problem.field, "message": problem.message, "code": problem.code}
            for problem in preview.problems
        ],
    }


def _optional_summary(execution: Execution | None) -> ExecutionSummary | None:
    return None if execution is None else summary_json(execution)
