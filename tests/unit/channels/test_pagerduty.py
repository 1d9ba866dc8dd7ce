"""PagerDuty, against a server that behaves as its Events API v2 is documented."""

from collections.abc import Iterator

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Asked, Service, answering
from tocsin.channels.pagerduty import PagerDuty
from tocsin.channels.port import NotificationError, Transport
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.notification import NotificationType

KEY = "0123456789abcdef0123456789abcdef"


def enqueue(asked: Asked) -> Answer:
    """What the documents demand of an event, and what they say that comes back."""
    event = asked.body
    wrong = []
    if asked.path != "/v2/enqueue":
        return Answer(404)
    if len(asked.raw) > 512_000:
        return Answer(413)
    if event.get("routing_key") != KEY:
        wrong.append("Length of 'routing_key' is incorrect (should be 32 characters)")
    if event.get("event_action") not in {"trigger", "acknowledge", "resolve"}:
        wrong.append("'event_action' is unknown")
    if len(event.get("dedup_key", "")) > 255:
        wrong.append("'dedup_key' is too long")
    if event.get("event_action") == "trigger":
        payload = event["payload"]
        wrong += [f"'{name}' is missing" for name in ("summary", "source") if not payload[name]]
        if len(payload["summary"]) > 1_024:
            wrong.append("'summary' is too long")
        if payload["severity"] not in {"critical", "error", "warning", "info"}:
            wrong.append("'severity' is unknown")
        wrong += ["a link has no href" for link in event["links"] if not link["href"]]
    if wrong:
        body = {"status": "invalid event", "message": "Event object is invalid", "errors": wrong}
        return Answer(400, body)
    body = {"status": "success", "message": "Event processed", "dedup_key": event["dedup_key"]}
    return Answer(202, body)


@pytest.fixture
def service() -> Iterator[Service]:
    with answering(enqueue) as found:
        yield found


def settings(service: Service) -> dict[str, str]:
    return {"routing_key": KEY, "api_url": f"{service.url}/"}


async def test_an_incident_triggers_an_alert_with_what_is_needed_to_act(
    service: Service, transport: Transport
) -> None:
    notified = notice(NotificationType.OPENED, subject(count=2), severity=Severity.WARNING)
    assert PagerDuty().validate(settings(service)) == []
    await PagerDuty().make(settings(service), transport).notify(notified)
    (asked,) = service.asked
    assert asked.body["dedup_key"] == notified.incident.id
    assert asked.body["client_url"] == "https://tocsin.example/incidents/12"
    assert asked.body["links"][1] == {"href": "https://runbooks.example/import", "text": "Runbook"}
    assert asked.body["payload"] == {
        "summary": "Failed: nightly-import, 2 in a row",
        "source": "nightly-import",
        "severity": "warning",
        "timestamp": "2026-12-24T01:30:00Z",
        "group": "default",
        "class": "failed",
        "custom_details": {
            "nightly-import": ("failing since Thu 01:30, 2 in a row. exit status 3: disk full")
        },
    }


ACKNOWLEDGED = {"acknowledged_at": NOW, "acknowledged_by": "ana"}


@pytest.mark.parametrize(
    ("notification_type", "changes", "actions"),
    [
        (NotificationType.OPENED, {}, ["trigger"]),
        (NotificationType.CHANGED, {"notified": True}, []),
        (NotificationType.CHANGED, {"notified": False}, ["trigger"]),
        (NotificationType.GREW, {"notified": True}, ["trigger"]),
        (NotificationType.REOPENED, {"notified": True}, ["trigger"]),
        (NotificationType.ACKNOWLEDGED, {"notified": True, **ACKNOWLEDGED}, ["acknowledge"]),
        (
            NotificationType.ACKNOWLEDGED,
            {"notified": False, **ACKNOWLEDGED},
            ["trigger", "acknowledge"],
        ),
        (NotificationType.REMINDER, {"notified": True, **ACKNOWLEDGED}, ["trigger"]),
        (NotificationType.CLOSED, {"notified": True, "closed_at": NOW}, ["resolve"]),
        # What triggered it may have been sent, and not been noted.
        (NotificationType.OPENED, {"notified": False, "closed_at": NOW}, ["resolve"]),
        (NotificationType.TEST, {"closed_at": NOW}, ["trigger"]),
    ],
)
async def test_the_alert_follows_the_incident(
    service: Service,
    transport: Transport,
    notification_type: NotificationType,
    changes: dict[str, object],
    actions: list[str],
) -> None:
    await (
        PagerDuty().make(settings(service), transport).notify(notice(notification_type, **changes))
    )
    assert [asked.body["event_action"] for asked in service.asked] == actions


async def test_a_test_wakes_nobody_more_than_needed(service: Service, transport: Transport) -> None:
    await PagerDuty().make(settings(service), transport).notify(notice(NotificationType.TEST))
    assert service.asked[0].body["payload"]["severity"] == "info"


@pytest.mark.slow(except_for=["markup"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_whatever_users_typed_is_a_valid_event(
    service: Service, transport: Transport, text: str
) -> None:
    many = [subject(text, title=text, error=text, id=f"job-{number}") for number in range(200)]
    await (
        PagerDuty()
        .make(settings(service), transport)
        .notify(notice(NotificationType.OPENED, *many))
    )
    details = service.asked[0].body["payload"]["custom_details"]
    assert (len(details), details["more"]) == (51, "150 more")


async def test_a_wrong_key_says_what_to_do_and_is_not_tried_again(
    service: Service, transport: Transport
) -> None:
    channel = PagerDuty().make({**settings(service), "routing_key": "another"}, transport)
    with pytest.raises(NotificationError) as refused:
        await channel.notify(notice())
    assert refused.value.permanent
    assert str(refused.value) == (
        "PagerDuty returned 400 Bad Request (Event object is invalid; Length of 'routing_key' is "
        "incorrect (should be 32 characters)): set the integration key of an Events API V2 "
        "integration"
    )


@pytest.mark.parametrize("status", [429, 500, 503])
async def test_what_passes_is_tried_again(
    service: Service, transport: Transport, status: int
) -> None:
    service.first.append(Answer(status, headers={"Retry-After": "60"}))
    with pytest.raises(NotificationError) as refused:
        await PagerDuty().make(settings(service), transport).notify(notice())
    assert (refused.value.permanent, refused.value.retry_after) == (False, 60_000)


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_address_can_be_told(
    service: Service, transport: Transport, notification_type: NotificationType
) -> None:
    await (
        PagerDuty()
        .make(settings(service), transport)
        .notify(notice(notification_type, subjects=(), url=None))
    )
    assert len(service.asked) == 1
