"""Routes for executions and job history."""

from collections.abc import Sequence
from dataclasses import asdict
from typing import Annotated, cast

from fastapi import FastAPI, Query, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.executions.render import add_outage, execution_json, open_attempt_json, output_json
from tocsin.api.executions.schemas import ExecutionOut, ExecutionPage, OutputOut, RetriesOut
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.lenient_body import read_declared
from tocsin.api.http.notes import note_docs, read_note, select_note
from tocsin.api.http.openapi import IDEMPOTENCY_KEY, REPLAYED, request_docs, response_docs
from tocsin.api.http.paging import encode_cursor, read_id_cursor
from tocsin.api.http.parameters import (
    ExecutionFilterQuery,
    ExecutionRef,
    HistoryFilter,
    HistoryFilterQuery,
    JobRef,
    RefuseRepeat,
    Repeat,
    WindowParameters,
    read_instant,
    read_on_repeat,
    read_window,
)
from tocsin.api.http.responses import items_json, json_response, replay_headers
from tocsin.api.http.warnings import warn
from tocsin.api.jobs.examples import TRIGGER
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.jobs.render import job_json, job_status_json
from tocsin.api.jobs.schemas import JobStatusOut, JobStopOut
from tocsin.api.pools.render import pool_wait_json
from tocsin.api.system.render import job_stats_json
from tocsin.api.system.schemas import JobStatsOut
from tocsin.domain.access.permissions import Action
from tocsin.domain.executions.model import State
from tocsin.domain.periods.warnings import warn_of_uncertain
from tocsin.pacing import cooperatively
from tocsin.services.common.notes import NoteIn
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.manual_retries import ExecutionRetryIn, RetriesIn
from tocsin.services.executions.requests import RequestedExecution
from tocsin.services.executions.retry_scheduler import BulkRetryResult
from tocsin.services.jobs.schemas import TriggerIn
from tocsin.store.port import ExecutionQuery

PREFIX = "/api/v1/executions"
_JOB = "/api/v1/jobs/{ref}"

_Offset = Annotated[int, Query(ge=0, le=2**62, description="The position to read from, in bytes.")]
_Force = Annotated[
    bool, Query(description="End a deferred execution without waiting for its target.")
]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that trigger, list, cancel and retry executions."""
    limits = context.body_limits
    scoped = scoped_to_caller(context.services.executions)
    triggers = scoped_to_caller(context.services.triggers)
    cancellations = scoped_to_caller(context.services.cancellations)
    scoped_jobs = scoped_to_caller(context.services.jobs)

    async def page_response(
        parameters: HistoryFilter, job_id: str | None, request: Request, tags: Sequence[str] = ()
    ) -> Response:
        ascending = parameters.sort == "fire_time"
        order = "executions+" if ascending else "executions-"
        states, waiting = _read_states(["pending"] if parameters.retrying else parameters.state)
        service = scoped(request)
        page = await service.page(
            ExecutionQuery(
                job_id=job_id,
                tags=tuple(tags),
                states=states,
                waiting_for_worker=waiting,
                attempted=parameters.retrying,
                error_kind=parameters.error_kind,
                since=read_instant(parameters.since, "since"),
                until=read_instant(parameters.until, "until"),
                ascending=ascending,
                limit=parameters.limit,
                bounded=True,
                cursor=(last,) if (last := read_id_cursor(parameters.cursor, order)) else None,
            )
        )
        next_cursor = encode_cursor(page.next, order)
        described = await service.describe(page.items)
        scope = get_caller_scope(request)
        items = [
            execution_json(run, scope, described.get(run.id))
            async for run in cooperatively(page.items)
        ]
        outages = await service.list_outages(page.items)
        for rendered, run in zip(items, page.items, strict=True) if outages else ():
            add_outage(rendered, run, outages)
        hidden = context.services.hidden_parents.with_scope(scope)
        return json_response(items_json(await hidden.conceal(items), next_cursor))

    @app.post(
        f"{_JOB}/trigger",
        status_code=202,
        summary="Run a job now",
        description="If a scheduled job's run waits for its retry, a trigger without a date, "
        "parameters, body or runners returns that run, and creates none.",
        responses=response_docs(
            202, ExecutionOut, "The new execution", 404, 409, 507, headers=REPLAYED
        ),
        openapi_extra=request_docs(TriggerIn, TRIGGER, required=False, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.TRIGGER)
    async def trigger_job(
        ref: JobRef, request: Request, repeat: Repeat = False, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_optional_json(request, limits.body)
        key = request.headers.get("idempotency-key")
        requested = await triggers(request).trigger(ref, data, key=key, on_repeat=on_repeat)
        return await _accepted_response(context, request, requested)

    @app.post(
        f"{_JOB}/stop",
        summary="Stop a job's current runs",
        description="Cancels its running and waiting executions. The schedule continues.",
        responses=response_docs(200, JobStopOut, "The job and the cancelled executions", 404, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.CANCEL)
    async def stop_job(ref: JobRef, request: Request, force: _Force = False) -> Response:
        fields = validate_input(NoteIn, await read_optional_json(request, limits.body))
        service = cancellations(request).with_note(select_note(request, fields))
        runs = await service.stop_job(ref, force=force)
        if runs.has_backfill:
            warn(request, "the job's backfill or repair goes on with its next run; cancel it too")
        job = job_json(get_caller_scope(request).as_shown(runs.view))
        body = {"job": job, "stopped": runs.stopped, "stopping": runs.stopping}
        return await concealed_response(context, request, body)

    @app.get(
        f"{_JOB}/status",
        tags=["jobs"],
        summary="Get a job's status",
        responses=response_docs(200, JobStatusOut, "Its status and live executions", 404),
    )
    @requires(Action.READ)
    async def get_job_status(ref: JobRef, request: Request) -> Response:
        return await concealed_response(
            context, request, job_status_json(await scoped(request).get_job_state(ref))
        )

    @app.get(
        f"{_JOB}/executions",
        summary="List the executions of a job",
        responses=response_docs(200, ExecutionPage, "A page of executions", 404),
    )
    @requires(Action.READ)
    async def list_job_executions(
        ref: JobRef, parameters: HistoryFilterQuery, request: Request
    ) -> Response:
        return await page_response(parameters, await scoped_jobs(request).resolve_id(ref), request)

    @app.get(
        f"{_JOB}/stats",
        tags=["jobs"],
        summary="Get a job's statistics",
        responses=response_docs(200, JobStatsOut, "Counts and percentiles", 404),
    )
    @requires(Action.READ)
    async def get_job_stats(
        ref: JobRef, parameters: WindowParameters, request: Request
    ) -> Response:
        window = read_window(parameters.window)
        job_id = await scoped_jobs(request).resolve_id(ref)
        stats = await context.services.stats.with_scope(get_caller_scope(request)).job_stats(
            job_id, window
        )
        return json_response(job_stats_json(stats, window))

    @app.get(
        PREFIX,
        summary="List executions",
        responses=response_docs(200, ExecutionPage, "A page of executions", 404),
    )
    @requires(Action.READ)
    async def list_executions(parameters: ExecutionFilterQuery, request: Request) -> Response:
        job_id = (
            None
            if parameters.job is None
            else await scoped_jobs(request).resolve_id(parameters.job)
        )
        return await page_response(parameters, job_id, request, parameters.tag)

    @app.post(
        f"{PREFIX}:retry",
        summary="Retry failed executions in a time range",
        description="At most 1,000 executions, oldest first; `more` says whether others remain. "
        "They start at once, or one per `interval`. Runs whose retry has succeeded or is "
        "unfinished are excluded, so the request is safe to repeat.",
        responses=response_docs(200, RetriesOut, "Counts of executions", 404, 409),
        openapi_extra=request_docs(RetriesIn, {"since": "2026-12-24T02:00:00Z", "dry_run": True}),
    )
    @requires(Action.RETRY)
    async def retry_executions(
        request: Request, repeat: Repeat = False, refuse_repeat: RefuseRepeat = False
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_json(request, limits.body)
        retries = context.services.retries.with_scope(get_caller_scope(request))
        found = await retries.retry(data, on_repeat=on_repeat)
        return retries_response(request, data, found)

    @app.get(
        f"{PREFIX}/{{ref}}",
        summary="Get an execution with its attempts",
        responses=response_docs(200, ExecutionOut, "The execution", 404),
    )
    @requires(Action.READ)
    async def get_execution(ref: ExecutionRef, request: Request) -> Response:
        service = scoped(request)
        execution = await service.get(ref)
        described = (await service.describe([execution], with_output=True)).get(execution.id)
        rendered = execution_json(execution, get_caller_scope(request), described)
        if described is not None and (excerpt := described.excerpt()):
            rendered["output_excerpt"] = {"text": excerpt, "is_end": described.output_is_end}
        if (attempt := await service.get_running_attempt(execution)) is not None:
            rendered["open_attempt"] = open_attempt_json(attempt)
        if (wait := await service.pool_wait(execution)) is not None:
            rendered["pool_wait"] = pool_wait_json(wait)
        add_outage(rendered, execution, await service.list_outages([execution]))
        return await concealed_response(context, request, rendered)

    @app.get(
        f"{PREFIX}/{{ref}}/output",
        summary="Read the output of an execution",
        description="To follow it, repeat the request with `next_offset` until the execution has "
        "ended and `more` is false. The first 256 KiB and the last 768 KiB are kept.",
        responses=response_docs(200, OutputOut, "A part of the output", 404),
    )
    @requires(Action.READ)
    async def get_execution_output(
        ref: ExecutionRef, request: Request, offset: _Offset = 0
    ) -> Response:
        page = await scoped(request).output(ref, offset)
        return json_response(output_json(page, offset, get_caller_scope(request)))

    @app.post(
        f"{PREFIX}/{{ref}}/cancel",
        summary="Cancel an execution",
        description="A deferred execution stays `claimed`, with a `reason`, until its target "
        "confirms or times out.",
        responses=response_docs(200, ExecutionOut, "The updated execution", 404, 409, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.CANCEL)
    async def cancel_execution(
        ref: ExecutionRef, request: Request, force: _Force = False
    ) -> Response:
        service = cancellations(request).with_note(await read_note(request))
        rendered = execution_json(await service.cancel(ref, force=force), get_caller_scope(request))
        return await concealed_response(context, request, rendered)

    @app.post(
        f"{PREFIX}/{{ref}}/retry",
        status_code=202,
        summary="Retry an execution",
        description="A finished execution is repeated as a new one, and a retry of the same period "
        "that is unfinished is returned instead. A skipped range gets a retry for each of its "
        "runs: the response is the first, with `retries`. An execution that waits for its next "
        "attempt makes it now, and is returned itself.",
        responses=response_docs(
            202, ExecutionOut, "The new execution", 404, 409, 507, headers=REPLAYED
        ),
        openapi_extra=request_docs(ExecutionRetryIn, {}, required=False, headers=[IDEMPOTENCY_KEY]),
    )
    @requires(Action.RETRY)
    async def retry_execution(
        ref: ExecutionRef,
        request: Request,
        repeat: Repeat = False,
        refuse_repeat: RefuseRepeat = False,
    ) -> Response:
        on_repeat = read_on_repeat(repeat=repeat, refuse_repeat=refuse_repeat)
        data = await read_declared(request, ExecutionRetryIn.__annotations__)
        key = request.headers.get("idempotency-key")
        retries = context.services.retries.with_scope(get_caller_scope(request))
        return await _accepted_response(
            context,
            request,
            *await retries.retry_execution(ref, data, key=key, on_repeat=on_repeat),
        )


def _read_states(names: Sequence[str]) -> tuple[tuple[State, ...], bool | None]:
    """Return the stored states that a filter covers, and which of the claimed executions."""
    aliases = {"running": [State.CLAIMED], "waiting": [State.PENDING, State.CLAIMED]}
    states = tuple(state for name in names for state in aliases.get(name) or [State(name)])
    waiting, running = "waiting" in names, "running" in names
    return states, None if waiting is running or State.CLAIMED in names else waiting


def retries_response(request: Request, data: object, result: BulkRetryResult) -> Response:
    """Build the response to a bulk or incident retry, whose valid body is ``data``."""
    if not (isinstance(data, dict) and data.get("dry_run")):
        warn(request, *warn_of_uncertain(result.uncertain))
    warn(request, *result.warnings)
    return json_response(_counts_json(result))


def _counts_json(result: BulkRetryResult) -> RetriesOut:
    counts = {name: value for name, value in asdict(result).items() if name != "warnings"}
    return cast("RetriesOut", counts)


async def _accepted_response(
    context: ApiContext,
    request: Request,
    requested: RequestedExecution,
    counts: BulkRetryResult | None = None,
) -> Response:
    warn(request, *requested.warnings)
    rendered = execution_json(requested.execution, get_caller_scope(request))
    if counts is not None:
        rendered["retries"] = _counts_json(counts)
    return await concealed_response(
        context,
        request,
        rendered,
        202,
        {"Location": f"{PREFIX}/{rendered['id']}", **replay_headers(requested.replayed)},
    )
