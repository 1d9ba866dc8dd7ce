"""The urgency of a notification, with the emoji and colour that all channels use for it."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

from tocsin.domain.alerts.incident import Closing
from tocsin.domain.alerts.notification import Notification, NotificationType


class MessageStyle(StrEnum):
    """The visual style of a message, from most to least urgent."""

    CRITICAL = "critical"
    WARNING = "warning"
    INFO = "info"
    RECOVERED = "well"
    CLOSED = "over"
    """Closed without a recovery."""
    TEST = "test"


EMOJI: Final[Mapping[MessageStyle, str]] = {
    MessageStyle.CRITICAL: "🔴",
    MessageStyle.WARNING: "🟠",
    MessageStyle.INFO: "🔵",
    MessageStyle.RECOVERED: "✅",
    MessageStyle.CLOSED: "⚪",
    MessageStyle.TEST: "🔔",
}

COLOURS: Final[Mapping[MessageStyle, int]] = {
    MessageStyle.CRITICAL: 0xC62828,
    MessageStyle.WARNING: 0xB45309,
    MessageStyle.INFO: 0x1D4ED8,
    MessageStyle.RECOVERED: 0x15803D,
    MessageStyle.CLOSED: 0x57606A,
    MessageStyle.TEST: 0x57606A,
}
"""The colour of each style: dark enough for white text, bright enough for a dark background."""


def choose_style(notice: Notification) -> MessageStyle:
    """Choose a notification's visual style from its incident's severity and state."""
    incident = notice.incident
    if notice.summary is not None:
        return MessageStyle(notice.summary.severity)
    if notice.is_test_or_report:
        return MessageStyle.INFO if notice.is_report else MessageStyle.TEST
    if incident.open:
        return MessageStyle.RECOVERED if notice.is_recovery else MessageStyle(incident.severity)
    if notice.replaces_alert:
        return MessageStyle.WARNING
    recovered = incident.closing in {None, Closing.RECOVERED} and not notice.superseded
    return MessageStyle.RECOVERED if recovered else MessageStyle.CLOSED


def get_status_emoji(notice: Notification) -> str:
    """Return the emoji that precedes the headline."""
    return EMOJI[choose_style(notice)]


def needs_attention(notice: Notification) -> bool:
    """Return whether an update should alert people again rather than only edit a message.

    That applies to added failures, reopenings, reminders and escalations of an open incident.
    """
    reasons = {
        NotificationType.GREW,
        NotificationType.REOPENED,
        NotificationType.REMINDER,
        NotificationType.ESCALATED,
    }
    return notice.incident.open and notice.notification_type in reasons
