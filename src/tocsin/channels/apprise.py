"""The Apprise channel, an optional extra that an administrator must enable.

Apprise opens its own connections, so egress rules and the proxy do not apply.

https://appriseit.com
"""

import asyncio
import re
from collections.abc import Mapping
from typing import Final

from tocsin.channels import alert_body, texts
from tocsin.channels.links import format_links
from tocsin.channels.port import ChannelKind, NotificationError, Transport
from tocsin.channels.settings import Setting, SettingValues, daily_summary_setting
from tocsin.channels.style import MessageStyle, choose_style
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.alerts.summaries.daily_summary import SETTING
from tocsin.domain.errors import FieldProblem
from tocsin.domain.extras import describe_missing, is_installed
from tocsin.domain.jobs.model import Json
from tocsin.domain.secrets.value_masking import Mask

TIMEOUT: Final = 30
"""Timeout for one notification, in seconds."""

_URL = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://\S+")
_SECRETS = re.compile(r"[^/:@?&=,\s]{6,}")
"""Possible credentials in an Apprise URL; their position differs between services."""

_ON_CALL = re.compile(r"(?i)\s*(jira|opsgenie|pagerduty|pagertree|signl4|spike|splunk|victorops):")
"""The on-call services among the schemes. Others can page too, so the summary is off by default."""

_KINDS: Mapping[MessageStyle, str] = {
    MessageStyle.CRITICAL: "failure",
    MessageStyle.WARNING: "warning",
    MessageStyle.INFO: "info",
    MessageStyle.RECOVERED: "success",
    MessageStyle.CLOSED: "info",
    MessageStyle.TEST: "info",
}


class Apprise(ChannelKind):
    """Notifies any service that Apprise supports."""

    name = "apprise"
    title = "Apprise"
    settings = (
        Setting(
            name="url",
            description="The URL of a service, as listed at https://appriseit.com.",
            required=True,
            secret=True,
            example="ntfys://ntfy.example.com/alerts",
        ),
        daily_summary_setting(name),
    )

    def __init__(self, *, enabled: bool) -> None:
        """``enabled`` means that an administrator allows Apprise to bypass the egress rules."""
        self._enabled = enabled

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Validate the settings and check that Apprise is available.

        Apprise itself parses the URL only on first use, because loading it takes a second.
        """
        if self.unavailable_reason is not None:
            return [FieldProblem(field="", message=self.unavailable_reason, code="unavailable")]
        found = super().validate(settings)
        if not found and not _URL.fullmatch(str(settings.get("url")).strip()):
            message = "must be an Apprise URL, such as ntfys://ntfy.example.com/alerts"
            found.append(FieldProblem(field="url", message=message))
        if not found and settings.get(SETTING) and _ON_CALL.match(str(settings["url"])):
            message = "must be off for an on-call service, which would page somebody each morning"
            found.append(FieldProblem(field=SETTING, message=message))
        return found

    def make(self, settings: Mapping[str, Json], transport: Transport) -> AppriseChannel:  # noqa: ARG002
        """Create the channel. ``transport`` is unused, as Apprise opens its own connections."""
        return AppriseChannel(
            SettingValues(self.settings, settings).text("url"), self.unavailable_reason
        )

    @property
    def unavailable_reason(self) -> str | None:
        """A message saying that Apprise is disabled or not installed; ``None`` if it is usable."""
        if not self._enabled:
            return "Apprise is disabled: set TOCSIN_APPRISE=true on the server"
        if not is_installed("apprise"):
            return describe_missing("apprise", "apprise")
        return None


class AppriseChannel:
    """Sends notifications to one Apprise URL. Messages cannot be edited."""

    def __init__(self, url: str, unavailable: str | None) -> None:
        self._url = url
        self._unavailable = unavailable

    async def notify(self, notice: Notification) -> None:
        """Send a notification from a worker thread; skip updates that should alert nobody."""
        if self._unavailable is not None:
            raise NotificationError(self._unavailable, permanent=True)
        if notice.quiet:
            return
        body = "\n".join(
            [
                texts.disable_mentions(alert_body.body_text(notice, error=200)),
                *format_links(notice),
                texts.format_footer(notice),
            ]
        )
        title, kind = (
            texts.disable_mentions(texts.format_headline(notice)),
            _KINDS[choose_style(notice)],
        )
        await asyncio.to_thread(_send_notification, self._url, title, body, kind)


def _send_notification(url: str, title: str, body: str, kind: str) -> None:
    """Send a notification through Apprise, blocking; raise ``NotificationError`` on failure."""
    # Imported lazily, because it loads about a hundred modules.
    import apprise

    asset = apprise.AppriseAsset(app_id="Tocsin", app_desc="Tocsin", async_mode=False)
    service = apprise.Apprise(asset=asset)
    if not service.add(url):
        raise NotificationError(
            "Apprise does not support this URL: see https://appriseit.com for the format",
            permanent=True,
        )
    result = service.notify(
        body=body, title=title, notify_type=kind, body_format="text", timeout=TIMEOUT
    )
    if not result:
        logged = Mask(_SECRETS.findall(url))("; ".join(entry.message for entry in result.logs()))
        reason = texts.truncate(texts.one_line(logged), 300) or "no reason given"
        raise NotificationError(f"Apprise could not notify: {reason}")
