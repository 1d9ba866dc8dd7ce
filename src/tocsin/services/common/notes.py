"""The note with which a user explains an action. It is stored in the action's audit entry."""

from typing import Annotated, TypeAlias

from pydantic import Field, with_config
from typing_extensions import TypedDict

from tocsin.services.common.validation import STRICT

MAX_NOTE = 500

Note: TypeAlias = Annotated[
    str | None,
    Field(max_length=MAX_NOTE, description="Why. Shown in the timeline of incidents."),
]


@with_config(STRICT)
class NoteIn(TypedDict, total=False):
    """Why a user takes an action."""

    note: Note
    reason: Annotated[str | None, Field(max_length=MAX_NOTE, description="Another name of `note`.")]
