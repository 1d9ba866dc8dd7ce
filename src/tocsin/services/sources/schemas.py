"""Request schemas for sources."""

from typing import Annotated, Final, Required

from pydantic import ConfigDict, Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.sources.names import SOURCE_PATTERN
from tocsin.services.common.schemas import Duration
from tocsin.services.common.validation import STRICT

MAX_ENTRIES: Final = 10_000
MAX_INVENTORY_BYTES: Final = 10 * 1_048_576


@with_config(ConfigDict(extra="allow", strict=True))
class EntryIn(TypedDict, total=False):
    """One of a scheduler's jobs, with `schedule` and any other fields of a monitor.

    `name`, `slug` and `ping_id` cannot be set. An invalid field is dropped with a warning.
    """

    key: Required[
        Annotated[str, Field(min_length=1, max_length=500, description="Unique in the source.")]
    ]
    enabled: Annotated[bool | None, Field(description="`false` pauses its monitor.")]
    problem: Annotated[
        str | None, Field(description="Why the adapter could not translate the schedule.")
    ]


@with_config(STRICT)
class SourceIn(TypedDict, total=False):
    """An inventory, or only its digest. A request with neither changes nothing."""

    kind: Required[
        Annotated[str, Field(pattern=SOURCE_PATTERN, description="Such as `celery`; only shown.")]
    ]
    instance: Required[
        Annotated[
            str, Field(min_length=1, max_length=100, description="New for each process start.")
        ]
    ]
    interval: Annotated[
        Duration, Field(description="How often it sends; 1 s to 10 min, by default 15 s.")
    ]
    digest: Annotated[
        str | None, Field(max_length=100, description="Any text that changes with the entries.")
    ]
    cursor: Annotated[
        str | None, Field(max_length=4_096, description="Stored for the adapter's next start.")
    ]
    entries: Annotated[list[EntryIn] | None, Field(max_length=MAX_ENTRIES)]
