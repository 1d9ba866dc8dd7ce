"""``/api/v1/rules``, ``/silences``, ``/boards`` and ``/owners``: settings kept under names."""

from collections.abc import Awaitable, Callable
from typing import Annotated, Any, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response

from tocsin.api.alerts.examples import BOARD, OWNER, RULE, SILENCE
from tocsin.api.alerts.render import document_json, silence_json
from tocsin.api.alerts.shapes import (
    BoardList,
    BoardOut,
    OwnerList,
    OwnerOut,
    RuleList,
    RuleOut,
    SilenceList,
    SilenceOut,
)
from tocsin.api.context import ApiContext
from tocsin.api.gate.auth import scope_of
from tocsin.api.gate.needs import needs
from tocsin.api.http.answers import items_json, json_answer
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import answers, takes
from tocsin.domain.access import Action
from tocsin.services.alerts.documents import DocumentService
from tocsin.services.alerts.shapes import BoardIn, OwnerIn, RuleIn, SilenceIn
from tocsin.services.together import Services
from tocsin.store.port.documents import Document

DocumentRef: TypeAlias = Annotated[
    str, Path(description="Name of the resource.", min_length=1, max_length=100)
]
DryRunQuery: TypeAlias = Annotated[
    bool,
    Query(
        description="Validate and return the result without saving. A resource that would change "
        "has its next version."
    ),
]
_BODY = (400, 413, 415)


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add rules, silences, boards and owners."""

    async def silence(document: Document) -> dict[str, Any]:
        return silence_json(document, context.now())

    async def board(document: Document) -> dict[str, Any]:
        return document_json(document) | {"error": await context.services.boards.error_of(document)}

    _add(
        app,
        context,
        "rule",
        lambda services: services.rules,
        taken=takes(RuleIn, RULE),
        shown=(RuleOut, RuleList),
    )
    _add(
        app,
        context,
        "silence",
        lambda services: services.silences,
        taken=takes(SilenceIn, SILENCE),
        shown=(SilenceOut, SilenceList),
        render=silence,
    )
    _add(
        app,
        context,
        "board",
        lambda services: services.boards,
        taken=takes(BoardIn, BOARD),
        shown=(BoardOut, BoardList),
        render=board,
    )
    _add(
        app,
        context,
        "owner",
        lambda services: services.owners,
        taken=takes(OwnerIn, OWNER),
        shown=(OwnerOut, OwnerList),
        large=True,
    )


async def _plain(document: Document) -> dict[str, Any]:
    return document_json(document)


def _add(
    app: FastAPI,
    context: ApiContext,
    word: str,
    service: Callable[[Services], DocumentService],
    *,
    taken: dict[str, Any],
    shown: tuple[Any, Any],
    render: Callable[[Document], Awaitable[dict[str, Any]]] = _plain,
    large: bool = False,
) -> None:
    limit = context.body_limits.batch if large else context.body_limits.body
    one, many = shown
    prefix = f"/api/v1/{word}s"
    title = word.capitalize()

    def of(request: Request) -> DocumentService:
        return service(context.services).within(scope_of(request))

    @app.get(
        prefix,
        tags=["alerts"],
        summary=f"List {word}s",
        operation_id=f"list{title}s",
        responses=answers(200, many, "All, by name"),
    )
    @needs(Action.READ, whole=True)
    async def list_them(request: Request) -> Response:
        items = [await render(one) for one in await of(request).list()]
        return json_answer(items_json(items, None))

    @app.get(
        f"{prefix}/{{name}}",
        tags=["alerts"],
        summary=f"Get a {word}",
        operation_id=f"get{title}",
        responses=answers(200, one, f"The {word}", 404),
    )
    @needs(Action.READ, whole=True)
    async def get_one(name: DocumentRef, request: Request) -> Response:
        return json_answer(await render(await of(request).get(name)))

    @app.put(
        f"{prefix}/{{name}}",
        tags=["alerts"],
        summary=f"Create or replace a {word}",
        operation_id=f"put{title}",
        responses=answers(
            200,
            one,
            f"The {word} as it is now",
            *_BODY,
            409,
            507,
            also={201: f"The new {word}"},
        ),
        openapi_extra=taken,
    )
    @needs(Action.DEFINE, whole=True)
    async def put_one(
        name: DocumentRef, request: Request, *, dry_run: DryRunQuery = False
    ) -> Response:
        data = await read_json(request, limit)
        found, new = await of(request).put(name, data, only_check=dry_run)
        return json_answer(await render(found), 201 if new else 200)

    @app.delete(
        f"{prefix}/{{name}}",
        status_code=204,
        tags=["alerts"],
        summary=f"Delete a {word}",
        operation_id=f"delete{title}",
        responses=answers(204, None, "Deleted", 404),
    )
    @needs(Action.DEFINE, whole=True)
    async def delete_one(name: DocumentRef, request: Request) -> Response:
        await of(request).delete(name)
        return Response(status_code=204)
