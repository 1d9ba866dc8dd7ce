"""The settings of both Slack channel kinds, and their validation."""

import re
from collections.abc import Mapping
from typing import Final

from tocsin.channels.port import ChannelKind
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.channels.slack.text import parse_mention
from tocsin.domain.errors import FieldProblem
from tocsin.domain.jobs.model import Json

TOKEN: Final = Setting(
    name="token",
    description="The Bot User OAuth Token of your Slack app; it starts with xoxb-.",
    required=True,
    secret=True,
    example="xoxb-…",
)
CHANNEL: Final = Setting(
    name="channel",
    description="The name or ID of the Slack channel. An ID stays valid after a rename.",
    required=True,
    example="#ops",
)
MENTION: Final = Setting(
    name="mention",
    description="The default mention in critical alerts: @channel, "
    "@here, or the id of a member or a group.",
    example="@channel",
)
API_URL: Final = Setting(
    name="api_url",
    description="The base URL of Slack's Web API.",
    form=SettingType.URL,
    default="https://slack.com/api",
)
WEBHOOK_URL: Final = Setting(
    name="url",
    description="The Webhook URL, under Incoming Webhooks in your Slack app.",
    form=SettingType.URL,
    required=True,
    secret=True,
    example="https://hooks.slack.com/services/…",
)

_CHANNEL = re.compile(r"#?[^\s#@<>&|/,]{1,80}")


class SlackKind(ChannelKind):
    """The base class of both Slack channel kinds."""

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Validate the settings, including the form of the token, channel name and mention."""
        values = SettingValues(self.settings, settings)
        checks = {TOKEN: _token_error, CHANNEL: _channel_error, MENTION: _mention_error}
        return super().validate(settings) or [
            FieldProblem(field=setting.name, message=message)
            for setting in self.settings
            if setting in checks and (message := checks[setting](values.text(setting.name)))
        ]


def _token_error(token: str) -> str | None:
    if token.startswith("http"):
        return "is a webhook's URL: use it with the kind slack_webhook"
    if token.startswith("xapp-"):
        return "is an app-level token; use the Bot User OAuth Token (xoxb-…)"
    if not token.isascii() or " " in token:
        return "must be the Bot User OAuth Token (xoxb-…)"
    return None


def _channel_error(channel: str) -> str | None:
    if _CHANNEL.fullmatch(channel):
        return None
    return "must be a channel's name such as #ops, or its id such as C0123456789"


def _mention_error(mention: str) -> str | None:
    if not mention or parse_mention(mention):
        return None
    return (
        "must be @channel, @here, or an id such as U0123456789 (a member: Copy member ID in the "
        "profile) or S0123456789 (a group)"
    )
