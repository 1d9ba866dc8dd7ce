"""Placeholders in a webhook's URL and headers."""

from dataclasses import replace
from email.header import decode_header, make_header
from urllib.parse import unquote

import pytest

from tests.support.alerts.alerts import notice, subject
from tests.support.channels.service import Answer, answering
from tocsin.channels import webhook_template
from tocsin.channels.port import NotificationError
from tocsin.channels.webhook import Webhook
from tocsin.domain.alerts.notification import NotificationType
from tocsin.services.alerts.channel_secrets import ChannelSecrets

ALERT = notice(NotificationType.OPENED, subject())
TITLE = "Failed: nightly-import"
AWKWARD = ["/", "?a=b&c", "#", "@other.example", "%2e%2e", "ü 日本 🔥", "=?UTF-8?B?DQo=?=", "a+b"]


@pytest.fixture
def receiver():
    with answering(lambda _: Answer(204)) as service:
        yield service


@pytest.fixture
def send(transport, receiver):
    async def send(path, alert=ALERT, **settings):
        url = path if path.startswith("{{") else receiver.url + path
        secrets = {"URL": f"{receiver.url}/a?key=b", "TOKEN": "c{{ title }}"}
        values = ChannelSecrets({"url": url, **settings}).resolve(secrets)
        assert Webhook().validate(values) == []
        await Webhook().make(values, transport).notify(alert)
        return receiver.asked[-1] if receiver.asked else None

    return send


@pytest.fixture
def set_text(monkeypatch):
    return lambda text: monkeypatch.setitem(webhook_template._VALUES, "text", lambda _: text)


def decoded(header):
    return str(make_header(decode_header(header)))


async def test_a_get_carries_the_message_in_its_query(send):
    asked = await send("/sms?text={{title}}&n={{ number }}", method="GET")
    assert (asked.path, asked.query, asked.raw) == ("/sms", {"text": TITLE, "n": "12"}, b"")


async def test_a_header_carries_the_title_and_the_request_is_still_signed(send, transport):
    headers = {"Title": "{{ title }} ({{ status }})"}
    asked = await send("/alerts", headers=headers, content_type="text/plain", body="{{ text }}")
    assert asked.headers["title"] == f"{TITLE} (open)"
    assert asked.headers["webhook-signature"] == transport.sign(ALERT.key, ALERT.at, asked.raw)


async def test_the_notification_id_is_new_for_each_message_and_the_same_in_a_retry(send):
    retry = replace(ALERT, at=ALERT.at + 60_000, repeated=True)
    requests = [
        await send("/send/{{ notification_id }}", alert, method="PUT")
        for alert in (ALERT, retry, replace(ALERT, key="next"))
    ]
    assert [asked.path for asked in requests] == [f"/send/{ALERT.key}"] * 2 + ["/send/next"]
    assert requests[0].headers["webhook-id"] == ALERT.key


@pytest.mark.parametrize("text", AWKWARD)
async def test_a_value_stays_in_its_place(send, set_text, text):
    set_text(text)
    asked = await send("/a/{{ text }}/b?q={{ text }}&r=1", headers={"Title": "{{ text }}"})
    assert [*map(unquote, asked.path.split("/"))] == ["", "a", text, "b"]
    assert asked.query == {"q": text, "r": "1"}
    assert asked.headers["title"].isascii()
    assert decoded(asked.headers["title"]) == text


@pytest.mark.parametrize(
    ("text", "segment"),
    [("..", "_"), (".", "_"), ("", "_"), ("../a\\..", "_/a\\_"), ("a..b...", "a..b...")],
)
async def test_a_value_cannot_lead_to_another_path(send, set_text, text, segment):
    set_text(text)
    asked = await send("/a/{{ text }}/b?q=x{{ text }}")
    assert (unquote(asked.path), asked.query) == (f"/a/{segment}/b", {"q": f"x{text}"})


@pytest.mark.parametrize("end", ["\r\n", "\n", "\r", "\x85", "\u2028", "\0", "\ud800"])
async def test_a_value_cannot_add_a_header(send, set_text, end):
    set_text(f"a{end}X-Added: 1{end}")
    asked = await send("/{{ text }}?q={{ text }}", headers={"Title": "{{ text }}"})
    assert (asked.headers["title"], "x-added" in asked.headers) == ("a X-Added: 1", False)
    assert asked.query["q"].split() == ["a", "X-Added:", "1"]


@pytest.mark.parametrize(
    ("text", "sent", "body"),
    [
        ("a" * 1_000, "a" * 1_000, "a" * 1_000),
        ("a" * 1_001, "a" * 997 + "…", "a" * 1_001),
        ("a" * 4_000, "a" * 997 + "…", "a" * 4_000),
        ("🔥" * 5_000, "🔥" * 249 + "…", "🔥" * 999 + "…"),
    ],
    ids=["fits", "one more", "fits a body", "emoji"],
)
async def test_a_long_value_is_cut_and_a_body_has_more_room(send, set_text, text, sent, body):
    set_text(text)
    asked = await send("/?q={{ text }}", headers={"Title": "{{ text }}"}, body='"{{ text }}"')
    assert (asked.query["q"], decoded(asked.headers["title"]), asked.body) == (sent, sent, body)


async def test_a_secret_is_inserted_as_it_is_and_not_searched_for_placeholders(send):
    headers = {"Authorization": "{{ secret.TOKEN }} {{ number }}"}
    asked = await send("{{ secret.URL }}&text={{ title }}", headers=headers)
    assert (asked.path, asked.query) == ("/a", {"key": "b", "text": TITLE})
    assert asked.headers["authorization"] == "c{{ title }} 12"


async def test_tokens_beside_a_placeholder_are_masked_in_errors(send, receiver):
    receiver.first.append(Answer(401, f"s3cr3tInUrl and s3cr3tInHeader cannot send {TITLE}"))
    headers = {"X-Key": "s3cr3tInHeader {{ number }}", "Title": "{{ title }}"}
    with pytest.raises(NotificationError) as failure:
        await send("/s3cr3tInUrl{{ number }}", headers=headers)
    assert f"[secret] and [secret] cannot send {TITLE}" in str(failure.value)


@pytest.mark.parametrize(
    "settings", [{"path": "/{{ number }}"}, {"path": "/", "headers": {"Title": "{{ title }}"}}]
)
async def test_minor_updates_are_skipped(send, settings):
    update = notice(NotificationType.CHANGED, subject(), notified=True)
    assert await send(alert=update, **settings) is None


async def test_other_braces_in_stored_settings_are_sent_as_they_were(send):
    headers = {"X-Key": "a{{b}}{{{{c{{", "Host": "{{ name }}", "Content-Type": "a/{{ name }}"}
    update = notice(NotificationType.CHANGED, subject(), notified=True)
    asked = await send('/{{x}}?q={"a":{"b":{{1}}}}', update, headers=headers)
    assert (unquote(asked.path), asked.query) == ("/{{x}}", {"q": '{"a":{"b":{{1}}}}'})
    assert {name: asked.headers[name.lower()] for name in headers} == headers
