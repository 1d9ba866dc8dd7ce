"""The registry of channel kinds."""

from collections.abc import Iterable, Mapping

from tocsin.channels.apprise import Apprise
from tocsin.channels.discord import Discord
from tocsin.channels.email import Email
from tocsin.channels.opsgenie import Opsgenie
from tocsin.channels.pagerduty import PagerDuty
from tocsin.channels.port import ChannelKind
from tocsin.channels.settings import Setting, SettingType
from tocsin.channels.slack.channel import Slack
from tocsin.channels.slack.webhook import SlackWebhook
from tocsin.channels.teams import Teams
from tocsin.channels.telegram import Telegram
from tocsin.channels.webhook import Webhook
from tocsin.domain.jobs.model import Json


def all_kinds(*, apprise: bool) -> Mapping[str, ChannelKind]:
    """Return all channel kinds by name; the Apprise kind is usable only if ``apprise`` is true."""
    kinds: tuple[ChannelKind, ...] = (
        Slack(),
        SlackWebhook(),
        Email(),
        Webhook(),
        PagerDuty(),
        Opsgenie(),
        Teams(),
        Discord(),
        Telegram(),
        Apprise(enabled=apprise),
    )
    return {kind.name: kind for kind in kinds}


def describe_kinds(kinds: Iterable[ChannelKind]) -> list[Json]:
    """Return JSON descriptions of channel kinds and their settings, for the web UI's forms."""
    return [
        {
            "kind": kind.name,
            "title": kind.title,
            "unavailable": kind.unavailable_reason,
            "settings": [_describe_setting(setting) for setting in kind.settings],
        }
        for kind in kinds
    ]


def _describe_setting(setting: Setting) -> Json:
    found: dict[str, Json] = {
        "name": setting.name,
        "about": setting.description,
        "form": setting.form,
        "required": setting.required,
        "secret": setting.secret,
        "default": setting.default,
        "example": setting.example or None,
    }
    if setting.section:
        found["section"] = setting.section
    if setting.form is SettingType.CHOICE:
        found["choices"] = list(setting.choices)
    if setting.form is SettingType.NUMBER:
        found |= {"lowest": setting.lowest, "highest": setting.highest}
    return found
