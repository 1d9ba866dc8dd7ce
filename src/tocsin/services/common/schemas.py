"""Field types shared by request schemas."""

from typing import Annotated, Final, TypeAlias

from pydantic import Field, SkipValidation, WithJsonSchema

DURATION_SCHEMA: Final = {
    "anyOf": [{"type": "string", "maxLength": 64}, {"type": "number", "minimum": 0}],
    "description": "`30s`, `1h30m`, `500ms`, `PT30S`, or a number of seconds.",
}

Duration: TypeAlias = Annotated[
    SkipValidation[str | int | float | None],
    WithJsonSchema({"anyOf": [*DURATION_SCHEMA["anyOf"], {"type": "null"}]}),
]

ShortText: TypeAlias = Annotated[str, Field(min_length=1, max_length=200)]

KeywordList: TypeAlias = Annotated[list[ShortText] | None, Field(max_length=100)]

INSTANT_SCHEMA: Final = {"type": "string", "format": "date-time", "maxLength": 64}

OptionalInstant: TypeAlias = Annotated[
    SkipValidation[str | None],
    WithJsonSchema({"anyOf": [INSTANT_SCHEMA, {"type": "null"}]}),
]
"""RFC 3339, read by `instants.read_instant`."""


# Printable, no comma (lists of tags are written with commas), no space at either end.
TAG_PATTERN: Final = r"^[^\x00-\x20\x7f,](?:[^\x00-\x1f\x7f,]*[^\x00-\x20\x7f,])?$"
Tag: TypeAlias = Annotated[str, Field(pattern=TAG_PATTERN, max_length=50)]


RepeatUncertain: TypeAlias = Annotated[
    bool | None,
    Field(
        description="Also run the periods that may be done, and whose last failure the job would "
        "not retry, such as a timeout or a broken bound of `expect`."
    ),
]
