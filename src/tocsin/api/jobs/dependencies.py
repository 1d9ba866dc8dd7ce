"""The route that lists a job's parents and children."""

from typing import Annotated, Literal

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import JobRef
from tocsin.api.http.schemas import Instant
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.instant import Millis, format_optional
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.wording.parents import describe_order


class ParentOut(TypedDict):
    """A job or monitor that a job waits for."""

    kind: Literal["job", "monitor"]
    id: Annotated[str | None, Field(description="null: this key cannot see it.")]
    name: str
    on: Literal["succeeded", "missed"]
    schedule: Annotated[str | None, Field(description="Its schedule in words, if it has one.")]
    fire_time: Annotated[
        Instant | None,
        Field(description="Its scheduled time that the job's run waits for; null if it has none."),
    ]


class ChildOut(TypedDict):
    """A job that waits for another."""

    id: str
    name: str
    status: JobStatus


class DependenciesOut(TypedDict):
    """A job's parents, in the order of `after`, and its children."""

    parents: list[ParentOut]
    fire_time: Annotated[
        Instant | None, Field(description="A coming run of the job, to which `parents` refer.")
    ]
    warning: Annotated[
        str | None, Field(description="Set if another order of the parents gives fresher results.")
    ]
    children: list[ChildOut]
    more_children: Annotated[bool, Field(description="Whether it has more than 200 children.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that lists a job's parents and children."""

    @app.get(
        "/api/v1/jobs/{ref}/dependencies",
        summary="List a job's parents and children",
        responses=response_docs(200, DependenciesOut, "The parents and children", 404),
    )
    @requires(Action.READ)
    async def get_job_dependencies(ref: JobRef, request: Request) -> Response:
        jobs = context.services.jobs.with_scope(get_caller_scope(request))
        found = await jobs.list_relatives(ref)
        # A job is completed only when its last run has ended.
        finishing = {
            child.id: (await jobs.get(child.id)).status
            for child in found.children
            if child.status is JobStatus.COMPLETED
        }
        fire_time, periods = found.pairing or (None, [None] * len(found.parents))
        body: DependenciesOut = {
            "parents": [
                _parent_json(entry, parent, period)
                for (entry, parent), period in zip(found.parents, periods, strict=True)
            ],
            "fire_time": format_optional(fire_time),
            "warning": found.better_order and describe_order(found.better_order),
            "children": [
                {
                    "id": child.id,
                    "name": child.name,
                    "status": finishing.get(child.id, child.status),
                }
                for child in found.children
            ],
            "more_children": found.more_children,
        }
        return await concealed_response(context, request, body)


def _parent_json(entry: Parent, parent: Job | Monitor | None, period: Millis | None) -> ParentOut:
    schedule = None if parent is None else parent.spec.schedule
    return {
        "kind": "job" if entry.kind == "job" else "monitor",
        "id": None if parent is None else parent.id,
        "name": entry.name,
        "on": "missed" if entry.standby else "succeeded",
        "schedule": None if schedule is None or schedule.is_on_demand else schedule.describe(),
        "fire_time": format_optional(period),
    }
