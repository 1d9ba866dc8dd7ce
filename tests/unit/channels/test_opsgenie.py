"""Jira Service Management and Opsgenie, against a server that behaves as documented."""

from collections.abc import Iterator
from http import HTTPStatus

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Asked, Service, answering
from tocsin.channels.opsgenie import Opsgenie
from tocsin.channels.port import NotificationError, Transport
from tocsin.domain.alerts.notification import NotificationType

KEY = "eb243592-faa2-4ba2-a551-1afdf565c889"


def alerts(asked: Asked) -> Answer:
    """What the documents demand of a request, and what they say that comes back."""
    if asked.headers.get("authorization") != f"GenieKey {KEY}":
        return Answer(422, {"message": "Key format is not valid!", "took": 0.001})
    place, _, rest = asked.path.partition("/v2/alerts")
    if place != "/jsm":
        return Answer(404)
    if rest:
        _, _, action = rest.strip("/").partition("/")
        known = action in {"acknowledge", "close"} and asked.query == {"identifierType": "alias"}
    else:
        body = asked.body
        known = (
            0 < len(body["message"]) <= 130
            and len(body["alias"]) <= 512
            and len(body["description"]) <= 15_000
            and body["priority"] in {"P1", "P2", "P3", "P4", "P5"}
        )
    if not known:
        return Answer(422, {"message": "Request body is not processable."})
    return Answer(202, {"result": "Request will be processed", "requestId": "43a29c5c"})


@pytest.fixture
def service() -> Iterator[Service]:
    with answering(alerts) as found:
        yield found


def settings(service: Service) -> dict[str, str]:
    return {"api_key": KEY, "api_url": f"{service.url}/jsm"}


async def test_an_incident_creates_an_alert_for_the_teams(
    service: Service, transport: Transport
) -> None:
    given = {**settings(service), "teams": ["Operations"]}
    assert Opsgenie().validate(given) == []
    notified = notice(NotificationType.OPENED, subject(count=2))
    await Opsgenie().make(given, transport).notify(notified)
    (asked,) = service.asked
    assert asked.body == {
        "source": "Tocsin",
        "message": "Failed: nightly-import, 2 in a row",
        "alias": f"{notified.incident.id}-5cd3358a",
        "description": (
            "Failing since Thu 01:30, 2 in a row. exit status 3: disk full\n\n"
            "Open in Tocsin: https://tocsin.example/incidents/12\n"
            "Runbook: https://runbooks.example/import\n"
            "Incident 12, namespace default, times in UTC"
        ),
        "priority": "P1",
        "tags": ["tocsin"],
        "responders": [{"type": "team", "name": "Operations"}],
    }


ACKNOWLEDGED = {"acknowledged_at": NOW, "acknowledged_by": "ana"}


@pytest.mark.parametrize(
    ("notification_type", "changes", "ends"),
    [
        (NotificationType.OPENED, {}, ["alerts"]),
        (NotificationType.CHANGED, {"notified": True}, []),
        (NotificationType.GREW, {"notified": True}, ["alerts"]),
        (NotificationType.ACKNOWLEDGED, {"notified": True, **ACKNOWLEDGED}, ["acknowledge"]),
        (
            NotificationType.ACKNOWLEDGED,
            {"notified": False, **ACKNOWLEDGED},
            ["alerts", "acknowledge"],
        ),
        (NotificationType.REMINDER, {"notified": True, **ACKNOWLEDGED}, ["alerts"]),
        # Without a reference, the alias may be that of version 0.1 or the current one.
        (NotificationType.CLOSED, {"notified": True, "closed_at": NOW}, ["close", "close"]),
        (NotificationType.TEST, {}, ["alerts"]),
    ],
)
async def test_the_alert_follows_the_incident(
    service: Service,
    transport: Transport,
    notification_type: NotificationType,
    changes: dict[str, object],
    ends: list[str],
) -> None:
    notified = notice(notification_type, **changes)
    await Opsgenie().make(settings(service), transport).notify(notified)
    assert [asked.path.rpartition("/")[2] for asked in service.asked] == ends
    assert all(notified.incident.id in asked.path + str(asked.body) for asked in service.asked)


@pytest.mark.slow(except_for=["markup", "empty"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_whatever_users_typed_is_a_valid_alert_without_markup(
    service: Service, transport: Transport, text: str
) -> None:
    many = [subject(text, title=text, error=text, id=f"job-{number}") for number in range(200)]
    await (
        Opsgenie().make(settings(service), transport).notify(notice(NotificationType.OPENED, *many))
    )
    alert = service.asked[0].body
    assert "<b" not in alert["message"] + alert["description"]
    assert "&amp" not in alert["message"] + alert["description"]


async def test_a_wrong_key_says_what_to_do_and_is_not_tried_again(
    service: Service, transport: Transport
) -> None:
    channel = Opsgenie().make({**settings(service), "api_key": "another"}, transport)
    with pytest.raises(NotificationError) as refused:
        await channel.notify(notice())
    assert refused.value.permanent
    assert str(refused.value) == (
        f"Jira Service Management returned 422 {HTTPStatus(422).phrase} "
        "(Key format is not valid!): "
        "set the key of an API integration that is enabled and may create alerts"
    )


async def test_an_alert_that_somebody_deleted_needs_no_closing(
    service: Service, transport: Transport
) -> None:
    service.first.append(Answer(404, {"message": "Alert does not exist"}))
    await (
        Opsgenie()
        .make(settings(service), transport)
        .notify(notice(NotificationType.CLOSED, closed_at=NOW))
    )
    assert len(service.asked) == 1


async def test_too_many_requests_are_tried_again(service: Service, transport: Transport) -> None:
    service.first.append(Answer(429, {"message": "You are making too many requests!"}))
    with pytest.raises(NotificationError, match="too many requests") as refused:
        await Opsgenie().make(settings(service), transport).notify(notice())
    assert not refused.value.permanent


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_address_can_be_told(
    service: Service, transport: Transport, notification_type: NotificationType
) -> None:
    await (
        Opsgenie()
        .make(settings(service), transport)
        .notify(notice(notification_type, subjects=(), url=None))
    )
    assert len(service.asked) == 1
