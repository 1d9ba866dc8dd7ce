"""Microsoft Teams, against a server that behaves as its workflows do."""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Asked, Service, answering
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.teams import Teams
from tocsin.domain.alerts.incident import Link
from tocsin.domain.alerts.notification import NotificationType

WORKFLOW = "/workflows/5a1e/triggers/manual/paths/invoke"
QUERY = "api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=Zk3-signature-of-the-url"


def post(asked: Asked) -> Answer:
    """Take a message with cards of up to 28 kB, as the trigger of a workflow does."""
    if asked.path != WORKFLOW:
        return _error(404, "WorkflowNotFound", "The workflow '5a1f' could not be found.")
    if asked.query.get("sig") != "Zk3-signature-of-the-url":
        return _error(401, "DirectApiAuthorizationRequired", f"wrong sig: {asked.query['sig']}")
    if len(asked.raw) > 28_000:
        return _error(413, "RequestEntityTooLarge", "Request Entity too large")
    (attachment,) = asked.body["attachments"]
    assert asked.body["type"] == "message"
    assert attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
    return Answer(202)


def _error(status: int, code: str, text: str) -> Answer:
    return Answer(status, {"error": {"code": code, "message": text}})


@pytest.fixture
def service() -> Iterator[Service]:
    with answering(post) as found:
        yield found


def settings(service: Service) -> dict[str, Any]:
    return {"url": f"{service.url}{WORKFLOW}?{QUERY}"}


def shown(element: Any) -> list[str]:
    """The texts of a card in their order."""
    if isinstance(element, list):
        return [text for one in element for text in shown(one)]
    if element["type"] == "TextRun":
        return [element["text"]]
    return shown(element.get("items") or element.get("inlines") or [])


async def test_an_incident_is_a_card_with_what_is_needed_to_act(
    service: Service, transport: Transport
) -> None:
    assert Teams().validate(settings(service)) == []
    notified = notice(NotificationType.OPENED, subject(count=2))
    assert await Teams().make(settings(service), transport).notify(notified) is None
    card = service.asked[0].body["attachments"][0]["content"]
    assert shown(card["body"]) == [
        "🔴 Failed: nightly-import, 2 in a row",
        "Failing since Thu 01:30, 2 in a row. exit status 3: disk full",
        "Incident 12, namespace default, times in UTC",
    ]
    assert card["body"][0]["style"] == "attention"
    assert [(action["title"], action["url"]) for action in card["actions"]] == [
        ("Open in Tocsin", "https://tocsin.example/incidents/12"),
        ("Runbook", "https://runbooks.example/import"),
    ]


@pytest.mark.parametrize(
    ("notification_type", "notified", "cards"),
    [
        (NotificationType.CHANGED, True, 0),
        (NotificationType.CHANGED, False, 1),
        (NotificationType.GREW, True, 1),
        (NotificationType.REMINDER, True, 1),
        (NotificationType.ACKNOWLEDGED, True, 1),
        (NotificationType.CLOSED, True, 1),
        (NotificationType.TEST, False, 1),
    ],
)
async def test_a_change_alone_is_not_worth_a_new_card(
    service: Service,
    transport: Transport,
    notification_type: NotificationType,
    notified: bool,
    cards: int,
) -> None:
    closed_at = NOW if notification_type is NotificationType.CLOSED else None
    channel = Teams().make(settings(service), transport)
    await channel.notify(notice(notification_type, notified=notified, closed_at=closed_at))
    assert len(service.asked) == cards


@pytest.mark.slow(except_for=["lines"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_what_users_typed_stays_text_and_fits(
    service: Service, transport: Transport, text: str
) -> None:
    links = tuple(Link(title=text, url=f"https://a.example/{n}/{'x' * 1_500}") for n in range(9))
    many = [
        subject(text, title=text, error=text, id=f"job-{number}", links=links)
        for number in range(20)
    ]
    await Teams().make(settings(service), transport).notify(notice(NotificationType.OPENED, *many))
    # Markup is read in a TextBlock, and nowhere else.
    assert b'"TextBlock"' not in service.asked[0].raw
    assert "entities" not in service.asked[0].body["attachments"][0]["content"]["msteams"]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (
            ("5a1e", "5a1f"),
            "Teams returned 404 Not Found (The workflow '5a1f' could not be found.): the workflow "
            "is disabled or deleted; enable it, or set the URL of another",
        ),
        (
            ("Zk3", "Zk4"),
            "Teams returned 401 Unauthorized (wrong sig: [secret]): "
            "let anyone trigger the workflow",
        ),
    ],
)
async def test_refusals_say_what_to_do_and_hide_the_signature(
    service: Service, transport: Transport, change: tuple[str, str], words: str
) -> None:
    url = settings(service)["url"].replace(*change)
    with pytest.raises(NotificationError) as refused:
        await Teams().make({"url": url}, transport).notify(notice())
    assert (str(refused.value), refused.value.permanent) == (words, True)


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_address_can_be_told(
    service: Service, transport: Transport, notification_type: NotificationType
) -> None:
    await (
        Teams()
        .make(settings(service), transport)
        .notify(notice(notification_type, subjects=(), url=None))
    )
    assert len(service.asked) == 1
