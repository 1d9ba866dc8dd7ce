"""Short builders of incidents, signals and outbox entries, for tables. Enums are given by value."""

from typing import Any

from tests.support.build import NOW
from tests.support.monitors.states import minute
from tocsin.domain.alerts.announcements.decision import IncidentFacts
from tocsin.domain.alerts.incident import AlertType, Closing, Severity, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.outbox.entry import NotifiedState, OutboxEntry
from tocsin.domain.alerts.policy.routing import Alert, AlertPolicy, RoutableChannel
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.instant import Millis

POLICY = AlertPolicy(
    channels=(
        RoutableChannel(name="email", default=True),
        RoutableChannel(name="chat"),
        RoutableChannel(name="pager", is_pager=True),
        RoutableChannel(name="webhook", is_program=True),
    )
)


def incident_state(severity: str = "critical", **fields: Any) -> IncidentState:
    """An incident that one subject has opened an hour ago, and that goes to ``email``."""
    usual = {
        "id": "1",
        "namespace": "default",
        "number": 1,
        "cause": None,
        "opened_at": minute(-60),
        "updated_at": minute(-60),
        "joined_at": minute(-60),
        "subjects": 1,
        "down": 1,
        "route": ("email",),
        "channels": ("email",),
    }
    return IncidentState(severity=Severity(severity), **usual | fields)


def closed_as(closing: str, at: Millis = NOW, **fields: Any) -> dict[str, Any]:
    """The fields of an incident that has closed."""
    return {"closing": Closing(closing), "closed_at": at} | fields


def failing(
    trouble: str = "failed", kind: str = "job", name: str = "sync", **fields: Any
) -> Subject:
    """A subject that has just gone down. Its name is also its id."""
    return Subject(
        kind=SubjectKind(kind),
        trouble=AlertType(trouble),
        name=name,
        **{"id": name, "since": NOW, "last_at": NOW} | fields,
    )


def signal_of(
    trouble: str | None = "failed", kind: str = "job", sign: str = "down", **fields: Any
) -> Signal:
    """A signal about ``sync``."""
    return Signal(
        kind=SubjectKind(kind),
        sign=SignalKind(sign),
        trouble=AlertType(trouble) if trouble else None,
        **{"id": "sync", "at": NOW} | fields,
    )


def subject_info(kind: str = "job", **fields: Any) -> SubjectInfo:
    """The definition of ``sync``."""
    return SubjectInfo(
        kind=SubjectKind(kind), **{"id": "sync", "namespace": "default", "name": "sync"} | fields
    )


def alert_about(subject: Subject | None = None, severity: str = "critical", **fields: Any) -> Alert:
    """An alert by the default rule that goes to ``email``."""
    return Alert(
        subject=subject or failing(),
        severity=Severity(severity),
        **{"rule": Rule(), "channels": ("email",), "muted": False, "silenced_until": None} | fields,
    )


def notified(message: str = "opened", severity: str = "critical", **fields: Any) -> NotifiedState:
    """What a message about an unchanged ``incident_state`` has reported."""
    return NotifiedState(
        notification_type=NotificationType(message),
        severity=Severity(severity),
        **{"sequence": 1, "open": True, "revision": 0, "joined": (minute(-60), 1)} | fields,
    )


def outbox_entry(channel: str = "email", pending: str | None = None, **fields: Any) -> OutboxEntry:
    """The entry of a channel that has received nothing, unless ``received`` says otherwise."""
    return OutboxEntry(
        incident_id="1",
        channel=channel,
        pending=NotificationType(pending) if pending else None,
        **fields,
    )


def incident_facts(
    state: IncidentState,
    *subjects: Subject,
    policy: AlertPolicy = POLICY,
    block_end: Millis | None = None,
) -> IncidentFacts:
    """An incident with its subjects, at ``NOW``."""
    return IncidentFacts(
        state=state,
        subjects={subject.id: subject for subject in subjects},
        find_block_end=lambda _: block_end,
        policy=policy,
        now=NOW,
    )
