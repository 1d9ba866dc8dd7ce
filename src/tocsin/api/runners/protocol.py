"""Routes under ``/api/v1/runner``, which only runners call, with their own keys.

They ignore unknown fields, so that a new runner also works with a node that is not upgraded yet.
"""

import asyncio
from collections.abc import Coroutine
from functools import partial
from typing import Annotated, Any, Literal, Required

import structlog
from fastapi import FastAPI, Request, Response
from msgspec import convert
from pydantic import Field
from starlette.requests import ClientDisconnect
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_client_address, read_api_key, unauthorized_error
from tocsin.api.auth.route_requirements import public_route
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_bytes, read_json
from tocsin.api.http.responses import json_response
from tocsin.api.http.routing import warn_of_unknown_parameters
from tocsin.domain.calls.placeholder_values import format_fire_time
from tocsin.domain.calls.placeholders import SECRET
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.executions.declared_outputs import MAX_BYTES, name_variable
from tocsin.domain.executions.keywords import Keywords
from tocsin.domain.instant import DAY, SECOND
from tocsin.domain.runners.command_results import CommandResult
from tocsin.domain.runners.model import COMMAND_NAME, MAX_POLL, Runner, RunnerHost
from tocsin.services.common.validation import validate_input
from tocsin.services.jobs.parameters import MAX_PARAMS
from tocsin.services.runners.polls_and_runner_choice import STORE_TIMEOUT
from tocsin.services.runners.schedules import ScheduleReport, runner_scope
from tocsin.services.runners.takes_and_results import TakenRun, run_id

log = structlog.stdlib.get_logger("tocsin.api")

PREFIX = "/api/v1/runner"
MAX_BODY = 262_144
MAX_POLL_BODY = 1_048_576
"""A poll may hold the schedules of 2,000 commands."""
MAX_RESULT_BODY = 6 * MAX_BYTES + MAX_BODY
"""A result may hold outputs, and JSON takes up to six bytes for each of theirs."""
HEARTBEAT_INTERVAL = 2 * SECOND
"""How often a runner sends a heartbeat, which is also the longest delay of a cancellation."""


_Line = Annotated[str, Field(max_length=255, pattern=r"^[^\x00-\x1f\x7f]*$")]
_Milliseconds = Annotated[float, Field(ge=0, le=100_000 * DAY)]
_Wait = Annotated[float, Field(ge=0, le=MAX_POLL // SECOND)]
_Bytes = Annotated[int, Field(ge=0, lt=2**53)]
_Command = Annotated[str, Field(pattern=f"^{COMMAND_NAME.pattern}$")]


class _CheckIn(TypedDict, total=False):
    schedules: Annotated[dict[_Command, dict[str, Any]], Field(max_length=2_000)]


class _PollIn(_CheckIn, total=False):
    retire_others: bool
    allow_schedules: bool
    hostname: _Line
    version: _Line
    commands: Annotated[list[_Command], Field(max_length=2_000)]
    free_form: bool
    config_error: Annotated[str, Field(max_length=2_000)]
    cron_drift: Annotated[str, Field(max_length=2_000)]
    instance: Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{1,64}$")]
    process: _Line
    stopped_process: _Line
    clock_offset: Annotated[int, Field(gt=-(2**53), lt=2**53)]
    capacity: Required[Annotated[int, Field(ge=0)]]
    max_upcoming: Annotated[int, Field(ge=0)]
    wait: Required[_Wait]


class _ClaimIn(TypedDict):
    claim: Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{16,64}$")]


class _TakeRunIn(_ClaimIn, total=False):
    wait: _Wait


class _OutputIn(_ClaimIn):
    offset: _Bytes


class _OutputFileIn(TypedDict, total=False):
    text: str
    secret: Annotated[str, Field(max_length=1_000)]
    problem: Annotated[str, Field(max_length=1_000)]


class _ResultIn(_ClaimIn, total=False):
    exit_code: Annotated[int, Field(ge=0, le=255)] | None
    signal: _Line | None
    stopped: Literal["timeout", "cancel", "lost"] | None
    error: Annotated[str, Field(max_length=1_000)] | None
    success_codes: (
        Annotated[list[Annotated[int, Field(ge=0, le=255)]], Field(max_length=256)] | None
    )
    duration_ms: _Milliseconds | None
    cpu_ms: _Milliseconds | None
    peak_memory_bytes: _Bytes | None
    stopped_processes: _Bytes | None
    during_shutdown: bool
    failed_line: _Bytes | None
    failure_keyword_index: _Bytes | None
    success_keyword_index: _Bytes | None
    outputs: Annotated[dict[str, _OutputFileIn], Field(max_length=MAX_PARAMS)]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of the runner protocol."""
    runs, polls = context.services.command_runs, context.services.runner_polls
    schedules = context.services.runner_schedules
    authenticate = partial(authenticate_runner, context)

    @app.post(f"{PREFIX}/poll", include_in_schema=False)
    @public_route()
    async def poll(request: Request) -> Response:
        received_at = context.now()
        try:
            # Otherwise the runner would wait for as long as a poll may stay open.
            async with asyncio.timeout(STORE_TIMEOUT):
                runner = await authenticate(request)
        except TimeoutError:
            raise StoreUnavailable("the store did not respond; poll again") from None
        body = await _read_body(request, runner, _PollIn, MAX_POLL_BODY)
        if body.get("allow_schedules", runner.allow_schedules) != runner.allow_schedules:
            body["wait"] = 0  # The response informs the runner.
        polling = polls.poll(
            runner,
            convert(body, RunnerHost),
            capacity=body["capacity"],
            max_upcoming=body.get("max_upcoming", 0),
            wait=body["wait"],
        )
        found = await _cancel_on_disconnect(request, polling)
        work: dict[str, object] = {
            "offers": found.offers,
            "upcoming": found.upcoming,
            "unconfirmed": [
                {"id": id_, "claim": claim} for id_, claim in found.unconfirmed.items()
            ],
        }
        if "schedules" in body:  # After the poll, which refuses a copy of the runner.
            report = await schedules.apply(
                runner,
                body["schedules"],
                retire=body.get("retire_others", False),
                address=get_client_address(request),
            )
            work |= {"schedule_errors": _errors_json(report), "schedules_pending": report.pending}
        work |= {"received_at_ms": received_at, "answered_at_ms": context.now()}
        return json_response(identity_json(runner) | work)

    @app.post(f"{PREFIX}/check", include_in_schema=False)
    @public_route()
    async def check(request: Request) -> Response:
        received_at = context.now()
        runner = await authenticate(request)
        body = await _read_body(request, runner, _CheckIn, MAX_POLL_BODY)
        report = await schedules.check(runner, body.get("schedules", {}))
        found = {
            "schedule_errors": _errors_json(report),
            "descriptions": report.descriptions,
            "stored": report.stored,
            "drained": runner.drained,
            "received_at_ms": received_at,
            "answered_at_ms": context.now(),
        }
        return json_response(identity_json(runner) | found)

    @app.post(f"{PREFIX}/runs/{{ref}}/take", include_in_schema=False)
    @public_route()
    async def take(request: Request) -> Response:
        runner = await authenticate(request)
        body = await _read_body(request, runner, _TakeRunIn)
        wait = body.get("wait", 0)
        taking = runs.take(runner, request.path_params["ref"], body["claim"], wait=wait)
        taken = await _cancel_on_disconnect(request, taking)
        return json_response(_command_json(taken), headers={"Cache-Control": "no-store"})

    @app.post(f"{PREFIX}/runs/{{ref}}/heartbeat", include_in_schema=False)
    @public_route()
    async def heartbeat(request: Request) -> Response:
        runner = await authenticate(request)
        body = await _read_body(request, runner, _ClaimIn)
        stop = await runs.heartbeat(runner, request.path_params["ref"], body["claim"])
        return json_response({"cancel": stop})

    @app.post(f"{PREFIX}/runs/{{ref}}/output", include_in_schema=False)
    @public_route()
    @warn_of_unknown_parameters("claim", "offset")
    async def output(request: Request) -> Response:
        runner = await authenticate(request)
        body = validate_input(_OutputIn, dict(request.query_params))
        data = await read_bytes(request, MAX_BODY)
        stop = await runs.append_output(
            runner, request.path_params["ref"], body["claim"], data, body["offset"]
        )
        return json_response({"cancel": stop})

    @app.post(f"{PREFIX}/runs/{{ref}}/result", include_in_schema=False)
    @public_route()
    async def result(request: Request) -> Response:
        runner = await authenticate(request)
        body = await _read_body(request, runner, _ResultIn, MAX_RESULT_BODY)
        report = convert(body, CommandResult)
        await runs.finish(runner, request.path_params["ref"], body["claim"], report)
        return json_response({})


async def authenticate_runner(context: ApiContext, request: Request) -> Runner:
    """Return the runner whose key a request carries."""
    key = read_api_key(request)
    runner = None if key is None else await context.services.command_runs.authenticate(key)
    if runner is None:
        log.warning("auth.refused", address=get_client_address(request), path=PREFIX)
        raise unauthorized_error(
            "this needs a runner's key, from 'tocsin runners add' or 'tocsin runners rotate'"
        )
    return runner


def identity_json(runner: Runner) -> dict[str, object]:
    """Render what a runner learns about itself."""
    return {"name": runner.name, "labels": runner.labels, "allow_schedules": runner.allow_schedules}


def _errors_json(report: ScheduleReport) -> list[dict[str, str]]:
    return [
        {"command": command, "field": problem.field, "message": problem.message}
        for command, problem in report.errors
    ]


async def _read_body[T](
    request: Request, runner: Runner, schema: type[T], limit: int = MAX_BODY
) -> T:
    data = await read_json(request, limit, urgent_for=runner_scope(runner, None))
    return validate_input(schema, data)


async def _cancel_on_disconnect[T](request: Request, work: Coroutine[Any, Any, T]) -> T:
    """Await ``work``, cancelling it if the runner disconnects, so that no run is assigned to it."""
    task = asyncio.create_task(work)
    disconnected = asyncio.ensure_future(request.receive())  # No other message follows the body.
    try:
        await asyncio.wait((task, disconnected), return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            raise ClientDisconnect
        return task.result()
    finally:
        task.cancel()
        disconnected.cancel()


def _command_json(taken: TakenRun) -> dict[str, object]:
    target, execution = taken.target, taken.run.execution
    keywords = taken.run.attempt.keywords or Keywords()
    outputs = taken.run.attempt.outputs.names if taken.run.attempt.outputs else ()
    return {
        "id": run_id(taken.run.attempt),
        "execution_id": execution.id,
        "job_id": execution.job_id,
        "job_name": execution.job_name,
        "fire_time": format_fire_time(execution.logical_time),
        "period": format_fire_time(execution.nominal_time),
        "period_key": execution.period_key,
        "not_before_ms": execution.logical_time,
        "attempt": taken.run.attempt.number,
        "runner_name": taken.runner_name,
        "command": target.command,
        "shell": target.shell,
        "args": taken.args,
        "env": taken.env,
        "user": target.user,
        "directory": target.directory,
        "stdin": target.stdin,
        "timeout_ms": target.timeout,
        "kill_after_ms": target.kill_after,
        "keep_background": target.keep_background,
        "failure_keywords": keywords.failure,
        "success_keywords": keywords.success,
        "heartbeat_ms": HEARTBEAT_INTERVAL,
        "mask": list(taken.secrets.values()),
        "secret_names": [name.removeprefix(SECRET) for name in taken.secrets],
        "outputs": {name: name_variable(name) for name in outputs},
        "max_output_bytes": MAX_BYTES,
    }
