"""Routes under ``/api/v1/rules``, ``/silences`` and ``/boards``."""

from collections.abc import Sequence
from typing import Any

from fastapi import FastAPI

from tocsin.api.alerts.examples import BOARD, RULE, SILENCE
from tocsin.api.alerts.render import silence_json
from tocsin.api.alerts.schemas import (
    BoardList,
    BoardOut,
    RuleList,
    RuleOut,
    SilenceList,
    SilenceOut,
)
from tocsin.api.context import ApiContext
from tocsin.api.resources.documents import add_document_routes, document_json
from tocsin.pacing import cooperatively
from tocsin.services.alerts.schemas import BoardIn, RuleIn, SilenceIn
from tocsin.store.port.documents import Document, DocumentKind


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for rules, silences and boards."""

    async def render_rules(documents: Sequence[Document]) -> list[dict[str, Any]]:
        if not documents:
            return []
        effects = await context.services.rules.find_effects(documents[0].namespace, documents)
        return [
            document_json(rule)
            | effects[rule.name]._asdict()
            | {name: rule.data.get(name) for name in ("skipped_percent", "failed_percent")}
            for rule in documents
        ]

    async def render_silences(documents: Sequence[Document]) -> list[dict[str, Any]]:
        return [
            silence_json(document, context.now()) async for document in cooperatively(documents)
        ]

    async def render_boards(documents: Sequence[Document]) -> list[dict[str, Any]]:
        return [
            document_json(board) | {"error": await context.services.boards.last_error(board)}
            for board in documents
        ]

    add_document_routes(
        app,
        context,
        DocumentKind.RULE,
        schemas=(RuleIn, RuleOut, RuleList),
        example=RULE,
        render=render_rules,
    )
    add_document_routes(
        app,
        context,
        DocumentKind.SILENCE,
        schemas=(SilenceIn, SilenceOut, SilenceList),
        example=SILENCE,
        render=render_silences,
    )
    add_document_routes(
        app,
        context,
        DocumentKind.BOARD,
        schemas=(BoardIn, BoardOut, BoardList),
        example=BOARD,
        render=render_boards,
    )
