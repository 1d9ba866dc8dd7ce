"""Telegram, against a server that behaves as the Bot API is documented."""

from collections.abc import Iterator
from html.parser import HTMLParser
from typing import Any

import pytest

from tests.support.alerts.alerts import HOSTILE, NOW, notice, subject
from tests.support.channels.service import Answer, Asked, Service, answering
from tocsin.channels.port import NotificationError, Transport
from tocsin.channels.telegram import Telegram
from tocsin.domain.alerts.notification import NotificationType

TOKEN = "123456:ABC-DEF1234ghIkl-zyx57W2v1u123ew11"
CHAT = "-1001234567890"


class Shown(HTMLParser):
    """What a message looks like; anything but the tags that Telegram knows is refused."""

    def __init__(self, text: str) -> None:
        super().__init__(convert_charrefs=True)
        self.text = ""
        self.links: list[str | None] = []
        self._open: list[str] = []
        self.feed(text)
        self.close()
        assert not self._open, "can't find end tag"

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        assert tag in {"b", "i", "a"}, f"unsupported start tag {tag}"
        self._open.append(tag)
        self.links += [value for name, value in attrs if name == "href"]

    def handle_endtag(self, tag: str) -> None:
        assert self._open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.text += data


class Chat:
    """The messages of a chat, by number."""

    def __init__(self) -> None:
        self.messages: dict[int, Any] = {}
        self.id = CHAT
        self.moved_from = ""

    def __call__(self, asked: Asked) -> Answer:
        if not asked.path.startswith(f"/bot{TOKEN}/"):
            return _error(401, "Unauthorized")
        body, method = asked.body, asked.path.rpartition("/")[2]
        if self.moved_from and str(body["chat_id"]) == self.moved_from:
            text = "Bad Request: group chat was upgraded to a supergroup chat"
            return _error(400, text, {"migrate_to_chat_id": int(self.id)})
        if str(body["chat_id"]) != self.id:
            return _error(400, "Bad Request: chat not found")
        shown = Shown(body["text"])
        if not 0 < len(shown.text.encode("utf-16-le")) // 2 <= 4_096:
            return _error(400, "Bad Request: message is too long")
        number = body.get("message_id", len(self.messages) + 1)
        if method == "editMessageText":
            if number not in self.messages:
                return _error(400, "Bad Request: message to edit not found")
            if self.messages[number]["text"] == body["text"]:
                return _error(400, "Bad Request: message is not modified: specified new …")
        self.messages[number] = body
        return Answer(200, {"ok": True, "result": {"message_id": number, "chat": {"id": CHAT}}})


def _error(status: int, text: str, parameters: Any = None) -> Answer:
    body = {"ok": False, "error_code": status, "description": text}
    return Answer(status, {**body, "parameters": parameters} if parameters else body)


@pytest.fixture
def chat() -> Chat:
    return Chat()


@pytest.fixture
def service(chat: Chat) -> Iterator[Service]:
    with answering(chat) as found:
        yield found


def settings(service: Service) -> dict[str, Any]:
    return {"token": TOKEN, "chat": int(CHAT), "api_url": service.url}


async def test_an_incident_is_one_message_with_what_is_needed_to_act(
    service: Service, chat: Chat, transport: Transport
) -> None:
    assert Telegram().validate(settings(service)) == []
    channel = Telegram().make({**settings(service), "topic": 7}, transport)
    assert await channel.notify(notice(NotificationType.OPENED, subject(count=2))) == f"{CHAT}/1"
    assert chat.messages == {
        1: {
            "chat_id": CHAT,
            "text": (
                "🔴 <b>Failed: nightly-import, 2 in a row</b>\n"
                "Failing since Thu 01:30, 2 in a row. exit status 3: disk full\n"
                '<a href="https://tocsin.example/incidents/12">Open in Tocsin</a>'
                ' · <a href="https://runbooks.example/import">Runbook</a>\n'
                "<i>Incident 12, namespace default, times in UTC</i>"
            ),
            "parse_mode": "HTML",
            "link_preview_options": {"is_disabled": True},
            "message_thread_id": 7,
        }
    }


async def test_changes_are_shown_in_place(
    service: Service, chat: Chat, transport: Transport
) -> None:
    channel = Telegram().make(settings(service), transport)
    first = await channel.notify(notice())
    notified = notice(
        NotificationType.CHANGED, subject(), subject("backup"), notified=True, reference=first
    )
    assert await channel.notify(notified) == first
    assert await channel.notify(notified) == first  # told again, which Telegram refuses
    assert list(chat.messages) == [1]
    assert "nightly-import and 1 more" in chat.messages[1]["text"]


@pytest.mark.parametrize(
    ("notification_type", "silent"),
    [
        (NotificationType.REMINDER, False),
        (NotificationType.ESCALATED, False),
        (NotificationType.REOPENED, False),
        (NotificationType.CLOSED, True),
    ],
)
async def test_what_people_are_to_notice_answers_the_first_message(
    service: Service,
    chat: Chat,
    transport: Transport,
    notification_type: NotificationType,
    silent: bool,
) -> None:
    channel = Telegram().make(settings(service), transport)
    first = await channel.notify(notice())
    closed_at = NOW if notification_type is NotificationType.CLOSED else None
    notified = notice(notification_type, notified=True, reference=first, closed_at=closed_at)
    assert await channel.notify(notified) == first
    reply = chat.messages[2]
    assert reply["reply_parameters"] == {"message_id": 1, "allow_sending_without_reply": True}
    assert reply["disable_notification"] is silent
    assert len(reply["text"].splitlines()) == (
        4 if notification_type is NotificationType.REOPENED else 1
    )


@pytest.mark.parametrize("reference", [f"{CHAT}/77", "-5/1", "nonsense"])
async def test_a_message_that_is_gone_or_elsewhere_is_written_anew(
    service: Service, chat: Chat, transport: Transport, reference: str
) -> None:
    channel = Telegram().make(settings(service), transport)
    notified = notice(NotificationType.CHANGED, notified=True, reference=reference)
    assert await channel.notify(notified) == f"{CHAT}/1"


async def test_a_group_that_became_a_supergroup_is_followed(
    service: Service, chat: Chat, transport: Transport
) -> None:
    chat.moved_from, chat.id = "-55", CHAT
    channel = Telegram().make({**settings(service), "chat": "-55"}, transport)
    first = await channel.notify(notice())
    assert await channel.notify(notice(NotificationType.ACKNOWLEDGED, reference=first)) == first
    assert len(chat.messages) == 1


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE)
async def test_what_users_typed_stays_text(
    service: Service, chat: Chat, transport: Transport, text: str
) -> None:
    many = [subject(text, title=text, error=text, id=f"job-{number}") for number in range(20)]
    channel = Telegram().make(settings(service), transport)
    await channel.notify(notice(NotificationType.ACKNOWLEDGED, *many, acknowledged_at=NOW))
    shown = Shown(chat.messages[1]["text"])
    assert "and 12 more" in shown.text
    assert "@everyone" not in shown.text
    assert len(shown.links) == 2


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (
            {"token": "1:x"},
            "Telegram returned 401 (Unauthorized): set the token that @BotFather gives for the bot",
        ),
        (
            {"chat": "-5"},
            "Telegram returned 400 (Bad Request: chat not found): "
            "check the chat, and that the bot is in it",
        ),
    ],
)
async def test_refusals_say_what_to_do(
    service: Service, transport: Transport, change: dict[str, str], words: str
) -> None:
    channel = Telegram().make({**settings(service), **change}, transport)
    with pytest.raises(NotificationError) as refused:
        await channel.notify(notice())
    assert (str(refused.value), refused.value.permanent) == (words, True)


async def test_the_wait_that_telegram_asks_for_is_kept(
    service: Service, transport: Transport
) -> None:
    service.first.append(_error(429, "Too Many Requests: retry after 35", {"retry_after": 35}))
    with pytest.raises(NotificationError) as refused:
        await Telegram().make(settings(service), transport).notify(notice())
    assert (refused.value.retry_after, refused.value.permanent) == (35_000, False)


@pytest.mark.parametrize("notification_type", [NotificationType.TEST, NotificationType.OPENED])
async def test_an_incident_without_subjects_or_address_can_be_told(
    service: Service, chat: Chat, transport: Transport, notification_type: NotificationType
) -> None:
    await (
        Telegram()
        .make(settings(service), transport)
        .notify(notice(notification_type, subjects=(), url=None))
    )
    assert len(chat.messages) == 1
