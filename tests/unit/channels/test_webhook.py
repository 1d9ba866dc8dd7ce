"""Notices to a URL of one's own."""

import time
from collections.abc import Iterator

import pytest
from standardwebhooks import Webhook as Verifier

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import SIGNING_KEY, Answer, Service, answering
from tocsin.channels.json_client import ResponseError
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.webhook import Webhook
from tocsin.domain.alerts.notification import NotificationType


@pytest.fixture
def service() -> Iterator[Service]:
    with answering(lambda asked: Answer(204)) as found:
        yield found


async def test_a_notice_is_posted_as_documented(service: Service, transport: Transport) -> None:
    settings = {"url": f"{service.url}/hook?a=1", "headers": {"X-Team": "ops"}}
    assert Webhook().validate(settings) == []
    notified = notice(
        NotificationType.OPENED, subject(count=2), subject("backup", recovered_at=NOW)
    )
    assert await Webhook().make(settings, transport).notify(notified) is None
    (asked,) = service.asked
    assert (asked.method, asked.path, asked.query) == ("POST", "/hook", {"a": "1"})
    assert asked.headers["content-type"] == "application/json"
    assert asked.headers["x-team"] == "ops"
    assert asked.headers["webhook-id"] == notified.key
    assert asked.body["type"] == "incident.opened"
    assert asked.body["timestamp"] == "2026-12-24T01:40:00Z"
    assert asked.body["data"]["text"] == "Failed: nightly-import, 2 in a row"
    incident = asked.body["data"]["incident"]
    assert (incident["number"], incident["url"]) == (12, "https://tocsin.example/incidents/12")
    assert (incident["subject_count"], incident["down_count"]) == (2, 1)
    assert incident["closed_at"] is None
    assert incident["subjects"][0] == {
        "kind": "monitor",
        "id": "id-nightly-import",
        "name": "nightly-import",
        "title": "",
        "description": "",
        "trouble": "failed",
        "since": "2026-12-24T01:30:00Z",
        "last_at": "2026-12-24T01:40:00Z",
        "count": 2,
        "error": "exit status 3: disk full",
        "host": None,
        "target": None,
        "output": None,
        "hint": None,
        "execution_id": None,
        "execution_url": None,
        "owner": None,
        "changed": None,
        "links": [{"title": "Runbook", "url": "https://runbooks.example/import"}],
        "recovered_at": None,
        "marked_by": None,
        "open_periods": 0,
    }


async def test_receivers_can_verify_the_signature(service: Service, transport: Transport) -> None:
    now = int(time.time() * 1_000)  # receivers refuse what is older than minutes
    await Webhook().make({"url": service.url}, transport).notify(notice(at=now))
    (asked,) = service.asked
    assert asked.headers["webhook-timestamp"] == str(now // 1_000)
    assert Verifier(SIGNING_KEY).verify(asked.raw, dict(asked.headers)) == asked.body


@pytest.mark.parametrize(
    ("notification_type", "kind"),
    [
        (NotificationType.CHANGED, "incident.changed"),
        (NotificationType.GREW, "incident.changed"),
        (NotificationType.CLOSED, "incident.closed"),
        (NotificationType.TEST, "test"),
    ],
)
async def test_every_telling_is_posted(
    service: Service, transport: Transport, notification_type: NotificationType, kind: str
) -> None:
    await (
        Webhook()
        .make({"url": service.url}, transport)
        .notify(notice(notification_type, notified=True))
    )
    assert service.asked[0].body["type"] == kind


async def test_an_incident_of_thousands_stays_small(service: Service, transport: Transport) -> None:
    many = [subject(f"job-{number}") for number in range(2_000)]
    await (
        Webhook()
        .make({"url": service.url}, transport)
        .notify(notice(NotificationType.OPENED, *many))
    )
    incident = service.asked[0].body["data"]["incident"]
    assert (len(incident["subjects"]), incident["subject_count"]) == (100, 2_000)


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_what_users_typed_arrives_as_it_is(
    service: Service, transport: Transport, text: str
) -> None:
    notified = notice(NotificationType.OPENED, subject(text, error=text))
    await Webhook().make({"url": service.url}, transport).notify(notified)
    assert service.asked[0].body["data"]["incident"]["subjects"][0]["error"] == (
        "?" if text == HOSTILE["half"] else text
    )


async def test_a_refusal_says_why_and_shows_no_credentials(
    service: Service, transport: Transport
) -> None:
    service.first.append(Answer(403, {"message": "wrong: Bearer s3cret-t0ken"}))
    settings = {"url": service.url, "headers": {"Authorization": "Bearer s3cret-t0ken"}}
    with pytest.raises(NotificationError) as refused:
        await Webhook().make(settings, transport).notify(notice())
    assert str(refused.value) == (
        "the webhook returned 403 Forbidden (wrong: [secret]): set the headers that it requires"
    )
    assert not refused.value.permanent


@pytest.mark.parametrize(
    ("answer", "retry_after", "permanent"),
    [
        (Answer(500, "<h1>oops</h1>"), None, False),
        (Answer(404), None, False),
        (Answer(503, headers={"Retry-After": "120"}), 120_000, False),
        (Answer(410), None, True),
        (Answer(302, headers={"Location": "/elsewhere"}), None, False),
    ],
    ids=lambda value: str(value.status) if isinstance(value, Answer) else "",
)
async def test_only_what_is_gone_is_given_up(
    service: Service, transport: Transport, answer: Answer, retry_after: int | None, permanent: bool
) -> None:
    service.first.append(answer)
    with pytest.raises(ResponseError) as refused:
        await Webhook().make({"url": service.url}, transport).notify(notice())
    assert (refused.value.retry_after, refused.value.permanent) == (retry_after, permanent)
    assert refused.value.status == answer.status


async def test_a_server_that_is_away_is_tried_again(transport: Transport) -> None:
    with answering(lambda asked: Answer(204)) as service:
        channel = Webhook().make({"url": service.url}, transport)
    with pytest.raises(NotificationError, match="the webhook is unreachable: ") as missed:
        await channel.notify(notice())
    assert not missed.value.permanent


def test_headers_that_tocsin_writes_are_refused() -> None:
    settings = {"url": "https://a.example", "headers": {"Webhook-Id": "5"}}
    (problem,) = Webhook().validate(settings)
    assert (problem.field, problem.message) == (
        "headers",
        "Webhook-Id is set by Tocsin; leave it out",
    )


async def test_an_error_does_not_echo_the_token_in_the_url(service, transport):
    service.first.append(Answer(404, "Cannot POST /hooks/x7Kq9ZpL2m"))
    with pytest.raises(NotificationError, match="Cannot POST /hooks/") as error:
        await Webhook().make({"url": f"{service.url}/hooks/x7Kq9ZpL2m"}, transport).notify(notice())
    assert "x7Kq9ZpL2m" not in str(error.value)
