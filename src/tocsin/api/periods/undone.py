"""Routes for the list of undone work."""

from typing import Annotated, NotRequired, cast

from fastapi import FastAPI, Query, Request, Response
from pydantic import BaseModel, Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.notes import note_docs, read_note
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.paging import encode_cursor, read_entry_cursor
from tocsin.api.http.parameters import CursorText, Limit
from tocsin.api.http.responses import json_response
from tocsin.api.http.schemas import Instant
from tocsin.api.jobs.hidden_parents import concealed_response
from tocsin.api.periods.schemas import PeriodOfJobOut, entry_json
from tocsin.domain.access.permissions import Action
from tocsin.domain.instant import format_instant
from tocsin.domain.periods.descriptions import describe_range
from tocsin.domain.periods.tracking import Entry
from tocsin.store.port.periods import UndonePage

_PATH = "/api/v1/undone"


class UndoneFilter(BaseModel):
    """Query parameters of the list of undone work."""

    job: Annotated[str | None, Field(max_length=100, description="A job's id or name.")] = None
    ranges: Annotated[
        bool, Field(description="Give the listed times of one pause as one item.")
    ] = False
    limit: Limit = 50
    cursor: CursorText = None


class OwedRangeOut(TypedDict):
    """The times that a job owes from one pause. The item's period is the last of them."""

    first: Instant
    count: int
    description: str


class UndoneOut(PeriodOfJobOut):
    """An entry, or with `ranges` several."""

    range: NotRequired[OwedRangeOut]
    held: NotRequired[
        Annotated[bool, Field(description="A pause has stopped it, and it will run by itself.")]
    ]


class UndoneList(TypedDict):
    """A page of undone work, newest first."""

    items: list[UndoneOut]
    next_cursor: str | None
    total: Annotated[int, Field(description="The entries of all pages.")]
    expired: Annotated[int, Field(description="The entries that retention has removed unsettled.")]
    upgrading: Annotated[bool, Field(description="Always false.")]
    complete_since: Annotated[
        Instant | None,
        Field(
            description="When the upgrade to 0.6.0 finished. Work that ended earlier may be "
            "missing. Null if the installation began with 0.6.0 or later."
        ),
    ]


class DismissedOut(TypedDict):
    """How many expired entries were dismissed."""

    dismissed: int


def _item_json(entry: Entry, page: UndonePage) -> UndoneOut:
    item = cast("UndoneOut", entry_json(entry))
    owed = page.ranges.get(entry.job.id, {}).get(entry.period.key)
    if owed and owed.periods > 1:
        item["range"] = {
            "first": format_instant(owed.first),
            "count": owed.periods,
            "description": describe_range(owed, entry.period.former_timezone or item["timezone"]),
        }
    if entry.period.key in page.held[entry.job.id]:
        item["held"] = True
    return item


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that list undone work, and dismiss what has expired."""
    scoped = scoped_to_caller(context.services.periods)

    @app.get(
        _PATH,
        summary="List undone work",
        description="Lists the periods that became `not_done` or `check` while their job tracked "
        "every period. A success, a mark or deleting the job removes an entry.",
        responses=response_docs(200, UndoneList, "A page of entries", 404),
    )
    @requires(Action.READ)
    async def list_undone_work(
        parameters: Annotated[UndoneFilter, Query()], request: Request
    ) -> Response:
        before = read_entry_cursor(parameters.cursor)
        page = await scoped(request).list_undone(
            parameters.job, before=before, limit=parameters.limit, ranges=parameters.ranges
        )
        listed: UndoneList = {
            "items": [_item_json(entry, page) for entry in page.items],
            "next_cursor": encode_cursor(page.next, "undone"),
            "total": page.total.listed,
            "expired": page.total.expired,
            "upgrading": False,
            "complete_since": format_instant(page.complete_since) if page.complete_since else None,
        }
        return await concealed_response(context, request, listed)

    @app.post(
        f"{_PATH}:dismiss",
        summary="Dismiss the count of expired entries",
        responses=response_docs(200, DismissedOut, "The count", 507),
        openapi_extra=note_docs(),
    )
    @requires(Action.TRIGGER)
    async def dismiss_expired_work(request: Request) -> Response:
        service = scoped(request).with_note(await read_note(request))
        return json_response({"dismissed": await service.dismiss_expired()})
