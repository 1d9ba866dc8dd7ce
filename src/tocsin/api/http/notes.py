"""The ``note`` in the body of a pause, cancellation or acknowledgement."""

from collections.abc import Mapping, Sequence
from typing import Any

from starlette.requests import Request

from tocsin.api.http.lenient_body import read_lenient
from tocsin.api.http.openapi import request_docs
from tocsin.api.http.warnings import ignore_fields
from tocsin.services.common.notes import NoteIn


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
