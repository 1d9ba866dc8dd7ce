"""Routes that say who is alerted about a job or monitor."""

from typing import Annotated

from fastapi import FastAPI, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.auth.authenticator import scoped_to_caller
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.openapi import response_docs
from tocsin.api.http.parameters import JobRef, MonitorRef
from tocsin.api.http.responses import json_response
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.duration import format_duration
from tocsin.domain.wording.alert_types import get_alert_words
from tocsin.services.alerts.recipients import Recipients


# This names no rule, because a key that is limited to tags may not read rules. Such a key does see
# the names of channels, as it does in its incidents.
class RecipientsOut(TypedDict):
    """Who would be alerted if the job or monitor failed now."""

    channels: Annotated[list[str], Field(description="Empty if nobody would be.")]
    missing_channels: Annotated[
        list[str], Field(description="Those that it or its rule names, but that do not exist.")
    ]
    muted: Annotated[bool, Field(description="Whether its rule or its own setting asks for none.")]
    silenced: Annotated[bool, Field(description="Whether a silence would hold the alert back.")]
    on: Annotated[list[AlertType], Field(description="Its rule's alert types; empty means all.")]
    on_labels: Annotated[list[str], Field(description="`on` in words.")]
    failures: Annotated[int, Field(description="The consecutive failures that its rule waits for.")]
    escalate_to: list[str]
    escalate_after: str | None


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that say who is alerted."""
    services = context.services
    jobs = scoped_to_caller(services.jobs)
    monitors = scoped_to_caller(services.monitors)
    responses = response_docs(200, RecipientsOut, "The channels, and when they are alerted", 404)

    @app.get(
        "/api/v1/jobs/{ref}/recipients",
        summary="Find who is alerted about a job",
        responses=responses,
    )
    @requires(Action.READ)
    async def get_job_recipients(ref: JobRef, request: Request) -> Response:
        found = await jobs(request).get(ref)
        return json_response(_recipients_json(await services.recipients.find(found.job)))

    @app.get(
        "/api/v1/monitors/{ref}/recipients",
        summary="Find who is alerted about a monitor",
        responses=responses,
    )
    @requires(Action.READ)
    async def get_monitor_recipients(ref: MonitorRef, request: Request) -> Response:
        found = await monitors(request).get(ref)
        return json_response(_recipients_json(await services.recipients.find(found.monitor)))


def _recipients_json(recipients: Recipients) -> RecipientsOut:
    alert, rule = recipients.alert, recipients.alert.rule
    delay = rule.escalate_after if recipients.escalate_to else None
    return {
        "channels": list(alert.channels),
        "missing_channels": list(recipients.missing),
        "muted": alert.muted,
        "silenced": alert.silenced,
        "on": list(rule.alert_types),
        "on_labels": [get_alert_words(alert_type).label for alert_type in rule.alert_types],
        "failures": rule.failures,
        "escalate_to": list(recipients.escalate_to),
        "escalate_after": None if delay is None else format_duration(delay),
    }
