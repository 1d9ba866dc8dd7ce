"""The responses about what needs attention."""

from typing import Annotated, Literal

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.alerts.schemas import IncidentOut
from tocsin.api.http.schemas import Instant, NamesParents, PhraseOut
from tocsin.api.jobs.schemas import JobCountOut
from tocsin.api.monitors.schemas import HealthCountOut
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.attention.headline import Level
from tocsin.domain.attention.items import AttentionKind


class AttentionItemOut(NamesParents):
    """One thing that needs attention."""

    kind: AttentionKind
    severity: Severity
    incident: Annotated[int | None, Field(description="The incident's number.")]
    names: Annotated[
        list[str], Field(description="Up to three jobs, monitors or components, or the channel.")
    ]
    titles: Annotated[list[str], Field(description="For components, what is wrong with each.")]
    more: Annotated[int, Field(description="How many others it concerns.")]
    problem: Annotated[
        str, Field(description="The type of alert, or else `undone`, `failing` or `paused`.")
    ]
    count: Annotated[
        int, Field(description="The first subject's failures in a row, or the undone periods.")
    ]
    error: Annotated[str | None, Field(description="The latest error, on one line.")]
    waits_for_parent: Annotated[bool, Field(description="Whether `error` may name a parent.")]
    since: Annotated[
        Instant, Field(description="When it began; for a channel, when its last message failed.")
    ]
    missed_since: Annotated[
        Instant | None, Field(description="The first run that was missed after the last failure.")
    ]
    acknowledged: Annotated[bool, Field(description="Whether it was, within the last 24 hours.")]
    silenced: bool
    muted: bool


class AttentionOut(TypedDict):
    """What needs attention, most urgent first."""

    items: list[AttentionItemOut]
    total: Annotated[int, Field(description="The number of items, including those over `limit`.")]


class NamedOut(TypedDict):
    """What an item is about."""

    kind: Literal["job", "monitor", "component", "channel", "silence"]
    id: str
    name: str


class TroubleOut(AttentionItemOut):
    """An item, together with its undone work and the jobs that wait for it."""

    id: str
    title: str
    label: Annotated[str, Field(description="`problem` in words.")]
    phrase: Annotated[PhraseOut, Field(description="Empty unless `kind` is `down`.")]
    subjects: Annotated[list[NamedOut], Field(description="Those in `names`.")]
    undone: Annotated[int, Field(description="The undone runs that it stands for.")]
    waiting: Annotated[list[str], Field(description="Up to three jobs that wait for it.")]
    more_waiting: int
    details: Annotated[IncidentOut | None, Field(description="The incident.")]


class HeadlineOut(TypedDict):
    """The state of a namespace in one line. It does not cover the server's own readiness."""

    level: Level
    title: str
    detail: str


class AttentionSummaryOut(TypedDict):
    """The headline, one item for each trouble, and the counts by health."""

    headline: HeadlineOut
    items: list[TroubleOut]
    total: Annotated[int, Field(description="The number of items, including those over `limit`.")]
    jobs: JobCountOut
    monitors: HealthCountOut


class LongPauseOut(TypedDict):
    """A job or monitor that has been paused for over a week, or such a silence."""

    kind: Literal["job", "monitor", "silence"]
    id: str
    name: str
    since: Instant
    until: Instant | None


class LongPausesOut(TypedDict):
    """Long pauses, oldest first."""

    items: list[LongPauseOut]
    total: Annotated[int, Field(description="The number of pauses, including those not listed.")]
