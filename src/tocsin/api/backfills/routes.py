"""Routes for the backfills and repairs of a job."""

from fastapi import FastAPI, Request, Response

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.backfills.schemas import (
    BackfillList,
    BackfillOut,
    BackfillPreviewOut,
    RepairOut,
    backfill_json,
    preview_json,
    repair_json,
)
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import IDEMPOTENCY_KEY, REPLAYED, request_docs, response_docs
from tocsin.api.http.parameters import JobRef, RefuseRepeat, Repeat, read_on_repeat
from tocsin.api.http.responses import items_json, replay_headers
from tocsin.api.http.warnings import warn
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.backfills.model import MAX_PERIODS
from tocsin.domain.periods.warnings import warn_of_uncertain
from tocsin.services.backfills.schemas import BackfillIn, RepairIn

_PATH = "/api/v1/jobs/{ref}/backfills"
_REPAIRS = "/api/v1/jobs/{ref}/repairs"
_EXAMPLE = {"from": "2025-12-01", "to": "2025-12-07"}


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that preview, start, list, resume and cancel backfills and repairs."""
    scoped = scoped_to_caller(context.services.backfills)

    @app.post(
        _PATH,
        status_code=202,
        summary="Run a job's past periods",
        description="Runs the open and dropped periods, one at a time and "
        f"oldest first. The range may have up to {MAX_PERIODS:,} scheduled times.",
        responses=response_docs(202, BackfillOut, "The backfill", 404, 409, 507, headers=REPLAYED),
        openapi_extra=request_docs(BackfillIn, _EXAMPLE, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.RETRY)
    async def start_backfill(
        ref: JobRef, request: Request, repeat: Repeat = False, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_json(request, context.body_limits.body)
        started = await scoped(request).start(
            ref, data, key=request.headers.get("idempotency-key"), on_repeat=on_repeat
        )
        warn(request, *started.warnings, *warn_of_uncertain(started.view.uncertain))
        return await concealed_response(
            context, request, backfill_json(started.view), 202, replay_headers(started.replayed)
        )

    @app.post(
        f"{_PATH}:preview",
        summary="List the periods that a backfill would run",
        responses=response_docs(200, BackfillPreviewOut, "The periods", 404, 409),
        openapi_extra=request_docs(BackfillIn, _EXAMPLE),
    )
    @requires(Action.READ)
    async def preview_backfill(ref: JobRef, request: Request) -> Response:
        data = await read_json(request, context.body_limits.body)
        selections, blockades = await scoped(request).preview(ref, data)
        warn(request, *selections[0].warnings)
        return await concealed_response(context, request, preview_json(selections, blockades))

    @app.get(
        _PATH,
        summary="List a job's backfills with their progress",
        responses=response_docs(200, BackfillList, "The newest backfills", 404),
    )
    @requires(Action.READ)
    async def list_backfills(ref: JobRef, request: Request) -> Response:
        found = await scoped(request).list_newest(ref)
        return await concealed_response(
            context, request, items_json(map(backfill_json, found), None)
        )

    @app.post(
        f"{_PATH}:resume",
        summary="Resume a job's backfill after a restore",
        description="Also resumes the backfills that follow it. Periods that ran after the "
        "backup run again, unless they need a check.",
        responses=response_docs(200, BackfillOut, "The backfill", 404, 409, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.RETRY, all_tags=True)
    async def resume_backfill(ref: JobRef, request: Request) -> Response:
        service = scoped(request).with_note(await read_note(request))
        return await concealed_response(context, request, backfill_json(await service.resume(ref)))

    @app.post(
        f"{_PATH}:cancel",
        summary="Cancel a job's backfill",
        description="Cancels the running backfill and its unfinished run. If none is running, "
        "gives up the failed periods of earlier ones, which closes their incident.",
        responses=response_docs(200, BackfillOut, "The backfill", 404, 409, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.CANCEL)
    async def cancel_backfill(ref: JobRef, request: Request) -> Response:
        service = scoped(request).with_note(await read_note(request))
        return await concealed_response(context, request, backfill_json(await service.cancel(ref)))

    @app.post(
        _REPAIRS,
        status_code=202,
        summary="Repair a job and its descendants",
        description="Runs their open periods, and those of their ancestors that these need, as one "
        "backfill for each job. Lists the periods that need a user's decision.",
        responses=response_docs(202, RepairOut, "The repair", 404, 409, 507, headers=REPLAYED),
        openapi_extra=request_docs(RepairIn, _EXAMPLE, required=False, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.RETRY)
    async def start_repair(ref: JobRef, request: Request) -> Response:
        data = await read_optional_json(request, context.body_limits.body)
        started = await scoped(request).repair(
            ref, data, key=request.headers.get("idempotency-key")
        )
        warn(request, *started.warnings)
        return await concealed_response(
            context, request, repair_json(started), 202, replay_headers(started.replayed)
        )

    @app.post(
        f"{_REPAIRS}:preview",
        summary="List what a repair would run and leave",
        responses=response_docs(200, RepairOut, "The periods", 404, 409),
        openapi_extra=request_docs(RepairIn, _EXAMPLE, required=False),
    )
    @requires(Action.READ)
    async def preview_repair(ref: JobRef, request: Request) -> Response:
        data = await read_optional_json(request, context.body_limits.body)
        previewed = await scoped(request).preview_repair(ref, data)
        warn(request, *previewed.warnings)
        return await concealed_response(context, request, repair_json(previewed))
