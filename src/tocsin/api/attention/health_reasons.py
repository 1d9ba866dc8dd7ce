"""The reason and the warnings that accompany the health of a job or monitor in the API."""

from typing import Annotated, Any

from pydantic import Field

from tocsin.api.http.schemas import Instant, NamesParents
from tocsin.domain.alerts.incident import awaited_json
from tocsin.domain.instant import format_instant
from tocsin.domain.wording.reasons import HealthReason


class WarningOut(NamesParents):
    """An open incident about a job or monitor that does not mean that it is down."""

    kind: str
    title: str
    cause: str | None
    remedy: str | None
    since: Instant
    incident: Annotated[int, Field(description="The incident's number.")]


class HealthWordsOut(NamesParents):
    """What people see of the health of a job or monitor. The texts may change in any version."""

    label: Annotated[str, Field(description="The health, or a reason instead of Late or Up.")]
    summary: Annotated[str | None, Field(description="A short reason without times.")]
    error: str | None
    warnings: list[WarningOut]


def reason_json(reason: HealthReason) -> dict[str, Any]:
    """Render a reason in the ``HealthWordsOut`` schema."""
    warnings = [
        {
            "kind": warning.kind,
            "title": warning.title,
            "cause": warning.cause,
            **awaited_json(warning.awaited),
            "remedy": warning.remedy,
            "since": format_instant(warning.since),
            "incident": warning.incident,
        }
        for warning in reason.warnings
    ]
    return {
        "label": reason.label,
        "summary": reason.summary,
        "error": reason.error,
        "warnings": warnings,
    }
