"""Request schemas for sources."""

from typing import Annotated, Final, Required

from pydantic import ConfigDict, Field, with_config
from typing_extensions import TypedDict

from tocsin.domain.sources.discovery import LastStatus
from tocsin.domain.sources.names import SOURCE_PATTERN
from tocsin.services.common.schemas import Duration, OptionalInstant
from tocsin.services.common.validation import STRICT

MAX_ENTRIES: Final = 10_000
MAX_INVENTORY_BYTES: Final = 10 * 1_048_576


@with_config(STRICT)
class LastRunIn(TypedDict, total=False):
    """What the scheduler's records say about an entry. It counts until the first result."""

    status: Required[LastStatus]
    at: Required[
        Annotated[
            OptionalInstant,
            Field(description="When the run failed, started or was due; since when none started."),
        ]
    ]
    error: str | None
    message: Annotated[str | None, Field(description="The output of a failed run.")]


@with_config(ConfigDict(extra="allow", strict=True))
class EntryIn(TypedDict, total=False):
    """One of a scheduler's jobs, with `schedule` and any other fields of a monitor.

    `name`, `slug` and `ping_id` cannot be set. An invalid field is dropped with a warning.
    """

    key: Required[Annotated[str, Field(min_length=1, description="Unique in the source.")]]
    enabled: Annotated[bool | None, Field(description="`false` pauses its monitor.")]
    problem: Annotated[
        str | None, Field(description="Why the adapter could not translate the schedule.")
    ]
    max_wait: Annotated[Duration, Field(description="How long the scheduler lets a run wait.")]
    max_duration: Annotated[Duration, Field(description="How long it lets a run last.")]
    last_run: LastRunIn | None
    former_hash: Annotated[
        str | None,
        Field(description="If its key has changed: the hash that ends its monitor's name."),
    ]


@with_config(STRICT)
class SourceIn(TypedDict, total=False):
    """An inventory, its hash, or an error. A request with none of them changes nothing."""

    kind: Required[
        Annotated[str, Field(pattern=SOURCE_PATTERN, description="Such as `celery`, for display.")]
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
    complete: Annotated[
        bool | None, Field(description="Whether even an empty list of entries is certain.")
    ]
    retired: Annotated[
        bool | None,
        Field(
            description="The scheduler is stopping for good. Its monitors are paused, and its "
            "silence raises no alert. The next inventory undoes that."
        ),
    ]
    error: Annotated[
        str | None,
        Field(max_length=10_000, description="The adapter's own trouble, while it lasts."),
    ]
    environment: Annotated[
        str | None,
        Field(max_length=100, description="Differs between deployments, and outlasts restarts."),
    ]
