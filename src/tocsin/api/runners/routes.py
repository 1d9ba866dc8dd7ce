"""Routes under ``/api/v1/runners``, which register and list runners."""

from typing import Annotated, Literal, TypeAlias

from fastapi import FastAPI, Path, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope, scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.conditional_requests import parse_if_match
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import IF_MATCH, request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import Instant
from tocsin.api.http.warnings import warn
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.domain.runners.instances import clone_hosts
from tocsin.domain.runners.model import Runner
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.wording.phrases import list_names
from tocsin.services.runners.registry import AllowSchedules, RunnerChangeIn, RunnerIn

PREFIX = "/api/v1/runners"

Name: TypeAlias = Annotated[
    str, Path(description="Name of the runner.", min_length=1, max_length=100)
]


class RunnerRunOut(TypedDict):
    """A command that a runner is executing."""

    execution_id: str
    job_id: str
    job_name: str


class RunnerOut(TypedDict):
    """A program on another host that executes commands."""

    name: str
    labels: list[str]
    allow_schedules: AllowSchedules
    revision: Annotated[int, Field(description="Increases with each edit. Use it in `If-Match`.")]
    status: Annotated[
        Literal["new", "online", "offline"],
        Field(description="`new` until it first connects; `offline` after 90 s without contact."),
    ]
    created_at: Instant
    last_seen_at: Instant | None
    hostname: str
    instance: Annotated[
        str, Field(description="Identifies the boot of its host and its state directory.")
    ]
    clones: Annotated[
        list[str], Field(description="The hosts that also use its key, and are refused.")
    ]
    clock_offset_ms: Annotated[
        int, Field(description="How far its host's clock is ahead of the server's.")
    ]
    version: Annotated[str, Field(description="The version of its software.")]
    too_old: Annotated[bool, Field(description="Whether it gets no work until it is upgraded.")]
    commands: Annotated[list[str], Field(description="The names in its local file.")]
    free_form: Annotated[bool, Field(description="Whether its host permits shell text.")]
    config_error: Annotated[str, Field(description="The files that it has rejected, and why.")]
    drained: Annotated[bool, Field(description="Whether it takes no work and opens no incident.")]
    drained_at: Instant | None
    running: list[RunnerRunOut]


class RunnerKeyOut(RunnerOut):
    """A runner with its key, which is returned only once."""

    key: str


class RunnerList(TypedDict):
    """All runners, by name."""

    items: list[RunnerOut]
    next_cursor: Annotated[str | None, Field(description="Always null.")]
    server_refusal: Annotated[
        str | None,
        Field(
            description="If the server runs no scripts: the options that would let it, and their "
            "risks. Only for callers who may define command jobs in the namespace `default`."
        ),
    ]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage runners."""
    limit = context.body_limits.body
    scoped = scoped_to_caller(context.services.runners)

    async def render_runners(request: Request, *runners: Runner) -> list[dict[str, object]]:
        scope, now = get_caller_scope(request), context.now()
        running = await context.services.command_runs.running_by_runner(scope)
        return [
            {
                "name": runner.name,
                "labels": runner.labels,
                "allow_schedules": runner.allow_schedules,
                "revision": runner.revision,
                "status": runner.status(now),
                "created_at": format_instant(runner.created_at),
                "last_seen_at": runner.last_seen_at and format_instant(runner.last_seen_at),
                "hostname": runner.host.hostname,
                "instance": runner.host.instance,
                "clones": clone_hosts(runner, now),
                "clock_offset_ms": runner.host.clock_offset,
                "version": runner.host.version,
                "too_old": runner.host.is_too_old,
                "commands": runner.host.commands,
                "free_form": runner.host.free_form,
                "config_error": mask_credentials(runner.host.config_error),
                "drained": runner.drained,
                "drained_at": runner.drained_at and format_instant(runner.drained_at),
                "running": [
                    {"execution_id": run.id, "job_id": run.job_id, "job_name": run.job_name}
                    for run in running.get(runner.name, ())
                ],
            }
            for runner in runners
        ]

    @app.get(
        PREFIX,
        summary="List runners",
        description="A key that is limited to tags sees only those that its jobs select.",
        responses=response_docs(200, RunnerList, "All runners, by name"),
    )
    @requires(Action.READ)
    async def list_runners(request: Request) -> Response:
        runners = await render_runners(request, *await scoped(request).all())
        jobs = context.services.jobs.with_scope(get_caller_scope(request))
        refusal = jobs.explain_server_refusal()
        return json_response(items_json(runners, None) | {"server_refusal": refusal})

    @app.post(
        PREFIX,
        status_code=201,
        summary="Register a runner",
        description="The key is returned only once. It can only take and report this runner's "
        "work.",
        responses=response_docs(201, RunnerKeyOut, "The runner, with its key", 409, 507),
        openapi_extra=request_docs(RunnerIn, {"name": "db-1", "labels": ["db"]}),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def create_runner(request: Request) -> Response:
        created = await scoped(request).add(await read_json(request, limit))
        (item,) = await render_runners(request, created.runner)
        location = {"Location": f"{PREFIX}/{created.runner.name}"}
        return json_response(item | {"key": created.key}, 201, location)

    @app.get(
        f"{PREFIX}/{{name}}",
        summary="Get a runner",
        responses=response_docs(200, RunnerOut, "The runner", 404),
    )
    @requires(Action.READ)
    async def get_runner(name: Name, request: Request) -> Response:
        (item,) = await render_runners(request, await scoped(request).get(name))
        return json_response(item)

    @app.patch(
        f"{PREFIX}/{{name}}",
        summary="Change a runner",
        description="Withdrawing `allow_schedules` makes ordinary jobs of those it maintains.",
        responses=response_docs(200, RunnerOut, "The runner", 404, 409, 412, 507),
        openapi_extra=request_docs(RunnerChangeIn, {"labels": ["db", "eu"]}, headers=[IF_MATCH]),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def update_runner(name: Name, request: Request) -> Response:
        data = await read_json(request, limit)
        runner = await scoped(request).change(name, data, match=parse_if_match(request))
        (item,) = await render_runners(request, runner)
        return json_response(item)

    @app.post(
        f"{PREFIX}/{{name}}/rotate",
        summary="Replace a runner's key",
        description="The old key stops working at once. Running commands continue, and are "
        "reported with the new key.",
        responses=response_docs(200, RunnerKeyOut, "The runner, with its new key", 404, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def rotate_runner(name: Name, request: Request) -> Response:
        created = await scoped(request).rotate(name)
        (item,) = await render_runners(request, created.runner)
        return json_response(item | {"key": created.key})

    @app.post(
        f"{PREFIX}/{{name}}/drain",
        summary="Drain a runner",
        description="It takes no work and opens no incident until it is resumed. Its running "
        "commands continue.",
        responses=response_docs(200, RunnerOut, "The runner", 404, 422, 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.PAUSE, all_tags=True)
    async def drain_runner(name: Name, request: Request) -> Response:
        runners = scoped(request).with_note(await read_note(request))
        runner = await runners.set_drained(name, drained=True)
        if bound := await context.services.command_runs.list_bound_jobs(runner):
            warn(
                request,
                f"a run of {list_names(bound[:5], len(bound[5:]))} is bound to {runner.name} by "
                "its chain, and fails unless you resume the runner in time",
            )
        (item,) = await render_runners(request, runner)
        return json_response(item)

    @app.post(
        f"{PREFIX}/{{name}}/resume",
        summary="Resume a drained runner",
        responses=response_docs(200, RunnerOut, "The runner", 404, 507),
    )
    @requires(Action.RESUME, all_tags=True)
    async def resume_runner(name: Name, request: Request) -> Response:
        runner = await scoped(request).set_drained(name, drained=False)
        (item,) = await render_runners(request, runner)
        return json_response(item)

    @app.delete(
        f"{PREFIX}/{{name}}",
        status_code=204,
        summary="Remove a runner",
        description="Revokes its key, and deletes the jobs that its file defines. Its runs end as "
        "lost; their commands are not stopped.",
        responses=response_docs(204, None, "The runner is removed", 404, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def delete_runner(name: Name, request: Request) -> Response:
        await scoped(request).remove(name)
        return Response(status_code=204)
