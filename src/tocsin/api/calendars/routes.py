"""Routes under ``/api/v1/calendars``."""

from collections.abc import Sequence
from functools import partial
from typing import Annotated, Any

from fastapi import FastAPI, Query, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import parse_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.http.workers import respond_from_worker
from tocsin.api.jobs.rehearsals import MAX_NAMED_JOBS, RehearsalOut
from tocsin.api.resources.documents import DocumentRef, add_document_routes
from tocsin.domain.access.permissions import Action
from tocsin.domain.calendars.model import (
    Calendar,
    calendar_definition,
    calendar_from_json,
    format_day,
    format_weekend,
)
from tocsin.domain.instant import format_instant
from tocsin.pacing import cooperatively
from tocsin.services.calendars.schemas import CalendarIn
from tocsin.services.calendars.service import CalendarChange
from tocsin.services.common.scope import CallerScope
from tocsin.services.resource_services import ResourceServices
from tocsin.services.workers.workspace import Workspace
from tocsin.store.port.documents import Document, DocumentKind

MAX_LISTED_ON_NODE = 262_144
"""The bytes of stored calendars above which a worker lists them."""

EXAMPLE = {"country": "DE", "region": "BY", "closed": ["2027-12-24..2027-12-31 Winter break"]}


class ListedDayOut(TypedDict):
    """A holiday or a listed date."""

    date: str
    open: bool
    name: str


class CalendarContentOut(TypedDict):
    """A calendar's definition, and the days that follow from it."""

    description: str
    country: str | None
    region: str | None
    market: str | None
    weekend: list[str] | None
    closed: list[str]
    open: list[str]
    until: str | None
    closed_weekdays: Annotated[list[str], Field(description="`weekend`, or its default.")]
    days: Annotated[list[ListedDayOut], Field(description="These override `closed_weekdays`.")]
    known_until: Annotated[str | None, Field(description="Later holidays may be missing.")]
    library: Annotated[str | None, Field(description="The source of the stored holidays.")]


class BusinessCalendarOut(CalendarContentOut):
    """The business days that schedules share."""

    name: str
    version: int
    created_at: Instant
    updated_at: Instant


class CalendarChangeOut(TypedDict):
    """A calendar after a change, and what the change does to the coming year's runs."""

    calendar: CalendarContentOut
    changed_days: Annotated[list[ListedDayOut], Field(description="Listed days that change.")]
    rehearsal: RehearsalOut
    warnings: Annotated[list[str], Field(description="What may be a mistake in the change.")]
    left_out: Annotated[
        list[str], Field(description="The names in `import_text` that close no day.")
    ]


CalendarList = page_schema("CalendarList", BusinessCalendarOut, "All calendars, by name.")


def _content_json(calendar: Calendar) -> dict[str, Any]:
    last = calendar.last_known_day
    return calendar_definition(calendar) | {
        "closed_weekdays": format_weekend(calendar.open_days.weekend),
        "days": [
            {"date": format_day(day), "open": is_open, "name": name}
            for day, (is_open, name) in sorted(calendar.listed_days().items())
        ],
        "known_until": None if last is None else format_day(last),
        "library": None if calendar.holidays is None else calendar.holidays.library,
    }


def _change_json(change: CalendarChange) -> dict[str, Any]:
    before, after = change.before or change.after, change.after
    return {
        "calendar": _content_json(after),
        "changed_days": [
            {"date": format_day(day), "open": is_open, "name": name}
            for day, (_, name) in sorted((before.listed_days() | after.listed_days()).items())
            if (is_open := after.open_days.is_open(day)) != before.open_days.is_open(day)
        ],
        "rehearsal": change.rehearsal.to_json(jobs=MAX_NAMED_JOBS),
        "warnings": change.warnings,
        "left_out": change.left_out,
    }


def _calendar_json(document: Document) -> dict[str, Any]:
    return {
        "name": document.name,
        **_content_json(calendar_from_json(document.data)),
        "version": document.version,
        "created_at": format_instant(document.created_at),
        "updated_at": format_instant(document.updated_at),
    }


async def _render(documents: Sequence[Document]) -> list[dict[str, Any]]:
    return [_calendar_json(document) async for document in cooperatively(documents)]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for calendars."""

    async def divert_long_list(request: Request, name: str | None, _: bool) -> Response | None:
        calendars = context.services.calendars.with_scope(get_caller_scope(request))
        if name is not None or await calendars.stored_size() <= MAX_LISTED_ON_NODE:
            return None
        return await respond_from_worker(context, request, _list)

    add_document_routes(
        app,
        context,
        DocumentKind.CALENDAR,
        schemas=(CalendarIn, BusinessCalendarOut, CalendarList),
        example=EXAMPLE,
        render=_render,
        divert=divert_long_list,
    )

    @app.post(
        "/api/v1/calendars/{name}/rehearse",
        summary="Simulate a change of a calendar over the coming year",
        description="Takes the body of a `PUT`, and changes nothing.",
        responses=response_docs(200, CalendarChangeOut, "The new days, and the effects on runs"),
        openapi_extra=request_docs(CalendarIn, EXAMPLE),
    )
    @requires(Action.READ, all_tags=True)
    async def rehearse_calendar(name: DocumentRef, request: Request) -> Response:
        work = partial(_rehearse, name=name)
        return await respond_from_worker(context, request, work, limit=context.body_limits.body)

    @app.post(
        "/api/v1/calendars/{name}/refresh",
        summary="Store the holidays of a calendar's country or market anew",
        description="Takes corrections from the node's `holidays` library, and extends the dates "
        "to five years ahead.",
        responses=response_docs(200, CalendarChangeOut, "The new days, and the effects", 404, 409),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def refresh_calendar(
        name: DocumentRef,
        request: Request,
        *,
        dry_run: Annotated[bool, Query(description="Return the result without saving.")] = False,
    ) -> Response:
        work = partial(_refresh, name=name, dry_run=dry_run)
        return await respond_from_worker(context, request, work)


async def _list(workspace: Workspace) -> object:
    calendars = workspace.services.calendars.with_scope(workspace.scope)
    return items_json(await _render(await calendars.list()), None)


async def _rehearse(workspace: Workspace, name: str) -> dict[str, Any]:
    calendars = workspace.services.calendars.with_scope(workspace.scope)
    return _change_json(await calendars.rehearse(name, parse_json(workspace.read_body())))


async def _refresh(workspace: Workspace, name: str, dry_run: bool) -> dict[str, Any]:
    change = await workspace.services.calendars.with_scope(workspace.scope).rehearse_refresh(name)
    if not dry_run:
        await workspace.save(_save_refresh, workspace.scope, name)
    return _change_json(change)


async def _save_refresh(services: ResourceServices, scope: CallerScope, name: str) -> None:
    await services.calendars.with_scope(scope).refresh(name)
