"""The Telegram channel: one message per incident, edited in place by a bot.

https://core.telegram.org/bots/api
"""

from collections.abc import Mapping
from html import escape
from typing import Final

from tocsin.channels import alert_body, texts
from tocsin.channels.json_client import JsonClient, ResponseError
from tocsin.channels.links import collect_links
from tocsin.channels.port import ChannelKind, NotificationError, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues, daily_summary_setting
from tocsin.channels.style import get_status_emoji, needs_attention
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.jobs.model import Json

MAX_SUBJECTS: Final = 8
MAX_ERROR: Final = 200
MAX_BODY: Final = 3_150
"""Telegram allows 4,096 characters, including the headline, link titles and footer."""

MAX_LINKS_LENGTH: Final = 2_000

_GONE = ("message to edit not found", "message can't be edited", "message_id_invalid")
_NOT_MODIFIED = "message is not modified"


class TelegramChannel:
    """Posts incident notifications to one Telegram chat.

    ``notify`` returns ``CHAT/ID`` of the incident's first message, so that later calls can edit it.
    """

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        token = values.text("token")
        self._url = f"{values.text('api_url').rstrip('/')}/bot{token}"
        self._chat = values.text("chat")
        self._topic = values.number("topic")
        wrong_token = "set the token that @BotFather gives for the bot"  # noqa: S105  # a sentence
        self._client = JsonClient(
            "Telegram",
            transport,
            secrets=[token, *values.url_secrets()],
            advice={
                400: "check the chat, and that the bot is in it",
                401: wrong_token,
                403: "add the bot to the chat and allow it to post",
                404: wrong_token,
            },
        )

    async def notify(self, notice: Notification) -> str | None:
        """Post or edit an incident's Telegram message, and return it as ``CHAT/ID``.

        Edits alert nobody, so an urgent update is also posted as a reply.
        """
        if notice.ends_combined:
            return notice.reference
        if notice.is_test_or_report:
            await self._post(notice, _render_message(notice))
            return notice.reference
        chat, _, first = (notice.reference or "").rpartition("/")
        # Message ids are only valid within their chat.
        if (
            chat != self._chat
            or not first.isdecimal()
            or not await self._edit_message(notice, int(first))
        ):
            return f"{self._chat}/{await self._post(notice, _render_message(notice))}"
        is_end = notice.is_recovery or not notice.incident.open
        if needs_attention(notice) or (is_end and not notice.quiet):
            reply: Json = {"message_id": int(first), "allow_sending_without_reply": True}
            text = (
                _render_headline(notice)
                if is_end or texts.is_reminder(notice)
                else _render_message(notice)
            )
            # Recoveries are sent silently.
            await self._post(notice, text, reply_parameters=reply, disable_notification=is_end)
        return notice.reference

    async def _post(self, notice: Notification, text: str, **more: Json) -> int:
        if self._topic is not None:
            more["message_thread_id"] = self._topic
        response = await self._call(notice, "sendMessage", text, more)
        result = response.get("result")
        if isinstance(result, dict) and isinstance(number := result.get("message_id"), int):
            return number
        text = "Telegram returned no message id; check api_url"
        raise NotificationError(text, permanent=True)  # A retry could post a duplicate.

    async def _edit_message(self, notice: Notification, message: int) -> bool:
        """Edit a message. Return false if it was deleted or is too old to edit."""
        text = _render_message(notice.as_card(NotificationType.CHANGED))
        try:
            await self._call(notice, "editMessageText", text, {"message_id": message})
        except ResponseError as rejected:
            description = str(rejected.response.get("description", "")).lower()
            if _NOT_MODIFIED in description:
                return True
            if any(gone in description for gone in _GONE):
                return False
            raise
        return True

    async def _call(
        self, notice: Notification, method: str, text: str, more: Mapping[str, Json]
    ) -> Mapping[str, Json]:
        body: dict[str, Json] = {
            "chat_id": self._chat,
            "text": text,
            "parse_mode": "HTML",
            "link_preview_options": {"is_disabled": True},
            **more,
        }
        url = f"{self._url}/{method}"
        try:
            return await self._client.send("POST", url, body, now=notice.at)
        except ResponseError as rejected:
            parameters = rejected.response.get("parameters")
            moved = parameters.get("migrate_to_chat_id") if isinstance(parameters, dict) else None
            if moved is None:
                raise
        # The group was upgraded to a supergroup, which has a new id.
        return await self._client.send("POST", url, {**body, "chat_id": moved}, now=notice.at)


class Telegram(ChannelKind):
    """Posts to a Telegram chat, group or channel."""

    name = "telegram"
    title = "Telegram"
    channel_class = TelegramChannel
    settings = (
        Setting(
            name="token",
            description="The token of your bot; @BotFather creates bots.",
            required=True,
            secret=True,
            example="123456:ABC-DEF…",
        ),
        Setting(
            name="chat",
            description=(
                "The id of a chat that the bot is in, or the @name of a public channel. "
                "Ids of groups are negative."
            ),
            form=SettingType.ID,
            required=True,
            example="-1001234567890",
        ),
        Setting(
            name="topic",
            description="The id of a topic, in a group that has topics.",
            form=SettingType.NUMBER,
            lowest=1,
        ),
        Setting(
            name="api_url",
            description="For a self-hosted Bot API server.",
            form=SettingType.URL,
            default="https://api.telegram.org",
        ),
        daily_summary_setting(name),
    )


def _render_headline(notice: Notification) -> str:
    return f"{get_status_emoji(notice)} <b>{escape_text(texts.format_headline(notice))}</b>"


def _render_message(notice: Notification) -> str:
    text = texts.truncate(
        alert_body.body_text(notice, limit=MAX_SUBJECTS, error=MAX_ERROR), MAX_BODY
    )
    parts = [_render_headline(notice), escape_text(text)]
    link_texts = [
        f'<a href="{escape(link.url)}">{escape_text(link.title)}</a>'
        for link in collect_links(notice, budget=MAX_LINKS_LENGTH)
    ]
    if link_texts:
        parts.append(" · ".join(link_texts))
    parts.append(f"<i>{escape_text(texts.format_footer(notice))}</i>")
    return "\n".join(parts)


def escape_text(text: str) -> str:
    """Escape HTML, and break up ``@name`` so that it mentions nobody."""
    return escape(texts.disable_mentions(text), quote=False)
