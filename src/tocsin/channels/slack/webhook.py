"""The channel for Slack incoming webhooks.

A webhook cannot edit messages, so minor updates are skipped. It cannot read them either, so a retry
after a lost response posts a duplicate.
"""

import re

from tocsin.channels.json_client import encode_json
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.settings import SettingValues, daily_summary_setting
from tocsin.channels.slack.api import BAD_BLOCKS, JSON_CONTENT_TYPE, TIMEOUT
from tocsin.channels.slack.errors import SlackError, transport_error
from tocsin.channels.slack.message import brief_message, follow_up_message, incident_message
from tocsin.channels.slack.settings import MENTION, WEBHOOK_URL, SlackKind
from tocsin.channels.slack.text import Message, parse_mention
from tocsin.channels.style import needs_attention
from tocsin.delivery.http.message import HttpRequest
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.jobs.model import Json


class SlackWebhookChannel:
    """Posts to one incoming webhook."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._transport = transport
        self._url = values.text("url")
        self._mention = parse_mention(values.text("mention"))

    async def notify(self, notice: Notification) -> None:
        """Post a notification, unless it is a minor update that should alert nobody."""
        if notice.quiet:
            return
        is_acknowledgement = notice.notification_type is NotificationType.ACKNOWLEDGED
        if notice.is_recovery or (is_acknowledgement and notice.notified):
            message = brief_message(notice)
        else:
            render = follow_up_message if needs_attention(notice) else incident_message
            message = render(notice, self._mention)
        async with self._transport.throttle(self._url):
            await self._post(message)

    async def _post(self, message: Message) -> None:
        payload: dict[str, Json] = {
            "text": message.text,
            "unfurl_links": False,
            "unfurl_media": False,
        }
        if message.blocks:
            payload["blocks"] = [*message.blocks]
        outcome = await self._transport.call(
            HttpRequest(
                method="POST",
                url=self._url,
                headers=[JSON_CONTENT_TYPE],
                body=encode_json(payload),
                timeout=TIMEOUT,
            )
        )
        if (failure := transport_error(outcome)) is not None:
            raise failure
        status = outcome.status or 0
        if 200 <= status < 300:
            return
        code = outcome.excerpt.strip()
        if code in BAD_BLOCKS and message.blocks:
            await self._post(message.fallback or Message(text=message.text))
        elif re.fullmatch(r"[a-z_]{1,60}", code):
            raise SlackError(code)
        else:
            raise NotificationError(
                f"the response is not from Slack (HTTP {status}): copy the Webhook URL again",
                permanent=status in {401, 403, 404, 410},
            )


class SlackWebhook(SlackKind):
    """Posts to Slack through an incoming webhook."""

    name = "slack_webhook"
    title = "Slack (incoming webhook)"
    channel_class = SlackWebhookChannel
    settings = (WEBHOOK_URL, MENTION, daily_summary_setting(name))
