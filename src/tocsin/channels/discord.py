"""The Discord channel: one message per incident, edited in place through a webhook.

https://docs.discord.com/developers/resources/webhook
"""

import re
from typing import Final
from urllib.parse import quote, urlsplit, urlunsplit

from tocsin.channels import alert_body, texts
from tocsin.channels.json_client import JsonClient, ResponseError
from tocsin.channels.links import collect_links
from tocsin.channels.port import ChannelKind, NotificationError, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues, daily_summary_setting
from tocsin.channels.style import COLOURS, choose_style, get_status_emoji, needs_attention
from tocsin.domain.alerts.incident import Link
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.jobs.model import Json

MAX_SUBJECTS: Final = 6
MAX_ERROR: Final = 150
MAX_DESCRIPTION: Final = 2_040
"""Discord allows 4,096 characters, and escaping can double the length."""
MAX_LINKS_LENGTH: Final = 1_024
"""Maximum length of the embed field that holds the links."""

_NO_MENTIONS: Json = {"parse": []}
"""The ``allowed_mentions`` value that disables all mentions."""

SILENT: Final = 1 << 12
"""The message flag that suppresses push notifications."""

_UNKNOWN_MESSAGE: Final = 10_008
_MARKUP = re.compile(
    r"[\\*~`|<\[\]]"
    r"|(?<![^\W_])_|_(?![^\W_])"  # but not within a word, where push texts show the escape
    r"|@(?=\S)|:(?=//|[a-z_+-][\w+-]*:)|(?<!\d):(?=\d[\w+-]*:)"  # an emoji, but not a time
    r"|^[^\S\n]*(?:[#>+-]|\d+(?=\.))",  # headings, quotes and lists
    re.MULTILINE | re.IGNORECASE,
)
_URL_DELIMITERS = re.compile(r"[()<>\\'\"]")
_API_VERSION = re.compile(r"^/api(?:/v\d+)?(?=/webhooks/)")


class DiscordChannel:
    """Posts incident notifications to one Discord webhook.

    ``notify`` returns the id of the incident's first message, so that later calls can edit it.
    """

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        url = urlsplit(values.text("url"))
        # A copied URL has no version, and old versions give retry_after in milliseconds.
        self._url = url._replace(path=_API_VERSION.sub("/api/v10", url.path))
        advice = "the webhook was deleted; create a new one and set its URL"
        self._client = JsonClient(
            "Discord",
            transport,
            secrets=[self._url.path.rpartition("/")[2], *values.url_secrets()],
            advice={401: advice, 404: advice},
        )

    async def notify(self, notice: Notification) -> str | None:
        """Post or edit an incident's Discord message, and return the message's id.

        Edits alert nobody, so an urgent update is also posted as a new message.
        """
        first = notice.reference
        if notice.ends_combined:
            return first
        if notice.is_test_or_report:
            await self._post(notice, _render_message(notice))
            return first
        if first is None or not await self._edit_message(notice, first):
            return await self._post(notice, _render_message(notice))
        brief: dict[str, Json] = {
            "content": _render_headline(notice),
            "allowed_mentions": _NO_MENTIONS,
        }
        if needs_attention(notice):
            await self._post(
                notice, brief if texts.is_reminder(notice) else _render_message(notice)
            )
        elif notice.is_recovery or not (notice.incident.open or notice.quiet):
            await self._post(notice, {**brief, "flags": SILENT})  # Recoveries are sent silently.
        return first

    async def _post(self, notice: Notification, message: Json) -> str:
        url = self._build_url("", "wait=true")
        response = await self._client.send("POST", url, message, now=notice.at)
        if isinstance(posted := response.get("id"), str):
            return posted
        text = "Discord returned no message id; set the URL of a webhook"
        raise NotificationError(text, permanent=True)  # A retry could post a duplicate.

    async def _edit_message(self, notice: Notification, message: str) -> bool:
        """Edit a message. Return false if it was deleted or belongs to another webhook."""
        card = _render_message(notice.as_card(NotificationType.CHANGED))
        url = self._build_url(f"/messages/{quote(message, safe='')}", "")
        try:
            await self._client.send("PATCH", url, card, now=notice.at)
        except ResponseError as rejected:
            if rejected.response.get("code") == _UNKNOWN_MESSAGE:
                return False
            raise
        return True

    def _build_url(self, path: str, query: str) -> str:
        """Build a URL below the webhook, keeping its query parameters such as ``thread_id``."""
        parameters = "&".join(part for part in (self._url.query, query) if part)
        return urlunsplit(
            self._url._replace(
                path=self._url.path.rstrip("/") + path, query=parameters, fragment=""
            )
        )


class Discord(ChannelKind):
    """The Discord channel kind, which declares its settings and creates channels."""

    name = "discord"
    title = "Discord"
    channel_class = DiscordChannel
    settings = (
        Setting(
            name="url",
            description=(
                "The webhook of a channel: Edit Channel, Integrations, Webhooks, Copy Webhook URL."
            ),
            form=SettingType.URL,
            required=True,
            secret=True,
            example="https://discord.com/api/webhooks/…",
        ),
        daily_summary_setting(name),
    )


def _render_headline(notice: Notification) -> str:
    return f"{get_status_emoji(notice)} **{escape_markdown(texts.format_headline(notice))}**"


def _render_message(notice: Notification) -> dict[str, Json]:
    text = alert_body.body_text(notice, limit=MAX_SUBJECTS, error=MAX_ERROR)
    embed: dict[str, Json] = {
        "description": escape_markdown(texts.truncate(text, MAX_DESCRIPTION)) or "\u200b",
        "color": COLOURS[choose_style(notice)],
        "footer": {"text": texts.format_footer(notice)},
    }
    link_texts = ""
    for link in collect_links(notice):
        more = f"{link_texts} · {_render_link(link)}" if link_texts else _render_link(link)
        link_texts = more if len(more) <= MAX_LINKS_LENGTH else link_texts
    if link_texts:
        embed["fields"] = [{"name": "\u200b", "value": link_texts}]
    return {
        "content": _render_headline(notice),
        "embeds": [embed],
        "allowed_mentions": _NO_MENTIONS,
    }


def _render_link(link: Link) -> str:
    address = _URL_DELIMITERS.sub(lambda found: f"%{ord(found[0]):02X}", link.url)
    # A title that looks like an address itself would not be a link.
    return (
        f"<{address}>" if "://" in link.title else f"[{escape_markdown(link.title)}](<{address}>)"
    )


def escape_markdown(text: str) -> str:
    """Escape Markdown, mentions and URLs."""
    return _MARKUP.sub(_escape_match, text)


def _escape_match(found: re.Match[str]) -> str:
    mark = found[0].lstrip()
    # In a numbered list, escape the dot rather than the number.
    return f"{mark}\\" if mark.isdigit() else f"\\{mark}"
