"""The channel for Jira Service Management and Opsgenie, which share one alert API.

https://docs.opsgenie.com/docs/alert-api
https://developer.atlassian.com/cloud/jira/service-desk-ops/rest/v2/api-group-integration-events/
"""

import re
from collections.abc import Mapping
from hashlib import blake2b
from typing import Final, override
from urllib.parse import quote

from tocsin.channels import alert_body, texts
from tocsin.channels.json_client import JsonClient, ResponseError
from tocsin.channels.links import format_links
from tocsin.channels.on_call import PagerChannel
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.jobs.model import Json

MAX_MESSAGE: Final = 130
MAX_DESCRIPTION: Final = 15_000
MAX_USER: Final = 100

_MARKUP = re.compile(r"<(?=[A-Za-z/!?])|&(?=[A-Za-z#])")

_PRIORITIES: Mapping[Severity, str] = {
    Severity.INFO: "P5",
    Severity.WARNING: "P3",
    Severity.CRITICAL: "P1",
}


class OpsgenieChannel(PagerChannel):
    """Creates, acknowledges and closes alerts through one Opsgenie API integration."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        key = values.text("api_key")
        self._teams = values.text_list("teams")
        # Aliases are unique per account: with a shared one, a second team would never be paged.
        recipient = "\n".join([key, *self._teams]).encode()
        self.key_suffix = f"-{blake2b(recipient, digest_size=4).hexdigest()}"
        self._alerts = f"{values.text('api_url').rstrip('/')}/v2/alerts"
        self._headers = [("Authorization", f"GenieKey {key}")]
        wrong_key = "set the key of an API integration that is enabled and may create alerts"
        self._client = JsonClient(
            "Opsgenie" if "opsgenie" in self._alerts else "Jira Service Management",
            transport,
            secrets=[key, *values.url_secrets()],
            advice={401: wrong_key, 403: wrong_key, 404: "check api_url", 422: wrong_key},
        )

    @override
    async def trigger(self, key: str, notice: Notification) -> None:
        await self._send(key, notice, None, {"alias": key, **self._build_alert(notice)})

    @override
    async def acknowledge(self, key: str, notice: Notification) -> None:
        user = texts.truncate(texts.one_line(notice.incident.acknowledged_by or ""), MAX_USER)
        fields = {"user": user, "note": _disable_html(alert_body.format_note(notice))}
        await self._send(
            key, notice, "acknowledge", {name: text for name, text in fields.items() if text}
        )

    @override
    async def resolve(self, key: str, notice: Notification) -> None:
        note = (
            "Replaced by a newer alert"
            if notice.incident.open
            else _disable_html(
                "\n".join([texts.format_headline(notice), *alert_body.format_user_action(notice)])
            )
        )
        await self._send(key, notice, "close", {"note": note})

    async def _send(
        self, alias: str, notice: Notification, action: str | None, more: Mapping[str, Json]
    ) -> None:
        url = self._alerts
        if action is not None:
            url += f"/{quote(alias, safe='')}/{action}?identifierType=alias"
        body: dict[str, Json] = {"source": "Tocsin", **more}
        try:
            await self._client.send("POST", url, body, now=notice.at, headers=self._headers)
        except ResponseError as rejected:
            if action is None or rejected.status != 404:
                raise
            # Somebody deleted the alert: nothing is left to be acknowledged or closed.

    def _build_alert(self, notice: Notification) -> Mapping[str, Json]:
        test = notice.notification_type is NotificationType.TEST
        text = "\n".join(
            [
                alert_body.body_text(notice, limit=50, excerpt=2_000),
                "",
                *format_links(notice),
                texts.format_footer(notice),
            ]
        )
        alert: dict[str, Json] = {
            "message": texts.truncate(_disable_html(texts.format_headline(notice)), MAX_MESSAGE),
            "description": texts.truncate(_disable_html(text), MAX_DESCRIPTION),
            "priority": "P5" if test else _PRIORITIES[notice.incident.severity],
            "tags": ["tocsin"],
        }
        if self._teams:
            alert["responders"] = [{"type": "team", "name": team} for team in self._teams]
        return alert


class Opsgenie(ChannelKind):
    """The channel kind for Opsgenie and Jira Service Management, with its settings."""

    name = "opsgenie"
    title = "Jira Service Management / Opsgenie"
    channel_class = OpsgenieChannel
    settings = (
        Setting(
            name="api_key",
            description="The key of an API integration, from the integrations of a team.",
            required=True,
            secret=True,
        ),
        Setting(
            name="api_url",
            description=(
                "For Opsgenie: https://api.opsgenie.com, or https://api.eu.opsgenie.com in the EU"
            ),
            form=SettingType.URL,
            default="https://api.atlassian.com/jsm/ops/integration",
        ),
        Setting(
            name="teams",
            description="Names of the teams to notify, if the integration belongs to none.",
            form=SettingType.TEXTS,
            example='["Operations"]',
        ),
    )


def _disable_html(text: str) -> str:
    """Break up HTML tags and entities with a zero-width space.

    Opsgenie's web UI renders HTML, but its phone notifications would show HTML escapes literally.
    """
    return _MARKUP.sub("\\g<0>\u200b", text)
