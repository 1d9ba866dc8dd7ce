"""The Microsoft Teams channel, which posts Adaptive Cards through a workflow.

https://learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors/how-to/add-incoming-webhook
"""

from collections.abc import Mapping
from typing import Final
from urllib.parse import parse_qsl, urlsplit

from tocsin.channels.alert_body import body_text
from tocsin.channels.json_client import JsonClient, encode_json
from tocsin.channels.links import collect_links
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues, daily_summary_setting
from tocsin.channels.style import MessageStyle, choose_style, get_status_emoji
from tocsin.channels.texts import format_footer, format_headline
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.jobs.model import Json

MAX_BYTES: Final = 26_000
"""Maximum message size. Teams allows 28 kB."""

_STYLES: Mapping[MessageStyle, str] = {
    MessageStyle.CRITICAL: "attention",
    MessageStyle.WARNING: "warning",
    MessageStyle.INFO: "accent",
    MessageStyle.RECOVERED: "good",
    MessageStyle.CLOSED: "emphasis",
    MessageStyle.TEST: "emphasis",
}


class TeamsChannel:
    """Posts to one workflow. Cards cannot be edited, so each notification is a new card."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._url = values.text("url")
        advice = "the workflow is disabled or deleted; enable it, or set the URL of another"
        signatures = [sig for name, sig in parse_qsl(urlsplit(self._url).query) if name == "sig"]
        self._client = JsonClient(
            "Teams",
            transport,
            secrets=signatures or values.url_secrets(),  # Beside a signature, ids are no secret.
            advice={
                400: advice,
                401: "let anyone trigger the workflow",
                403: "let anyone trigger the workflow",
                404: advice,
            },
        )

    async def notify(self, notice: Notification) -> None:
        """Post a notification as a card, unless it is a minor update that should alert nobody."""
        if notice.quiet:
            return
        await self._client.send("POST", self._url, _encode_within_limit(notice), now=notice.at)


class Teams(ChannelKind):
    """Posts to a Microsoft Teams chat or channel."""

    name = "teams"
    title = "Microsoft Teams"
    channel_class = TeamsChannel
    settings = (
        Setting(
            name="url",
            description=(
                "The URL of a workflow that begins with When a Teams webhook request is received; "
                "Workflows, in the menu of a channel, has templates."
            ),
            form=SettingType.URL,
            required=True,
            secret=True,
        ),
        daily_summary_setting(name),
    )


def _encode_within_limit(notice: Notification) -> bytes:
    """Encode a Teams card, listing fewer jobs and monitors if needed to fit the size limit."""
    for subjects in (10, 5):
        body = encode_json(_build_card_message(notice, subjects))
        if len(body) <= MAX_BYTES:
            return body
    return encode_json(_build_card_message(notice, 1))


def _build_card_message(notice: Notification, subjects: int) -> Json:
    title = format_headline(notice)
    lines = body_text(notice, limit=subjects).splitlines()
    card: dict[str, Json] = {
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.4",
        "fallbackText": title,
        "msteams": {"width": "Full"},
        "body": [
            {
                "type": "Container",
                "style": _STYLES[choose_style(notice)],
                "bleed": True,
                "items": [
                    _build_text_block(
                        f"{get_status_emoji(notice)} {title}", size="medium", weight="bolder"
                    )
                ],
            },
            *[_build_text_block(line) for line in lines],
            _build_text_block(format_footer(notice), size="small", isSubtle=True),
        ],
        "actions": _build_link_actions(notice),
    }
    return {
        "type": "message",
        "summary": title,
        "attachments": [
            {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
        ],
    }


def _build_text_block(text: str, **style: Json) -> Json:
    """Build a card element for literal text, avoiding ``TextBlock``, which renders Markdown."""
    return {
        "type": "RichTextBlock",
        "spacing": "small",
        "inlines": [{"type": "TextRun", "text": text, **style}],
    }


def _build_link_actions(notice: Notification) -> list[Json]:
    return [
        {"type": "Action.OpenUrl", "title": link.title, "url": link.url}
        for link in collect_links(notice, budget=4_000)
    ]
