"""The responses about backfills, and their rendering."""

from typing import Annotated

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant
from tocsin.domain.backfills.model import Backfill, BackfillState, count_periods
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.schedule.zones import format_local_time
from tocsin.services.backfills.downstream import JobPeriods

MAX_PREVIEWED = 100


class BackfillPreviewOut(TypedDict):
    """What a backfill would run."""

    scheduled: Annotated[int, Field(description="The number of scheduled times in the range.")]
    total: Annotated[int, Field(description="Of these, the periods that would run.")]
    succeeded: Annotated[int, Field(description="Left out, because they have succeeded.")]
    unfinished: Annotated[int, Field(description="Left out, because a run is unfinished.")]
    timezone: str
    periods: Annotated[
        list[str],
        Field(description=f"The first {MAX_PREVIEWED} that would run, in the job's time zone."),
    ]
    downstream: Annotated[dict[str, int], Field(description="The periods of each further job.")]


class BackfillFailureOut(TypedDict):
    """A period whose run failed or was cancelled."""

    fire_time: Instant
    execution_id: str
    error: str


class BackfillOut(TypedDict):
    """A backfill and its progress."""

    id: str
    job_id: str
    state: Annotated[
        BackfillState, Field(description="`failed` if it has ended with failed or blocked periods.")
    ]
    first: Annotated[Instant, Field(description="The first scheduled time in the range.")]
    last: Instant
    timezone: Annotated[str, Field(description="That of the job at the start.")]
    all: bool
    params: dict[str, str]
    downstream: Annotated[list[str], Field(description="The jobs whose backfills follow this one.")]
    total: Annotated[int, Field(description="The sum of the next four numbers.")]
    succeeded: int
    failed: int
    blocked: Annotated[int, Field(description="Not run, for lack of a parent's success.")]
    remaining: int
    left_out: Annotated[int, Field(description="Further periods, which other runs cover.")]
    next_period: Annotated[Instant | None, Field(description="The oldest one that remains.")]
    execution_id: Annotated[str | None, Field(description="Its unfinished run.")]
    waiting_for: Annotated[str | None, Field(description="Why the next run has not started.")]
    failures: Annotated[
        list[BackfillFailureOut], Field(description="Those that have not succeeded since.")
    ]
    dismissed: Annotated[bool, Field(description="Cancelled, so its failures raise no alert.")]
    created_at: Instant
    created_by: str
    finished_at: Instant | None


class BackfillList(TypedDict):
    """A job's newest backfills, newest first."""

    items: list[BackfillOut]
    next_cursor: None


def preview_json(own: JobPeriods, *downstream: JobPeriods) -> BackfillPreviewOut:
    """Render the periods that a backfill would run."""
    selection, timezone = own.selection, own.job.spec.schedule.timezone
    scheduled, total = len(selection.scheduled), len(selection.wanted)
    return {
        "scheduled": scheduled,
        "total": total,
        "succeeded": scheduled - total - selection.unfinished,
        "unfinished": selection.unfinished,
        "timezone": timezone,
        "periods": [format_local_time(one, timezone) for one in selection.wanted[:MAX_PREVIEWED]],
        "downstream": {one.job.name: len(one.selection.wanted) for one in downstream},
    }


def backfill_json(backfill: Backfill) -> BackfillOut:
    """Render a backfill."""
    blocked = count_periods(backfill.blocked)
    return {
        "id": backfill.id,
        "job_id": backfill.job_id,
        "state": backfill.state,
        "first": format_instant(backfill.first),
        "last": format_instant(backfill.last),
        "timezone": backfill.timezone,
        "all": backfill.all,
        "params": backfill.params or {},
        "downstream": list(backfill.downstream),
        "total": backfill.succeeded + backfill.failed + blocked + backfill.remaining,
        "succeeded": backfill.succeeded,
        "failed": backfill.failed,
        "blocked": blocked,
        "remaining": backfill.remaining,
        "left_out": backfill.left_out,
        "next_period": format_optional(backfill.next_period),
        "execution_id": backfill.execution_id,
        "waiting_for": None if backfill.waiting_for is None else backfill.waiting_for.description,
        "failures": [
            {
                "fire_time": format_instant(one.fire_time),
                "execution_id": one.execution_id,
                "error": one.error,
            }
            for one in backfill.failures
        ],
        "dismissed": backfill.dismissed,
        "created_at": format_instant(backfill.created_at),
        "created_by": backfill.created_by,
        "finished_at": format_optional(backfill.finished_at),
    }
