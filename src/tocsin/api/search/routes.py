"""The routes ``/api/v1/search`` and ``/api/v1/tags``."""

from dataclasses import asdict
from typing import Annotated, Literal

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import page_schema
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import SubjectKind


class SearchFilter(BaseModel):
    """Query parameters of a search."""

    q: Annotated[
        str, Field(max_length=200, description="Up to 6 words, an incident's number, or an id.")
    ] = ""
    limit: Annotated[int, Field(ge=1, le=100, description="Maximum results.")] = 20


class TagFilter(BaseModel):
    """Query parameters of the tag list."""

    kind: Annotated[Literal["job", "monitor"], Field(description="Whose tags to list.")] = "job"


class SearchHitOut(TypedDict):
    """A resource that matches a search."""

    kind: Annotated[str, Field(examples=["job", "monitor", "incident", "channel"])]
    namespace: str
    name: Annotated[str, Field(description="Its name, an incident's number or an execution's id.")]
    tags: list[str]
    detail: Annotated[str, Field(description="A line about it, such as its description.")]


SearchHitList = page_schema("SearchHitList", SearchHitOut, "The best matches, best first.")


class TagOut(TypedDict):
    """A tag, and how many jobs or monitors have it."""

    name: str
    count: int


TagList = page_schema("TagList", TagOut, "The 1,000 most used tags, most used first.")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the search routes."""
    service = context.services.search

    @app.get(
        "/api/v1/search",
        summary="Search all accessible namespaces",
        description="Each word must occur in a resource's name, description or tags, or name its "
        "kind. If nothing matches, words of four or more characters may have one typo. Exact names "
        "come first, then the request's namespace.",
        responses=response_docs(200, SearchHitList, "The best matches"),
    )
    @requires(Action.READ)
    async def search(query: Annotated[SearchFilter, Query()], request: Request) -> Response:
        caller = get_caller(request)
        hits = await service.with_scope(caller.scope).search(
            query.q, caller.namespaces, query.limit
        )
        return json_response(items_json(map(asdict, hits), None))

    @app.get(
        "/api/v1/tags",
        summary="List the tags of jobs or monitors",
        responses=response_docs(200, TagList, "Tags with their counts"),
    )
    @requires(Action.READ)
    async def list_tags(query: Annotated[TagFilter, Query()], request: Request) -> Response:
        scoped = service.with_scope(get_caller(request).scope)
        counts = await scoped.count_tags(SubjectKind(query.kind))
        items = ({"name": name, "count": count} for name, count in counts.items())
        return json_response(items_json(items, None))
