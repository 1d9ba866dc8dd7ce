"""The route for the list of what needs attention."""

from typing import Annotated

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.paging import DEFAULT_LIMIT
from tocsin.api.http.parameters import Limit
from tocsin.api.http.schemas import Instant
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.attention import AttentionKind
from tocsin.domain.alerts.daily_summary import item_json
from tocsin.domain.alerts.incident import Severity


class AttentionFilter(BaseModel):
    """Query parameters of the list of what needs attention."""

    limit: Limit = DEFAULT_LIMIT


class AttentionItemOut(TypedDict):
    """An open incident, the undone work of one job, or a channel whose last message failed."""

    kind: AttentionKind
    severity: Severity
    incident: Annotated[int | None, Field(description="The incident's number.")]
    names: Annotated[
        list[str], Field(description="Up to three jobs, monitors or components, or the channel.")
    ]
    titles: Annotated[list[str], Field(description="For components, what is wrong with each.")]
    more: Annotated[int, Field(description="How many others it concerns.")]
    problem: Annotated[
        str, Field(description="An incident's type of alert, or else `undone` or `failing`.")
    ]
    count: Annotated[
        int, Field(description="The first subject's failures in a row, or the undone periods.")
    ]
    error: Annotated[str | None, Field(description="The latest error, on one line.")]
    waits_for_parent: Annotated[bool, Field(description="Whether `error` may name a parent.")]
    since: Annotated[
        Instant, Field(description="When it began; for a channel, when its last message failed.")
    ]
    missed_since: Annotated[
        Instant | None, Field(description="The first run that was missed after the last failure.")
    ]
    acknowledged: Annotated[bool, Field(description="Whether it was, within the last 24 hours.")]
    silenced: bool
    muted: bool


class AttentionOut(TypedDict):
    """What needs attention, most urgent first."""

    items: list[AttentionItemOut]
    total: Annotated[int, Field(description="The number of items, including those over `limit`.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the route that lists what needs attention."""
    scoped = scoped_to_caller(context.services.incidents)

    @app.get(
        "/api/v1/attention",
        summary="List what needs attention",
        description="Open incidents, undone work by job, and channels that fail. What is "
        "acknowledged, silenced or muted comes last. A key that is limited to tags sees only its "
        "own jobs and monitors, and no channels.",
        responses=response_docs(200, AttentionOut, "The most urgent items"),
    )
    @requires(Action.READ)
    async def list_attention(
        query: Annotated[AttentionFilter, Query()], request: Request
    ) -> Response:
        found = await scoped(request).list_attention(query.limit)
        listed = {"items": list(map(item_json, found.items)), "total": found.total}
        return await concealed_response(context, request, listed)
