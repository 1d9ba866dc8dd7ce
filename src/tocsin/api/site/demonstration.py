"""Routes that show, break and remove the demonstration.

They exist without ``--demo`` too, because its jobs stay in the database.
"""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import Conflict
from tocsin.domain.instant import format_instant
from tocsin.services.demo.definitions import CHAIN

_PATH = "/api/v1/demo"


class DemoOut(TypedDict):
    """What exists of the demonstration."""

    jobs: list[str]
    monitors: list[str]
    chain: Annotated[
        str | None,
        Field(description="The daily chain's first job, if it can be made to fail."),
    ]


class DemoFailureOut(TypedDict):
    """The run that is going to fail."""

    job: str
    fire_time: str


class DemoRemovalOut(TypedDict):
    """The outcome of a removal. Resources are named as in `job payday`."""

    removed: list[str]
    kept: Annotated[dict[str, str], Field(description="What others still need, with the reason.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes of the demonstration."""
    scoped = scoped_to_caller(context.services.demo)

    @app.get(
        _PATH,
        summary="List the demonstration's jobs and monitors",
        responses=response_docs(200, DemoOut, "The demonstration"),
    )
    @requires(Action.READ, all_tags=True)
    async def get_demo(request: Request) -> Response:
        members = await scoped(request).members()
        first = members.jobs.get(CHAIN[0])
        found: DemoOut = {
            "jobs": sorted(job.name for job in members.jobs.values()),
            "monitors": sorted(current.monitor.name for current in members.monitors),
            "chain": first.name if first and context.demo else None,
        }
        return json_response(found)

    @app.post(
        f"{_PATH}:fail",
        status_code=202,
        summary="Make the demonstration's daily chain fail",
        description="Adds a time to the chain's schedule, a moment from now. Its first job fails, "
        "and the others wait. A repair succeeds.",
        responses=response_docs(202, DemoFailureOut, "The run", 404, 409),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def fail_demo(request: Request) -> Response:
        if not context.demo:
            raise Conflict("no repair could succeed, because the server runs without --demo")
        job, at = await scoped(request).fail_chain()
        failure: DemoFailureOut = {"job": job.name, "fire_time": format_instant(at)}
        return json_response(failure, 202)

    @app.delete(
        _PATH,
        summary="Remove the demonstration for good",
        responses=response_docs(200, DemoRemovalOut, "What was removed"),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def remove_demo(request: Request) -> Response:
        removal = await scoped(request).remove()
        outcome: DemoRemovalOut = {"removed": removal.removed, "kept": removal.kept}
        return json_response(outcome)
