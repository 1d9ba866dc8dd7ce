"""Response schemas for sources."""

from typing import Annotated, NotRequired

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.monitors.schemas import HealthCountOut
from tocsin.domain.sources.model import SourceStatus


class EntryWarningOut(TypedDict):
    """Why a part of an entry has no effect."""

    key: str
    message: str


class _SourceSummary(TypedDict):
    name: str
    kind: str
    status: SourceStatus
    cursor: Annotated[str | None, Field(description="What the adapter last stored.")]
    warnings: Annotated[list[EntryWarningOut], Field(description="The first 20.")]


class SourceOut(_SourceSummary):
    """Another scheduler, whose entries have monitors."""

    tag: Annotated[str, Field(description="The tag of its monitors.")]
    owner: Annotated[str, Field(description="The name of the key that may update it.")]
    error: Annotated[str | None, Field(description="Its adapter's trouble, or a shared name.")]
    interval: str
    entries: Annotated[int, Field(description="The size of its last inventory.")]
    health: Annotated[HealthCountOut, Field(description="The number of its monitors.")]
    urgency: Annotated[
        int, Field(description="Higher for more trouble: 0 if retired, 1 if healthy, 5 if offline.")
    ]
    instances: Annotated[list[str], Field(description="Those in contact; the last one leads.")]
    last_seen_at: Instant
    created_at: Instant


SourcePage = page_schema("SourcePage", SourceOut, "All sources.")


class InventoryChangesOut(TypedDict):
    """How many monitors an inventory has changed."""

    created: int
    updated: int
    removed: int


class SourceContactOut(_SourceSummary):
    """The response to an instance of a source."""

    leading: Annotated[bool, Field(description="Whether this instance's inventory counts.")]
    entries_needed: Annotated[bool, Field(description="Whether to send the entries now.")]
    shared: NotRequired[
        Annotated[
            bool,
            Field(
                description="Whether another `environment` uses this name. Only in the response "
                "to a request without `entries`, `digest` or `error`."
            ),
        ]
    ]
    monitors: Annotated[
        dict[str, str], Field(description="The monitor's name for each key that was sent.")
    ]
    changes: InventoryChangesOut
