"""Jobs as JSON values in their shapes."""

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import TypeVar, cast

from tocsin.api.executions.render import summary_json
from tocsin.api.jobs.shapes import JobOut, JobStatusOut, PreviewOut
from tocsin.domain.codec import SPEC_START, spec_text, spec_to_json
from tocsin.domain.execution import Execution
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.schedule import Schedule
from tocsin.services.executions.service import JobState
from tocsin.services.jobs.batches import Fresh
from tocsin.services.jobs.previews import Preview
from tocsin.store.port import JobView

T = TypeVar("T")


def job_json(view: JobView) -> JobOut:
    """A job as the API shows it."""
    job = view.job
    shown = spec_to_json(job.spec)
    shown["schedule"]["description"] = _describe(job.spec.schedule)
    return cast("JobOut", {"id": job.id, "name": job.name, **shown, **_state_of(view)})


def fresh_jobs(fresh: Sequence[Fresh]) -> bytes:
    """New jobs as JSON, with commas between them.

    To write their definitions again would be most of the cost of a batch's answer, so the rest is
    put around the text that is stored. Names, ids and instants need no escapes.
    """
    return ",".join(map(_fresh_job, fresh)).encode()


def _fresh_job(fresh: Fresh) -> str:
    new = fresh.new
    job = new.job
    written = spec_text(job.spec) if new.written is None else new.written
    created = _created(job.created_at)
    return (
        f'{{"id":"{job.id}","name":"{job.name}","schedule":{{"description":{fresh.described},'
        f'{written[len(SPEC_START) : -1]},"status":"{job.status._value_}","version":{job.version},'
        f'"created_at":"{created}","updated_at":"{created}","next_fire_at":{fresh.fires},'
        '"last_execution":null,"failing_since":null,"failures_in_a_row":0}'
    )


# The jobs of a batch were all created at one instant.
_created = lru_cache(maxsize=16)(format_instant)


def _state_of(view: JobView) -> dict[str, object]:
    """What a job has beside its names and its definition."""
    job, last = view.job, view.last_execution
    created = format_instant(job.created_at)
    changed = job.updated_at != job.created_at
    return {
        "status": job.status,
        "version": job.version,
        "created_at": created,
        "updated_at": format_instant(job.updated_at) if changed else created,
        "next_fire_at": format_optional(view.next_fire_at),
        "last_execution": None if last is None else summary_json(last),
        "failing_since": format_optional(view.failing_since),
        "failures_in_a_row": view.failures,
    }


# Many jobs share a schedule, and a list of jobs describes each.
@lru_cache(maxsize=4_096)
def _describe(schedule: Schedule) -> str:
    return schedule.describe()


def job_status_json(state: JobState) -> JobStatusOut:
    """How a job is doing."""
    job = state.view.job
    return {
        "id": job.id,
        "name": job.name,
        "status": job.status,
        "version": job.version,
        "next_fire_at": format_optional(state.view.next_fire_at),
        "live": {
            "items": [summary_json(one) for one in state.live.items],
            "more": state.live.next is not None,
        },
        "last_execution": _maybe(summary_json, state.view.last_execution),
        "last_succeeded": _maybe(summary_json, state.last_succeeded),
        "last_failed": _maybe(summary_json, state.last_failed),
        "failing_since": format_optional(state.view.failing_since),
        "failures_in_a_row": state.view.failures,
    }


def preview_json(preview: Preview) -> PreviewOut:
    """Schedule previews."""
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
            {"field": one.field, "message": one.message, "code": one.code}
            for one in preview.problems
        ],
    }


def _maybe(show: Callable[[Execution], T], execution: Execution | None) -> T | None:
    return None if execution is None else show(execution)
