"""Routes that mark or repair the undone work of many jobs."""

from collections.abc import Awaitable, Callable
from typing import Annotated

from fastapi import FastAPI, Query, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.paging import id_cursor, read_id_cursor
from tocsin.api.http.parameters import CursorText
from tocsin.api.http.schemas import Instant, NamesParents
from tocsin.api.http.warnings import warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.instant import SECOND, format_instant
from tocsin.domain.periods.state import Status
from tocsin.services.periods.bulk import Batch
from tocsin.services.periods.selection import BulkMarkIn, BulkRepairIn

_MAX_WARNINGS = 3

_MARKS = "/api/v1/undone/marks"
_REPAIRS = "/api/v1/undone/repairs"
_CURSOR = "undone jobs"
_BATCHES = (
    "A request handles one batch of jobs. Repeat it with `next_cursor` as `cursor` until that is "
    "null. It is safe to start again after an interruption."
)

_Cursor = Annotated[CursorText, Query()]


class SettledJobOut(TypedDict):
    """A job whose periods are marked or repaired."""

    job_id: str
    job_name: str
    periods: int
    check: Annotated[int, Field(description="How many of them had the status `check`.")]
    backfill_id: Annotated[
        str | None, Field(description="The backfill that repairs them, if one was started.")
    ]


class LeftOutJobOut(NamesParents):
    """Periods of a job that stay as they are."""

    job_name: str
    periods: int
    advice: Annotated[str, Field(description="Why, as a sentence.")]


class WorkBatchOut(TypedDict):
    """What one request has done, or would do."""

    items: Annotated[
        list[SettledJobOut],
        Field(description="A repair includes the periods of parents that the selected ones need."),
    ]
    left_out: list[LeftOutJobOut]
    starts: Annotated[list[str], Field(description="The jobs that a mark as done may start.")]
    as_of: Annotated[Instant, Field(description="Send it in the following requests.")]
    wait: Annotated[
        float, Field(description="Seconds to wait before the next batch, to keep the interval.")
    ]
    next_cursor: str | None


def _batch_json(batch: Batch) -> WorkBatchOut:
    return {
        "items": [
            {
                "job_id": job.id,
                "job_name": job.name,
                "periods": len(periods),
                "check": sum(period.status is Status.CHECK for period in periods),
                "backfill_id": batch.backfills.get(job.id),
            }
            for job, periods in batch.taken
        ],
        "left_out": [
            {
                "job_name": name,
                "periods": count,
                "advice": reason,
                **awaited_json(batch.awaited.get(reason, ())),
            }
            for (name, reason), count in batch.left_out.items()
            if count
        ],
        "starts": list(dict.fromkeys(batch.starts)),
        "as_of": format_instant(batch.as_of),
        "wait": batch.wait / SECOND,
        "next_cursor": id_cursor(batch.last_id, _CURSOR),
    }


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that mark and repair selected undone work, and preview that."""
    scoped = scoped_to_caller(context.services.bulk_work)
    mark_body = request_docs(BulkMarkIn, {"tags": ["reminders"], "status": "done"})
    repair_body = request_docs(BulkRepairIn, {"name": "refund-*", "from": "2025-12-01"})
    done = response_docs(200, WorkBatchOut, "One batch", 507)
    previewed = response_docs(200, WorkBatchOut, "One batch")

    async def respond(
        request: Request,
        act: Callable[..., Awaitable[Batch]],
        cursor: str | None,
        *,
        preview: bool,
    ) -> Response:
        data = await read_json(request, context.body_limits.body)
        batch = await act(data, after=read_id_cursor(cursor, _CURSOR), preview=preview)
        warn(request, *batch.warnings[:_MAX_WARNINGS])
        return await concealed_response(context, request, _batch_json(batch))

    @app.post(
        _MARKS,
        summary="Mark the undone work of many jobs",
        description=f"Marks the selected periods that are `not_done` or `check`. {_BATCHES}",
        responses=done,
        openapi_extra=mark_body,
    )
    @requires(Action.TRIGGER, also=Action.RETRY)
    async def mark_undone_work(request: Request, cursor: _Cursor = None) -> Response:
        return await respond(request, scoped(request).mark, cursor, preview=False)

    @app.post(
        f"{_MARKS}:preview",
        summary="Show what a mark of many jobs would do",
        responses=previewed,
        openapi_extra=mark_body,
    )
    @requires(Action.READ)
    async def preview_undone_mark(request: Request, cursor: _Cursor = None) -> Response:
        return await respond(request, scoped(request).mark, cursor, preview=True)

    @app.post(
        _REPAIRS,
        summary="Repair the undone work of many jobs",
        description=f"Starts a repair of each job's selected periods. {_BATCHES}",
        responses=done,
        openapi_extra=repair_body,
    )
    @requires(Action.RETRY)
    async def repair_undone_work(request: Request, cursor: _Cursor = None) -> Response:
        return await respond(request, scoped(request).repair, cursor, preview=False)

    @app.post(
        f"{_REPAIRS}:preview",
        summary="Show what a repair of many jobs would run",
        responses=previewed,
        openapi_extra=repair_body,
    )
    @requires(Action.READ)
    async def preview_undone_repair(request: Request, cursor: _Cursor = None) -> Response:
        return await respond(request, scoped(request).repair, cursor, preview=True)
