"""Routes under ``/api/v1/jobs`` that create, list, update, pause and delete jobs."""

from typing import Any

from fastapi import FastAPI, Request, Response

from tocsin.api.alerts.renames import warning_of_rename
from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import is_ndjson, mark_body_read, read_json
from tocsin.api.http.conditional_requests import is_create_only, parse_if_match, prefers_minimal
from tocsin.api.http.lenient_body import read_lenient
from tocsin.api.http.notes import note_docs, read_note, select_note
from tocsin.api.http.openapi import (
    ETAG,
    IDEMPOTENCY_KEY,
    IF_MATCH,
    IF_NONE_MATCH,
    PREFER,
    REPLAYED,
    ndjson_response_docs,
    request_docs,
    response_docs,
    with_ndjson_body,
)
from tocsin.api.http.paging import encode_cursor, read_job_cursor
from tocsin.api.http.parameters import JobExtrasQuery, JobFilterQuery, JobRef, RefuseRepeat
from tocsin.api.http.responses import items_json, json_response, replay_headers
from tocsin.api.http.warnings import warn
from tocsin.api.http.workers import read_batch
from tocsin.api.jobs.examples import BATCH, JOB, PATCH, PAUSE
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.jobs.responses import (
    batch_response,
    job_response,
    list_definition_warnings,
    list_edit_warnings,
    render_jobs,
    warn_of_definitions,
    warn_of_text,
)
from tocsin.api.jobs.schemas import JobBatchOut, JobCountOut, JobOut, JobPage
from tocsin.api.jobs.stream import MAX_STREAMS, MAX_STREAMS_PER_KEY, JobStreamResponse
from tocsin.api.jobs.stream_results import JOB_LINES, JobLineOut
from tocsin.domain.access.permissions import Action
from tocsin.domain.executions.model import State
from tocsin.domain.periods.warnings import warn_of_staying_cancelled
from tocsin.services.common.pauses import read_pause_end
from tocsin.services.common.slots import SlotLimiter
from tocsin.services.jobs.schemas import BatchIn, JobIn, JobPatch, JobPauseIn
from tocsin.store.port import JobQuery, JobSort, JobView

PREFIX = "/api/v1/jobs"
_STREAM = (
    "A list of jobs (`application/json`) is atomic: all or none.\n\nA stream "
    "(`application/x-ndjson`, one job per line) can have any length. Lines are stored "
    "independently as they arrive. Each gets a response line, in order, once it is committed or "
    "rejected. The last line is a summary.\n\nRead the response while you send, or set `Prefer: "
    "return=minimal`: an unread response blocks the upload. With an `Idempotency-Key`, each line "
    "gets a key derived from it and the line number, so you can resend an interrupted stream from "
    "the start.\n"
)
_MERGE_PATCH = ("application/merge-patch+json", "application/json")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage jobs."""
    limits = context.body_limits
    slots = SlotLimiter(total=MAX_STREAMS, per_key=MAX_STREAMS_PER_KEY)
    scoped = scoped_to_caller(context.services.jobs)

    async def checked_response(
        request: Request,
        view: JobView,
        status: int = 200,
        headers: dict[str, str] | None = None,
        *,
        with_health: bool = False,
    ) -> Response:
        warn(request, *view.warnings)
        warnings = await scoped(request).find_warnings([view.job])
        return await job_response(
            context,
            request,
            view,
            status,
            headers,
            warning=warnings.get(view.job.id),
            with_health=with_health,
        )

    async def saved_response(
        request: Request,
        data: object,
        view: JobView,
        status: int = 200,
        headers: dict[str, str] | None = None,
    ) -> Response:
        warn(request, *await list_definition_warnings(context, request, data, view.job))
        return await checked_response(request, view, status, headers)

    async def edited_response(request: Request, data: object, view: JobView) -> Response:
        warn(request, *await list_edit_warnings(context, request, data, view.job))
        return await checked_response(request, view)

    @app.post(
        PREFIX,
        status_code=201,
        summary="Create a job",
        responses=response_docs(
            201, JobOut, "The new job", 404, 409, 507, headers={**ETAG, **REPLAYED}
        ),
        openapi_extra=request_docs(JobIn, JOB, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.DEFINE)
    async def create_job(request: Request) -> Response:
        data = await read_json(request, limits.body)
        saved = await scoped(request).create(data, key=request.headers.get("idempotency-key"))
        headers = {"Location": f"{PREFIX}/{saved.view.job.id}", **replay_headers(saved.replayed)}
        return await saved_response(request, data, saved.view, 201, headers)

    @app.post(
        f"{PREFIX}:batch",
        status_code=201,
        summary="Create many jobs from a list or a stream",
        description=_STREAM,
        responses={
            **response_docs(
                201,
                JobBatchOut,
                "The new jobs, in order",
                404,
                409,
                507,
                headers=REPLAYED,
            ),
            **ndjson_response_docs(JobLineOut, JOB_LINES, "The result of each line, and a summary"),
        },
        openapi_extra=with_ndjson_body(
            request_docs(BatchIn, BATCH, headers=[IDEMPOTENCY_KEY, PREFER]),
            JOB,
            "Lines, each a `JobIn`",
        ),
    )
    @requires(Action.DEFINE)
    async def create_jobs(request: Request) -> Response:
        if is_ndjson(request):
            return stream_response(request)
        async with read_batch(context, request) as data:
            return await create_batch(request, data)

    def stream_response(request: Request) -> Response:
        mark_body_read(request)
        return JobStreamResponse(
            request,
            scoped(request).stream(key=request.headers.get("idempotency-key")),
            slots=slots,
            key_id=get_caller_scope(request).actor.id,
            max_line_bytes=limits.body,
            refused_only=prefers_minimal(request),
        )

    async def create_batch(request: Request, data: Any) -> Response:
        key = request.headers.get("idempotency-key")
        saved = await scoped(request).create_batch(data, key=key)
        warn_of_text(request, data["jobs"])
        await warn_of_definitions(context, request, [new.job for new in saved.fresh], data["jobs"])
        return await batch_response(context, request, saved, 201)

    @app.get(
        PREFIX,
        summary="List jobs",
        responses=response_docs(200, JobPage, "A page of jobs"),
    )
    @requires(Action.READ)
    async def list_jobs(parameters: JobFilterQuery, request: Request) -> Response:
        sort = JobSort(parameters.sort.removeprefix("-"))
        page = await scoped(request).page(
            JobQuery(
                statuses=tuple(parameters.status),
                hide_retired=not parameters.status,  # Older clients reject that status.
                tags=tuple(parameters.tag),
                text=parameters.text,
                kind=parameters.kind,
                last_state=None
                if parameters.last_result is None
                else State(parameters.last_result),
                healths=tuple(parameters.health),
                sort=sort,
                descending=parameters.sort.startswith("-"),
                limit=parameters.limit,
                cursor=read_job_cursor(parameters.cursor, sort, parameters.sort),
                now=context.now(),
            )
        )
        next_cursor = encode_cursor(page.next, parameters.sort)
        jobs = await render_jobs(context, request, page.items, with_health=bool(parameters.include))
        return await concealed_response(context, request, items_json(jobs, next_cursor))

    @app.get(
        f"{PREFIX}:count",
        summary="Count jobs by health",
        responses=response_docs(200, JobCountOut, "Counts of the jobs that the caller can see"),
    )
    @requires(Action.READ)
    async def count_jobs(request: Request) -> Response:
        counts = await scoped(request).count_by_health()
        return json_response({state.value: count for state, count in counts.items()})

    @app.get(
        f"{PREFIX}/{{ref}}",
        summary="Get a job",
        responses=response_docs(200, JobOut, "The job", 404, headers=ETAG),
    )
    @requires(Action.READ)
    async def get_job(ref: JobRef, parameters: JobExtrasQuery, request: Request) -> Response:
        view = await scoped(request).get(ref)
        return await checked_response(request, view, with_health=bool(parameters.include))

    @app.put(
        f"{PREFIX}/{{ref}}",
        summary="Create or replace a job",
        responses=response_docs(
            200,
            JobOut,
            "The updated job",
            404,
            409,
            412,
            507,
            headers=ETAG,
            also={201: "The new job"},
        ),
        openapi_extra=request_docs(JobIn, JOB, headers=[IF_MATCH, IF_NONE_MATCH]),
    )
    @requires(Action.DEFINE)
    async def put_job(
        ref: JobRef, request: Request, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        match, only_new = parse_if_match(request), is_create_only(request)
        data = await read_json(request, limits.body)
        saved = await scoped(request).put(
            ref, data, match=match, only_new=only_new, refuse_repeat=refuse_repeat
        )
        if saved.created:
            headers = {"Location": f"{PREFIX}/{saved.view.job.id}"}
            return await saved_response(request, data, saved.view, 201, headers)
        warn(request, *warn_of_staying_cancelled(saved.view.job, context.now()))
        return await edited_response(request, data, saved.view)

    @app.patch(
        f"{PREFIX}/{{ref}}",
        summary="Update a job",
        description="A JSON merge patch (RFC 7396): null removes, objects are merged, anything "
        "else replaces. Naming one of several alternatives (a kind of schedule, `url` or `log`, "
        "a kind of body) removes the others.",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=request_docs(JobPatch, PATCH, media=_MERGE_PATCH, headers=[IF_MATCH]),
    )
    @requires(Action.DEFINE)
    async def patch_job(
        ref: JobRef, request: Request, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        match = parse_if_match(request)
        data = await read_json(request, limits.body)
        async with warning_of_rename(context, request, data):
            view = await scoped(request).patch(ref, data, match=match, refuse_repeat=refuse_repeat)
        return await edited_response(request, data, view)

    @app.delete(
        f"{PREFIX}/{{ref}}",
        status_code=204,
        summary="Delete a job, keeping its history",
        responses=response_docs(204, None, "The job is deleted", 404, 409, 412, 507),
        openapi_extra=request_docs(headers=[IF_MATCH]),
    )
    @requires(Action.DEFINE)
    async def delete_job(ref: JobRef, request: Request) -> Response:
        view = await scoped(request).delete(ref, match=parse_if_match(request))
        warn(request, *view.warnings)
        return Response(status_code=204)

    @app.post(
        f"{PREFIX}/{{ref}}/pause",
        summary="Pause a job",
        description="With `until`, it resumes by itself. Pausing a paused job replaces that time.",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=request_docs(JobPauseIn, PAUSE, required=False, headers=[IF_MATCH]),
    )
    @requires(Action.PAUSE)
    async def pause_job(ref: JobRef, request: Request) -> Response:
        fields = await read_lenient(request, JobPauseIn)
        until = read_pause_end(fields.get("until"), context.now())
        jobs = scoped(request).with_note(select_note(request, fields))
        times = await jobs.read_times(fields.get("times"), until)
        view = await jobs.pause(ref, until=until, times=times, match=parse_if_match(request))
        warn(request, *view.warnings)
        return await job_response(context, request, view)

    @app.post(
        f"{PREFIX}/{{ref}}/resume",
        summary="Resume a job",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=request_docs(headers=[IF_MATCH]),
    )
    @requires(Action.RESUME)
    async def resume_job(ref: JobRef, request: Request) -> Response:
        view = await scoped(request).resume(ref, match=parse_if_match(request))
        warn(request, *view.warnings)
        return await job_response(context, request, view)

    @app.post(
        f"{PREFIX}/{{ref}}/skip",
        summary="Skip a job's next run",
        description="The job shows the scheduled time as `skipped_fire_at` until it is recorded as "
        "`skipped`. Repeating the request before then skips no further run.",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=note_docs(headers=[IF_MATCH]),
    )
    @requires(Action.PAUSE)
    async def skip_job_run(ref: JobRef, request: Request) -> Response:
        jobs = scoped(request).with_note(await read_note(request))
        view = await jobs.skip(ref, match=parse_if_match(request))
        warn(request, *view.warnings)
        return await job_response(context, request, view)

    @app.post(
        f"{PREFIX}/{{ref}}/unskip",
        summary="Undo the skip of a job's next run",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=request_docs(headers=[IF_MATCH]),
    )
    @requires(Action.RESUME)
    async def unskip_job_run(ref: JobRef, request: Request) -> Response:
        return await job_response(
            context, request, await scoped(request).unskip(ref, match=parse_if_match(request))
        )

    @app.post(
        f"{PREFIX}/{{ref}}/cancel",
        summary="Cancel a job: end its schedule and its live executions",
        description="To end only the current runs, use `POST /api/v1/jobs/{ref}/stop`.",
        responses=response_docs(200, JobOut, "The updated job", 404, 409, 412, 507, headers=ETAG),
        openapi_extra=note_docs(headers=[IF_MATCH]),
    )
    @requires(Action.CANCEL)
    async def cancel_job(ref: JobRef, request: Request) -> Response:
        jobs = scoped(request).with_note(await read_note(request))
        view = await jobs.cancel(ref, match=parse_if_match(request))
        warn(request, *view.warnings)
        return await job_response(context, request, view)
