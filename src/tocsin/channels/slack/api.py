"""A minimal client for Slack's Web API: post, edit and find messages."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from hashlib import blake2b
from typing import Any, Final
from urllib.parse import urlencode

from tocsin.channels.json_client import encode_json
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.settings import SettingValues
from tocsin.channels.slack.errors import SlackError, transport_error
from tocsin.channels.slack.text import Message
from tocsin.delivery.http.message import HttpRequest
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.secrets.value_masking import Mask

TIMEOUT: Final = 15.0
"""Timeout for one request, in seconds."""
_MAX_RESPONSE_BYTES: Final = 8_000_000
"""Maximum response size. A page of a busy channel's history can exceed a megabyte."""
JSON_CONTENT_TYPE: Final = ("Content-Type", "application/json; charset=utf-8")

BAD_BLOCKS: Final = frozenset(
    {"invalid_blocks", "invalid_blocks_format", "invalid_attachments", "msg_blocks_too_long"}
)
"""Error codes after which the message may be accepted without its blocks."""
MESSAGE_GONE: Final = frozenset(
    {
        "message_not_found",
        "thread_not_found",
        "channel_not_found",
        "is_archived",
        "not_in_channel",
    }
)
"""Error codes for a message that was deleted or is in an inaccessible channel."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MessageRef:
    """The location of a posted message. ``ts`` is its id within the channel."""

    channel: str
    ts: str
    block_id: str = ""

    def is_for_notification(self, notice: str) -> bool:
        """Return whether this message was posted for the notification with the given key."""
        return self.block_id.endswith(_hash_text(notice))


class SlackApi:
    """A client for Slack's Web API that uses one bot token.

    Methods raise ``SlackError`` if Slack rejects a call, and ``NotificationError`` for network
    failures and invalid responses.
    """

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        token, channel = values.text("token"), values.text("channel")
        self._call = transport.call
        self._throttle = partial(transport.throttle, f"{_hash_text(token)}/{channel}")
        self._url = values.text("api_url").rstrip("/")
        self._mask = Mask([token, *values.url_secrets()])
        self._headers = (("Authorization", f"Bearer {token}"),)

    async def post(
        self,
        channel: str,
        message: Message,
        *,
        key: str,
        notice: str = "",
        thread: str = "",
        broadcast: bool = False,
    ) -> MessageRef:
        """Post a message or thread reply; ``broadcast`` shows a reply in the channel too.

        ``key`` and the notification's key ``notice`` are embedded in the message, so that a retry
        can find it.
        """
        arguments: dict[str, Json] = {
            "channel": channel,
            "unfurl_links": False,
            "unfurl_media": False,
        }
        if thread:
            arguments |= {"thread_ts": thread, "reply_broadcast": broadcast}
        async with self._throttle():
            return await self._send_message(
                "chat.postMessage", arguments, message, _block_id(key, notice)
            )

    async def edit(self, posted: MessageRef, message: Message) -> None:
        """Edit a message. This notifies nobody."""
        arguments: dict[str, Json] = {"channel": posted.channel, "ts": posted.ts, "parse": "none"}
        await self._send_message("chat.update", arguments, message, None)

    async def find(
        self, channel: str, *, key: str, after: str, thread: str = ""
    ) -> MessageRef | None:
        """Search the first 200 messages after a timestamp for the one posted with ``key``.

        Returns ``None`` if it is absent or the channel is unreadable. The caller then posts again,
        risking a duplicate rather than losing the message.
        """
        try:
            channel = await self._resolve_channel_id(channel)
            query = {"channel": channel, "oldest": after, "limit": "200"}
            if thread:
                response = await self._get_json("conversations.replies", {**query, "ts": thread})
            else:
                response = await self._get_json("conversations.history", query)
        except NotificationError:
            return None
        start = _block_id(key, "")[: -len(_hash_text(""))]
        for message in _filter_json_objects(response.get("messages")):
            for block in _filter_json_objects(message.get("blocks")):
                if (block_id := str(block.get("block_id"))).startswith(start):
                    return MessageRef(channel=channel, ts=str(message.get("ts")), block_id=block_id)
        return None

    async def _resolve_channel_id(self, channel: str) -> str:
        """Resolve a channel name to its id. Only ``chat.postMessage`` accepts names."""
        name = channel.removeprefix("#")
        if name == channel and channel[:1] in "CGD" and channel.isupper():
            return channel
        response = await self._get_json(
            "users.conversations",
            {"types": "public_channel,private_channel", "exclude_archived": "true", "limit": "999"},
        )
        for listed in _filter_json_objects(response.get("channels")):
            if listed.get("name") == name:
                return str(listed.get("id"))
        raise SlackError("channel_not_found", channel)

    async def _send_message(
        self, method: str, arguments: Mapping[str, Json], message: Message, block_id: str | None
    ) -> MessageRef:
        """Send a message; if Slack rejects its layout, retry with a simpler one, then as text."""
        blocks = [*message.blocks]
        if block_id is not None and blocks and isinstance(blocks[0], dict):
            blocks[0] = {**blocks[0], "block_id": block_id}
        sent: dict[str, Json] = {**arguments, "text": message.text}
        if blocks or method == "chat.update":  # an edit keeps the blocks that it does not replace
            sent["blocks"] = blocks
        try:
            response = await self._request(method, str(sent.get("channel")), encode_json(sent))
        except SlackError as rejected:
            if rejected.code not in BAD_BLOCKS or not blocks:
                raise
            fallback = message.fallback or Message(text=message.text)
            return await self._send_message(method, arguments, fallback, block_id)
        channel, ts = response.get("channel"), response.get("ts")
        if not isinstance(channel, str) or not isinstance(ts, str):
            raise NotificationError("the response is not from Slack's Web API: check api_url")
        return MessageRef(channel=channel, ts=ts)

    async def _get_json(self, method: str, arguments: Mapping[str, str]) -> dict[str, Any]:
        channel = arguments.get("channel", "the channel")
        return await self._request(f"{method}?{urlencode(arguments)}", channel)

    async def _request(self, path: str, channel: str, body: bytes = b"") -> dict[str, Any]:
        """POST a JSON body, or GET if there is none. ``channel`` is named in errors."""
        request = HttpRequest(
            method="POST" if body else "GET",
            url=f"{self._url}/{path}",
            headers=(*self._headers, JSON_CONTENT_TYPE) if body else self._headers,
            body=body,
            timeout=TIMEOUT,
            max_body=_MAX_RESPONSE_BYTES,
            excerpt=_MAX_RESPONSE_BYTES,
        )
        outcome = await self._call(request)
        if (failure := transport_error(outcome)) is not None:
            raise failure
        try:
            response = json.loads(outcome.excerpt)
        except ValueError:
            response = None
        if not isinstance(response, dict) or not isinstance(response.get("ok"), bool):
            raise NotificationError(
                f"the response is not from Slack's Web API (HTTP {outcome.status}): check api_url"
            )
        if not response["ok"]:
            raise SlackError(self._mask(str(response.get("error")))[:100], channel)
        return response


def slack_timestamp(instant: Millis) -> str:
    """Format an instant as a Slack message timestamp."""
    return f"{instant / 1_000:.6f}"


def _block_id(key: str, notice: str) -> str:
    """Build the Slack block id that tags a message, so that a retry can find the message."""
    return f"tocsin-{_hash_text(key)}-{_hash_text(notice)}"


def _hash_text(text: str) -> str:
    return blake2b(text.encode("utf-8", "replace"), digest_size=12).hexdigest()


def _filter_json_objects(value: object) -> list[dict[str, Any]]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []
