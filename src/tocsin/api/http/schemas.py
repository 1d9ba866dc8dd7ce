"""Common response schemas for timestamps, durations and errors."""

from typing import Annotated, Any, Literal, TypeAlias, cast

from pydantic import Field, WithJsonSchema
from typing_extensions import TypedDict


class FieldProblemOut(TypedDict):
    """A validation error in one field of a request."""

    field: Annotated[
        str,
        Field(description="Dotted path, with the index in a batch; empty for the whole request."),
    ]
    message: str
    code: str


class Problem(TypedDict):
    """An error response in the problem details format (RFC 9457)."""

    type: str
    title: str
    status: int
    detail: str
    code: Annotated[str, Field(description="Stable, machine-readable code.")]
    errors: list[FieldProblemOut]


Instant: TypeAlias = Annotated[
    str,
    WithJsonSchema({"type": "string", "format": "date-time", "examples": ["2026-12-24T18:00:00Z"]}),
]
"""A timestamp in RFC 3339 format, in UTC with ``Z``."""

DurationText: TypeAlias = Annotated[str, Field(examples=["1h30m"])]


def page_schema(name: str, item: Any, description: str) -> Any:
    """Create the OpenAPI schema of a list response whose items have the schema ``item``."""
    cursor = Field(
        description="Cursor of the next page; null on the last. Other pages may be short or empty."
    )
    fields = {"items": list[item], "next_cursor": Annotated[str | None, cursor]}
    schema = cast("Any", TypedDict)(name, fields)
    schema.__doc__ = description
    return schema


class TimePartOut(TypedDict):
    """An instant within a phrase."""

    at: Instant


class DurationPartOut(TypedDict):
    """A duration within a phrase."""

    duration_ms: int


PhraseOut: TypeAlias = Annotated[
    list[str | TimePartOut | DurationPartOut],
    Field(description="Words for people, between times to format. They may change in any version."),
]


class LinkOut(TypedDict):
    """A titled link of a job or monitor, such as a runbook."""

    title: str
    url: str


class AwaitedOut(TypedDict):
    """A job or monitor that a job runs after."""

    kind: Literal["job", "monitor"]
    id: str
    name: str


class NamesParents(TypedDict, total=False):
    """A record whose texts can name parents."""

    awaited: Annotated[list[AwaitedOut], Field(description="The visible parents that it names.")]
