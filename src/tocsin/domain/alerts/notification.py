"""Notifications sent to channels."""

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any

from tocsin.domain.alerts.incident import Incident, Severity, Subject
from tocsin.domain.instant import Millis
from tocsin.domain.value import Value


class NotificationType(StrEnum):
    """The reason for a notification."""

    OPENED = "opened"
    CHANGED = "changed"
    """Jobs or monitors joined, recovered or failed again. Only an existing message is edited."""
    GREW = "grew"
    """More jobs or monitors failed, or a channel did. Sent anew where editing is impossible."""
    REOPENED = "reopened"
    REMINDER = "reminder"
    ESCALATED = "escalated"
    ACKNOWLEDGED = "acknowledged"
    CLOSED = "closed"
    TEST = "test"
    BOARD = "board"
    """A history entry of a channel: status board updates failed, or work again."""
    DIGEST = "digest"
    """A reliability report or a daily summary, which belongs to no incident."""
    OUTPUT = "output"
    """The output of a run, which belongs to no incident."""


class ReportSummary(Value, frozen=True, kw_only=True):
    """The content of a reliability report or a daily summary that is sent to a channel."""

    title: str
    lines: tuple[str, ...]
    path: str
    """The URL path of the full report."""
    data: dict[str, Any]
    """The content as JSON, for webhooks."""
    event: str = "reliability.digest"
    """The ``type`` of the webhook's event."""
    severity: Severity = Severity.INFO
    timezone: str = "UTC"
    """The time zone of the times in ``lines``."""


class RunOutput(Value, frozen=True, kw_only=True):
    """The content of a message that a job's ``notify_output`` asks for."""

    job_id: str
    job_name: str
    execution_id: str
    fire_time: Millis
    state: str
    host: str | None = None
    cause: str | None = None
    text: str
    """The run's output as plain text, with credentials masked."""
    dropped: int = 0
    """How many earlier messages this one has replaced, because too many were waiting."""
    reference: str | None = None
    """The channel's record of a failed attempt, such as the recipients that it did reach."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Notification:
    """A message that reports an incident's current state to one channel."""

    notification_type: NotificationType
    incident: Incident
    key: str
    """The idempotency key, which retries reuse."""
    at: Millis
    url: str | None = None
    """The incident's page; ``None`` if no public URL is configured."""
    public_url: str = ""
    """The address of the web UI, for links to other pages."""
    timezone: str = "UTC"
    """The time zone of the message's times, unless its subjects have their own."""
    notified: bool = False
    """Whether the channel was already notified of this incident."""
    reference: str | None = None
    """The channel's reference to its last message, such as a message id."""
    repeated: bool = False
    """Whether an earlier attempt may have delivered this notification."""
    worsened: bool = False
    """Whether this reminder is sent because the severity rose, or a warning became a failure."""
    has_grown: bool = False
    """Whether a subject has joined or failed again since the channel's last alert."""
    only_lists: bool = False
    """Whether it adds only the consequences of an announced cause, and so pages nobody."""
    recovered: tuple[Subject, ...] | None = None
    """If the news of an open incident is only about subjects that have recovered, the listed ones.

    In an update, these were announced before. In an alert, they failed and healed during a gap.
    """
    replaces_alert: bool = False
    """Whether the incident has recovered before its alert could be sent to the channel."""
    combined: tuple[Incident, ...] = ()
    """The incidents that this message summarizes; ``incident`` is then their merged summary."""
    ends_combined: bool = False
    """Whether this only closes the alert of a combined message, which paging services need."""
    summary: ReportSummary | None = None
    """The content, if this message is a reliability report or a daily summary."""
    output: RunOutput | None = None
    """The content, if this message is the output of a run."""

    @property
    def is_report(self) -> bool:
        """Whether this is a report, a summary or the output of a run, which pages nobody."""
        return self.summary is not None or self.output is not None

    @property
    def is_test_or_report(self) -> bool:
        """Whether this is a test message or a report, and so has no real incident."""
        return self.notification_type is NotificationType.TEST or self.is_report

    @property
    def superseded(self) -> bool:
        """Whether every job and monitor of this closed incident is down again in a newer one."""
        return not (self.incident.open or self.incident.subject_count or self.ends_combined)

    @property
    def is_recovery(self) -> bool:
        """Whether this announces recoveries, while other subjects stay down."""
        return self.recovered is not None and self.notification_type is NotificationType.CHANGED

    @property
    def quiet(self) -> bool:
        """Whether the channel should only edit its existing message, without notifying anyone."""
        dismissed = self.incident.closing is not None and not self.incident.announces_closing
        is_update = self.notified and self.notification_type is NotificationType.CHANGED
        return dismissed or self.superseded or (is_update and not self.is_recovery)

    def as_card(self, notification_type: NotificationType) -> Notification:
        """Return the notification for the incident's first message, which shows all of it."""
        return replace(self, notification_type=notification_type, recovered=None)


def make_test_notification(namespace: str, at: Millis, key: str, *, timezone: str) -> Notification:
    """Build a notification for testing a channel."""
    incident = Incident(
        id=key,
        namespace=namespace,
        number=0,
        severity=Severity.INFO,
        cause="",
        subjects=(),
        opened_at=at,
        updated_at=at,
    )
    return Notification(
        notification_type=NotificationType.TEST,
        incident=incident,
        key=key,
        at=at,
        timezone=timezone,
    )
