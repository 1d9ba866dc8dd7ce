"""Response schemas for outages, pauses and silences."""

from typing import Annotated, Any

from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.alerts.schemas import ScopeOut
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.domain.alerts.policy.codec import scope_to_json
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.stats.timeline_periods import BandKind, TimelinePeriod


class BandOut(TypedDict):
    """The period of an outage, a pause or a silence."""

    kind: BandKind
    since: Instant
    until: Annotated[Instant | None, Field(description="Null: ongoing.")]
    job_id: Annotated[str | None, Field(description="The job that was paused.")]
    job_name: str | None
    by: Annotated[str | None, Field(description="Who paused it.")]
    name: Annotated[str | None, Field(description="Of the silence.")]
    when: Annotated[ScopeOut | None, Field(description="The scope of the silence.")]
    reason: str


BandList = page_schema("BandList", BandOut, "Outages, pauses and silences, oldest first.")


def timeline_period_json(period: TimelinePeriod) -> dict[str, Any]:
    """Render the period of an outage, a pause or a silence as JSON."""
    return {
        "kind": period.kind,
        "since": format_instant(period.since),
        "until": format_optional(period.until),
        "job_id": None if period.job is None else period.job.id,
        "job_name": None if period.job is None else period.job.name,
        "by": period.by,
        "name": period.name,
        "when": None if period.scope is None else scope_to_json(period.scope),
        "reason": period.reason,
    }
