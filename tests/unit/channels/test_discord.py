"""Discord, against a server that behaves as its webhooks are documented."""

import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Asked, Service, answering
from tocsin.channels.discord import SILENT, Discord, escape_markdown
from tocsin.channels.port import NotificationError, Transport
from tocsin.domain.alerts.incident import Link
from tocsin.domain.alerts.notification import NotificationType

COPIED_HOOK = "/api/webhooks/1234/t0ken-of-the-webhook"
HOOK = "/api/v10/webhooks/1234/t0ken-of-the-webhook"
"""Only versioned URLs reliably give ``retry_after`` in seconds."""


class Room:
    """The messages of a webhook's channel, by id."""

    def __init__(self) -> None:
        self.messages: dict[str, Any] = {}

    def __call__(self, asked: Asked) -> Answer:
        if not asked.path.startswith(HOOK):
            return Answer(404, {"message": "Unknown Webhook", "code": 10015})
        wrong = _wrong(asked.body)
        if wrong:
            return Answer(400, {"message": "Invalid Form Body", "code": 50035, "errors": wrong})
        if asked.method == "POST":
            message = str(10**18 + len(self.messages))
        else:
            message = asked.path.rpartition("/messages/")[2]
            if message not in self.messages:
                return Answer(404, {"message": "Unknown Message", "code": 10008})
        self.messages[message] = asked.body
        if asked.query.get("wait") != "true" and asked.method == "POST":
            return Answer(204)
        return Answer(200, {"id": message, **asked.body})


def _wrong(body: Any) -> dict[str, str]:
    """What the documents allow, counted in UTF-16 units to be strict."""
    found = {}
    if not body.get("content") and not body.get("embeds"):
        found["_"] = "Cannot send an empty message"
    if _size(body.get("content", "")) > 2_000:
        found["content"] = "Must be 2000 or fewer in length."
    total = 0
    for embed in body.get("embeds", []):
        texts = [(embed["description"], 4_096), (embed["footer"]["text"], 2_048)]
        for field in embed.get("fields", []):
            texts += [(field["name"], 256), (field["value"], 1_024)]
        total += sum(_size(text) for text, _ in texts)
        if any(not text or _size(text) > most for text, most in texts):
            found["embeds"] = "Must be between 1 and the limit in length."
    if total > 6_000:
        found["embeds"] = "Embed size exceeds maximum size of 6000"
    return found


def _size(text: str) -> int:
    return len(text.encode("utf-16-le")) // 2


@pytest.fixture
def room() -> Room:
    return Room()


@pytest.fixture
def service(room: Room) -> Iterator[Service]:
    with answering(room) as found:
        yield found


def settings(service: Service) -> dict[str, str]:
    return {"url": service.url + HOOK}


async def test_an_incident_is_one_message_with_what_is_needed_to_act(
    service: Service, room: Room, transport: Transport
) -> None:
    assert Discord().validate(settings(service)) == []
    channel = Discord().make(settings(service), transport)
    reference = await channel.notify(notice(NotificationType.OPENED, subject(count=2)))
    assert room.messages == {
        reference: {
            "content": "🔴 **Failed: nightly-import, 2 in a row**",
            "embeds": [
                {
                    "description": "Failing since Thu 01:30, 2 in a row. exit status 3: disk full",
                    "color": 0xC62828,
                    "footer": {"text": "Incident 12, namespace default, times in UTC"},
                    "fields": [
                        {
                            "name": "\u200b",
                            "value": (
                                "[Open in Tocsin](<https://tocsin.example/incidents/12>)"
                                " · [Runbook](<https://runbooks.example/import>)"
                            ),
                        }
                    ],
                }
            ],
            "allowed_mentions": {"parse": []},
        }
    }


async def test_changes_are_shown_in_place(
    service: Service, room: Room, transport: Transport
) -> None:
    channel = Discord().make(settings(service), transport)
    first = await channel.notify(notice())
    for notification_type in (NotificationType.CHANGED, NotificationType.ACKNOWLEDGED):
        notified = notice(
            notification_type,
            subject(),
            subject("backup"),
            notified=True,
            reference=first,
            acknowledged_at=NOW,
        )
        assert await channel.notify(notified) == first
    assert list(room.messages) == [first]
    assert room.messages[first]["content"] == "🔴 **Failed: nightly-import and 1 more**"
    assert "Acknowledged Thu 01:40" in room.messages[first]["embeds"][0]["description"]


@pytest.mark.parametrize(
    "notification_type",
    [NotificationType.REMINDER, NotificationType.ESCALATED, NotificationType.REOPENED],
)
async def test_what_people_are_to_notice_is_a_new_message(
    service: Service, room: Room, transport: Transport, notification_type: NotificationType
) -> None:
    channel = Discord().make(settings(service), transport)
    first = await channel.notify(notice())
    assert await channel.notify(notice(notification_type, notified=True, reference=first)) == first
    card, news = room.messages.values()
    assert card["content"] == "🔴 **Failed: nightly-import**"
    assert "flags" not in news
    assert "nightly-import" in news["content"]


async def test_a_recovery_changes_the_message_and_is_said_without_a_sound(
    service: Service, room: Room, transport: Transport
) -> None:
    channel = Discord().make(settings(service), transport)
    first = await channel.notify(notice())
    await channel.notify(notice(NotificationType.CLOSED, reference=first, closed_at=NOW))
    card, news = room.messages.values()
    assert card["content"] == news["content"] == "✅ **Recovered: nightly-import, after 10 min**"
    assert news["flags"] == SILENT


async def test_a_message_that_somebody_deleted_is_posted_anew(
    service: Service, room: Room, transport: Transport
) -> None:
    channel = Discord().make(settings(service), transport)
    reference = await channel.notify(
        notice(NotificationType.REMINDER, notified=True, reference="55")
    )
    assert list(room.messages) == [reference]


async def test_a_thread_is_kept_to(service: Service, transport: Transport) -> None:
    channel = Discord().make({"url": f"{service.url}{COPIED_HOOK}?thread_id=7"}, transport)
    first = await channel.notify(notice())
    await channel.notify(notice(NotificationType.CHANGED, reference=first))
    assert [asked.query for asked in service.asked] == [
        {"thread_id": "7", "wait": "true"},
        {"thread_id": "7"},
    ]


async def test_a_test_is_a_message_of_its_own(
    service: Service, room: Room, transport: Transport
) -> None:
    await (
        Discord()
        .make(settings(service), transport)
        .notify(notice(NotificationType.TEST, reference="55"))
    )
    (message,) = room.messages.values()
    assert message["content"] == "🔔 **Test: alerts from Tocsin arrive here**"


@pytest.mark.slow(except_for=["markup"])
@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_what_users_typed_stays_text(
    service: Service, transport: Transport, text: str
) -> None:
    links = tuple(Link(title=text, url=f"https://a.example/{n}/({'x' * 300}") for n in range(5))
    many = [
        subject(text, title=text, error=text, id=f"job-{number}", links=links)
        for number in range(20)
    ]
    channel = Discord().make(settings(service), transport)
    await channel.notify(notice(NotificationType.ACKNOWLEDGED, *many, acknowledged_at=NOW))
    message = service.asked[0].body
    shown = message["content"] + message["embeds"][0]["description"]
    assert not re.search(r"(?<!\\)(<[#@:]|@(everyone|here))", shown)
    assert message["allowed_mentions"] == {"parse": []}


def test_only_what_would_be_markup_is_escaped() -> None:
    assert escape_markdown("nightly_import-2: a.b (c)") == "nightly_import-2: a.b (c)"
    assert (
        escape_markdown("_a_ **b** ~~c~~ `d` ||e||") == r"\_a\_ \*\*b\*\* \~\~c\~\~ \`d\` \|\|e\|\|"
    )
    assert escape_markdown("- a\n# b\n1. c\n> d") == "\\- a\n\\# b\n1\\. c\n\\> d"
    assert escape_markdown("[a](https://b) <@1> :x:") == r"\[a\](https\://b) \<\@1> \:x:"
    assert escape_markdown("failed Thu 01:30: disk full") == "failed Thu 01:30: disk full"


async def test_a_deleted_webhook_says_what_to_do_and_is_not_called_again(
    service: Service, transport: Transport
) -> None:
    channel = Discord().make({"url": f"{service.url}/api/webhooks/1/other"}, transport)
    with pytest.raises(NotificationError) as refused:
        await channel.notify(notice())
    assert refused.value.permanent
    assert str(refused.value) == (
        "Discord returned 404 Not Found (Unknown Webhook): "
        "the webhook was deleted; create a new one and set its URL"
    )


async def test_the_wait_that_discord_asks_for_is_kept(
    service: Service, transport: Transport
) -> None:
    body = {"message": "You are being rate limited.", "retry_after": 64.57, "global": False}
    service.first.append(Answer(429, body, {"Retry-After": "65"}))
    with pytest.raises(NotificationError) as refused:
        await Discord().make(settings(service), transport).notify(notice())
    assert (refused.value.retry_after, refused.value.permanent) == (64_570, False)


async def test_an_address_that_is_no_webhook_is_told(transport: Transport) -> None:
    with answering(lambda asked: Answer(200, "hello")) as service:
        channel = Discord().make({"url": service.url}, transport)
        with pytest.raises(NotificationError, match="set the URL of a webhook"):
            await channel.notify(notice())


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_address_can_be_told(
    service: Service, room: Room, transport: Transport, notification_type: NotificationType
) -> None:
    await (
        Discord()
        .make(settings(service), transport)
        .notify(notice(notification_type, subjects=(), url=None))
    )
    assert len(room.messages) == 1
