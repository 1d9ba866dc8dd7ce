"""Routes on which a job's target reports the progress and result of long-running work."""

from typing import Annotated, Final, Literal, Required

from fastapi import FastAPI, Path, Query, Request, Response
from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import parse_json, read_bytes, stream_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult
from tocsin.domain.deferred.report_token import REPORT_PATH
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.declared_outputs import parse_as_written
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.executions.output import MAX_APPEND, MAX_OFFSET
from tocsin.domain.jobs.model import Json
from tocsin.services.common.nesting import MAX_DEPTH, require_depth
from tocsin.services.common.validation import STRICT, validate_input

MAX_RESULT: Final = 64 * 1_024
"""The maximum size of a reported result, in bytes."""

Token = Annotated[str, Path(description="The end of the call's `Tocsin-Report-Url` header.")]
Offset = Annotated[
    int | None,
    Query(
        ge=0,
        le=MAX_OFFSET,
        description="The position of the body in the attempt's output, in bytes; by default its "
        "end. With an offset, the request is safe to repeat.",
    ),
]


@with_config(STRICT)
class RunResultIn(TypedDict, total=False):
    """The result that a target reports for work that it had accepted with status 202."""

    status: Required[Literal["succeeded", "failed", "cancelled"]]
    error: Annotated[str | None, Field(max_length=2_000, description="Why it failed.")]
    retry: Annotated[bool, Field(description="False ends a failed execution without a retry.")]
    details: Annotated[
        dict[str, object] | None, Field(description="Stored and shown with the attempt.")
    ]


class RunStatusOut(TypedDict):
    """The response to a heartbeat, output or result, which tells the target whether to stop."""

    cancel: Annotated[bool, Field(description="Stop: the attempt was cancelled, or is over.")]
    state: Annotated[State, Field(description="Of the execution.")]
    offset: Annotated[int, Field(description="Bytes of output received from this attempt.")]


_ERROR_KINDS = {"succeeded": None, "failed": ErrorKind.EXCEPTION, "cancelled": ErrorKind.CANCELLED}
_PATH = f"{REPORT_PATH}/{{token}}"
_SHORTEN = "shorten `details`"
_STATUS = "Whether to go on"


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes on which targets report. The token in the path authorizes each request."""

    @app.post(
        f"{_PATH}/heartbeat",
        summary="Report that deferred work is still running",
        responses=response_docs(200, RunStatusOut, _STATUS, 404, 507),
    )
    @public_route()
    async def report_heartbeat(token: Token) -> Response:
        return _run_status_response(await context.services.deferred.heartbeat(token))

    @app.post(
        f"{_PATH}/output",
        summary="Append to the output of deferred work",
        description="The body is UTF-8 text of at most 256 KiB. It also counts as a heartbeat.",
        responses=response_docs(200, RunStatusOut, _STATUS, 404, 413, 507),
        openapi_extra={"requestBody": {"content": {"text/plain": {"schema": {"type": "string"}}}}},
    )
    @public_route()
    async def report_output(token: Token, request: Request, offset: Offset = None) -> Response:
        data = await read_bytes(request, MAX_APPEND, remedy="send it in several requests")
        return _run_status_response(
            await context.services.deferred.append_output(token, data, offset)
        )

    @app.post(
        f"{_PATH}/result",
        summary="Report the result of deferred work",
        description="Only the first result counts, so the request is safe to repeat.",
        responses=response_docs(200, RunStatusOut, _STATUS, 404, 507),
        openapi_extra=request_docs(RunResultIn, {"status": "succeeded"}),
    )
    @public_route()
    async def report_result(token: Token, request: Request) -> Response:
        raw = b"".join([part async for part in stream_json(request, MAX_RESULT, remedy=_SHORTEN)])
        result = _read_result(parse_json(raw))
        written = parse_as_written(raw).get("details") or {}
        return _run_status_response(await context.services.deferred.finish(token, result, written))


def _read_result(data: Json) -> WorkerResult:
    report = validate_input(RunResultIn, data)
    require_depth(data, MAX_DEPTH, "details")
    status, error = report["status"], report.get("error")
    if status == "succeeded" and error:
        raise InvalidInput.of("error", "conflicts with the status succeeded", "conflict")
    return WorkerResult(
        error_kind=_ERROR_KINDS[status],
        error=None if status == "succeeded" else error or f"the target reported: {status}",
        details=report.get("details"),
        retry=report.get("retry", True),
    )


def _run_status_response(run: DeferredRun) -> Response:
    status: RunStatusOut = {
        "cancel": run.should_stop,
        "state": run.execution.state,
        "offset": run.attempt.output_offset,
    }
    return json_response(status)
