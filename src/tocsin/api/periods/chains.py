"""Routes for the graph of a job's or monitor's chain."""

from typing import Annotated, Literal, cast

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.attention.health_reasons import HealthWordsOut, reason_json
from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import JobRef, MonitorRef
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.periods.schemas import JobPeriodOut, period_json
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.periods.chain_graph import MAX_COUNTED, MAX_SHOWN, Member
from tocsin.services.periods.chains import Chain


class MemberConditionOut(HealthWordsOut):
    """The reason for the health of a member of a chain."""

    waits_for_parent: Annotated[bool, Field(description="Whether the texts may name a parent.")]
    counts_undone: Annotated[bool, Field(description="Whether `label` counts undone runs.")]


class ChainMemberOut(TypedDict):
    """A job or monitor of a chain."""

    kind: Literal["job", "monitor"]
    id: str
    name: str
    parent_ids: Annotated[list[str], Field(description="The members that it waits for.")]
    status: Annotated[JobStatus | None, Field(description="Of a job.")]
    latest: Annotated[JobPeriodOut | None, Field(description="A job's latest period.")]
    health: Annotated[JobHealth | Health | None, Field(description="null: it was just deleted.")]
    condition: MemberConditionOut | None


class ChainOut(TypedDict):
    """The jobs and monitors that are linked to one, as far as the caller can see them."""

    members: Annotated[
        list[ChainMemberOut], Field(description=f"The nearest {MAX_SHOWN}, parents first.")
    ]
    omitted: Annotated[int, Field(description=f"How many others there are, up to {MAX_COUNTED}.")]
    more_omitted: Annotated[bool, Field(description="Whether the count has reached its limit.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that return a chain as a graph."""
    services = context.services
    chains = scoped_to_caller(services.chains)
    jobs = scoped_to_caller(services.jobs)
    monitors = scoped_to_caller(services.monitors)
    responses = response_docs(200, ChainOut, "The chain", 404)

    async def respond(request: Request, start: Job | Monitor) -> Response:
        chain = await chains(request).read(start)
        body: ChainOut = {
            "members": [_member_json(member, chain) for member in chain.graph.members],
            "omitted": chain.graph.omitted,
            "more_omitted": chain.graph.more_omitted,
        }
        return await concealed_response(context, request, body)

    @app.get("/api/v1/jobs/{ref}/chain", summary="Get a job's chain", responses=responses)
    @requires(Action.READ)
    async def get_job_chain(ref: JobRef, request: Request) -> Response:
        found = await jobs(request).get(ref)
        return await respond(request, found.job)

    @app.get(
        "/api/v1/monitors/{ref}/chain",
        tags=["monitors"],
        summary="Get the chain of the jobs that wait for a monitor",
        responses=responses,
    )
    @requires(Action.READ)
    async def get_monitor_chain(ref: MonitorRef, request: Request) -> Response:
        found = await monitors(request).get(ref)
        return await respond(request, found.monitor)


def _member_json(member: Member, chain: Chain) -> ChainMemberOut:
    subject, condition = member.subject, None
    if found := chain.health.get(subject.id):
        condition = reason_json(found.reason) | {
            "waits_for_parent": found.waits_for_parent,
            "counts_undone": found.reason.counts_undone,
        }
        condition |= awaited_json(found.awaited)
    return {
        "kind": "job" if isinstance(subject, Job) else "monitor",
        "id": subject.id,
        "name": subject.name,
        "parent_ids": list(member.parent_ids),
        "status": subject.status if isinstance(subject, Job) else None,
        "latest": None if member.latest is None else period_json(subject, member.latest),
        "health": found.health if found else None,
        "condition": cast("MemberConditionOut | None", condition),
    }
