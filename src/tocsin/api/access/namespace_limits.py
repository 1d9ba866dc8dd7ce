"""Routes under ``/api/v1/limits`` that limit the jobs of a namespace."""

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import FastAPI
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.schemas import DurationText, Instant, page_schema
from tocsin.api.resources.documents import add_document_routes, document_json
from tocsin.domain.access.permissions import Action
from tocsin.services.jobs.namespace_limits import LimitIn
from tocsin.store.port.documents import Document, DocumentKind


class LimitOut(TypedDict):
    """The limits of a namespace. A null limit does not apply."""

    name: Annotated[str, Field(description="The namespace.")]
    max_jobs: int | None
    min_interval: DurationText | None
    jobs: Annotated[int, Field(description="The jobs that count towards `max_jobs`.")]
    version: int
    created_at: Instant
    updated_at: Instant


LimitList = page_schema("LimitList", LimitOut, "The limits of accessible namespaces, by name.")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for limits, which only an admin of all namespaces can change."""

    async def render(documents: Sequence[Document]) -> list[dict[str, Any]]:
        counts = await context.services.limits.count_jobs()
        items = [
            document_json(document) | {"jobs": counts.get(document.name, 0)}
            for document in documents
        ]
        for item in items:
            del item["enabled"]
        return items

    add_document_routes(
        app,
        context,
        DocumentKind.LIMIT,
        schemas=(LimitIn, LimitOut, LimitList),
        example={"max_jobs": 5_000, "min_interval": "1m"},
        render=render,
        write_permission=requires(Action.ADMIN, all_tags=True, all_namespaces=True),
    )
