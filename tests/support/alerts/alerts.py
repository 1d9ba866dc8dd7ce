"""Incidents and notices to tell, with whatever a test cares about changed."""

from dataclasses import replace
from typing import Any

from tocsin.domain.alerts.incident import AlertType, Incident, Link, Severity, Subject, SubjectKind
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import MINUTE, parse_instant

NOW = parse_instant("2026-12-24T01:40:00Z")
"""A Thursday."""

HOSTILE = {
    "markup": "<b>&amp; *bold* _it_ `code` [a](https://a.example) ~x~ # h\\",
    "mentions": "@everyone @here <@123> <!channel> <at>Ana</at> <users/all>",
    "lines": "one\r\nBcc: all@example.org\r\n\r\ntwo",
    "long": "x" * 10_000,
    "emoji": "👩‍👩‍👧‍👦🏳️‍🌈" * 500,
    "reordered": "\u202egpj.exe\u2066 שלום مرحبا",
    "unseen": "\x00\x07\u200b\ufeff",
    "half": "\ud83d",
    "empty": "",
}
"""Texts that users may type, by what is hard in them."""


def subject(name: str = "nightly-import", **changes: Any) -> Subject:
    made = Subject(
        kind=SubjectKind.MONITOR,
        id=f"id-{name}"[:40],
        name=name,
        trouble=AlertType.FAILED,
        since=NOW - 10 * MINUTE,
        last_at=NOW,
        error="exit status 3: disk full",
        links=(Link(title="Runbook", url="https://runbooks.example/import"),),
    )
    return replace(made, **changes)


def incident(*subjects: Subject, **changes: Any) -> Incident:
    made = Incident(
        id="0199c0de-0000-7000-8000-000000000012",
        namespace="default",
        number=12,
        severity=Severity.CRITICAL,
        cause="nightly-import",
        subjects=subjects or (subject(),),
        opened_at=NOW - 10 * MINUTE,
        updated_at=NOW,
    )
    return replace(made, **changes)


def notice(
    notification_type: NotificationType = NotificationType.OPENED,
    *subjects: Subject,
    **changes: Any,
) -> Notification:
    """A notice; changes that a notice does not have are the incident's."""
    own = {name: changes.pop(name) for name in tuple(changes) if name in Notification.__slots__}
    made = Notification(
        notification_type=notification_type,
        incident=incident(*subjects, **changes),
        key="0199c0de-0000-7000-8000-000000000012.ops.1",
        at=NOW,
        url="https://tocsin.example/incidents/12",
    )
    return replace(made, **own)
