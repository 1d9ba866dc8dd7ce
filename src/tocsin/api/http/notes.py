"""The ``note`` in the body of a pause, cancellation or acknowledgement, and its response schema."""

from collections.abc import Mapping, Sequence
from typing import Annotated, Any

from pydantic import Field
from starlette.requests import Request
from typing_extensions import TypedDict

from tocsin.api.http.lenient_body import read_lenient
from tocsin.api.http.openapi import request_docs
from tocsin.api.http.schemas import Instant
from tocsin.api.http.warnings import ignore_fields
from tocsin.domain.audit import AuditEntry
from tocsin.domain.instant import format_instant
from tocsin.services.common.notes import NoteIn


class PauseOut(TypedDict):
    """Who paused it, when and why. Absent from lists, and once the audit entry has expired."""

    at: Instant
    by: Annotated[str, Field(description="A key, a user, or `rule NAME`.")]
    note: str | None


def pause_json(entry: AuditEntry | None) -> dict[str, PauseOut]:
    """Render the ``pause`` field of a resource from the audit entry of its pause, if any."""
    if entry is None:
        return {}
    return {"pause": {"at": format_instant(entry.at), "by": entry.actor.name, "note": entry.note}}


def note_docs(headers: Sequence[Mapping[str, Any]] = ()) -> dict[str, Any]:
    """Build the OpenAPI description of a request whose body is only a note."""
    example = {"note": "The database is being restored."}
    return request_docs(NoteIn, example, required=False, headers=headers)


async def read_note(request: Request) -> str | None:
    """Return the note in the body, and warn of anything else in it."""
    return select_note(request, await read_lenient(request, NoteIn))


def select_note(request: Request, fields: NoteIn) -> str | None:
    """Return ``note`` or else ``reason``; warn of a ``reason`` that differs from the note."""
    note = fields.get("note") or fields.get("reason")
    if (fields.get("reason") or note) != note:
        ignore_fields(request, ["reason"])
    return note
