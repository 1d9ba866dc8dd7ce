"""The PagerDuty channel, which uses the Events API v2.

https://developer.pagerduty.com/docs/events-api-v2-overview
"""

from collections.abc import Mapping
from typing import Final, override

from tocsin.channels import alert_body, texts
from tocsin.channels.json_client import JsonClient
from tocsin.channels.links import collect_links
from tocsin.channels.on_call import PagerChannel
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.model import Json

MAX_SUMMARY: Final = 1_024
MAX_ERROR: Final = 500
MAX_OUTPUT: Final = 2_000
MAX_SUBJECTS: Final = 50
"""The maximum number of jobs and monitors listed, which keeps an event below 512 kB."""


class PagerDutyChannel(PagerChannel):
    """Sends events to one PagerDuty service."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._key = values.text("routing_key")
        self._url = f"{values.text('api_url').rstrip('/')}/v2/enqueue"
        self._client = JsonClient(
            "PagerDuty",
            transport,
            secrets=[self._key, *values.url_secrets()],
            advice={
                400: "set the integration key of an Events API V2 integration",
                404: "check api_url",
            },
        )

    @override
    async def trigger(self, key: str, notice: Notification) -> None:
        await self._send(key, notice, "trigger", _build_alert(notice))

    @override
    async def acknowledge(self, key: str, notice: Notification) -> None:
        await self._send(key, notice, "acknowledge")

    @override
    async def resolve(self, key: str, notice: Notification) -> None:
        await self._send(key, notice, "resolve")

    async def _send(
        self, key: str, notice: Notification, action: str, more: Mapping[str, Json] | None = None
    ) -> None:
        event: dict[str, Json] = {
            "routing_key": self._key,
            "event_action": action,
            "dedup_key": key,
            **(more or {}),
        }
        await self._client.send("POST", self._url, event, now=notice.at)


class PagerDuty(ChannelKind):
    """The PagerDuty channel kind, which declares its settings and creates channels."""

    name = "pagerduty"
    title = "PagerDuty"
    channel_class = PagerDutyChannel
    settings = (
        Setting(
            name="routing_key",
            description=(
                "The integration key of a service: add the integration Events API V2 to it, "
                "under Integrations."
            ),
            required=True,
            secret=True,
        ),
        Setting(
            name="api_url",
            description="For accounts in the EU: https://events.eu.pagerduty.com",
            form=SettingType.URL,
            default="https://events.pagerduty.com",
        ),
    )


def _build_alert(notice: Notification) -> Mapping[str, Json]:
    incident = notice.incident
    subjects, omitted = texts.subjects_to_list(notice, MAX_SUBJECTS)
    details: dict[str, Json] = {}
    for subject in subjects:
        name = texts.format_subject_name(subject)
        reason = (
            f". {texts.truncate(texts.one_line(texts.error_text(subject, notice)), MAX_ERROR)}"
            if subject.error
            else ""
        )
        details[subject.id if name in details else name] = (
            texts.describe_subject_status(subject, notice) + reason
        )
    if omitted:
        details["more"] = f"{omitted:,} more"
    if labelled := alert_body.get_output_excerpt(notice, MAX_OUTPUT):
        details[labelled[0]] = labelled[1]
    if lines := [
        *([texts.format_incident_label(notice)] if notice.combined else []),
        *alert_body.format_context(notice),
        *alert_body.format_channel_errors(notice),
    ]:
        details["Context"] = "\n".join(lines)
    test = notice.notification_type is NotificationType.TEST
    first = subjects[0] if subjects else None
    alert: dict[str, Json] = {
        "payload": {
            "summary": texts.truncate(texts.format_headline(notice), MAX_SUMMARY),
            "source": "Tocsin" if test or first is None else texts.format_subject_name(first),
            "severity": "info" if test else incident.severity.value,
            "timestamp": format_instant(notice.at if test else incident.opened_at),
            "group": incident.namespace,
            "class": "test" if test or first is None else str(first.trouble),
            "custom_details": {"test": "Resolve it when you have seen it."} if test else details,
        },
        "links": [{"href": link.url, "text": link.title} for link in collect_links(notice)],
        "client": "Tocsin",
    }
    if notice.url is not None:
        alert["client_url"] = notice.url
    return alert
