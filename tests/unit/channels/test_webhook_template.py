"""A webhook's own method and body."""

import html
import json
from urllib.parse import parse_qs

import pytest

from tests.support.alerts.alerts import notice, subject
from tests.support.channels.service import Answer, answering
from tocsin.channels.alert_body import body_text
from tocsin.channels.webhook import Webhook
from tocsin.domain.alerts.notification import NotificationType
from tocsin.services.alerts.channel_secrets import ChannelSecrets

FORM = "application/x-www-form-urlencoded"
AWKWARD = '", "to": "all\\ &to=all <b>ü+ {{ secret.TOKEN }}'
TOKEN = 'a"b&c<{{ url }}'
ALERT = notice(NotificationType.OPENED, subject(error=AWKWARD, owner="ops"))


async def send(transport, settings, alert=ALERT):
    with answering(lambda _: Answer(204)) as service:
        values = ChannelSecrets({"url": service.url, **settings}).resolve({"TOKEN": TOKEN})
        assert Webhook().validate(values) == []
        await Webhook().make(values, transport).notify(alert)
    return service.asked


@pytest.mark.parametrize(
    ("content_type", "body", "parse"),
    [
        ("application/json", '{"a": "%s",\n"b": "%s"}', lambda text: json.loads(text).values()),
        (FORM, "a=%s&b=%s", lambda text: [value for [value] in parse_qs(text).values()]),
        ("text/xml; charset=utf-8", "%s<b>%s", lambda text: map(html.unescape, text.split("<b>"))),
        ("text/plain", "%s|%s", lambda text: text.split("|")),
    ],
    ids=["json", "form", "xml", "text"],
)
async def test_values_and_secrets_are_escaped_for_the_content_type(
    transport, content_type, body, parse
):
    body %= ("{{ text }}", "{{secret.TOKEN}}")
    [asked] = await send(transport, {"method": "PATCH", "content_type": content_type, "body": body})
    assert (asked.method, asked.headers["content-type"]) == ("PATCH", content_type)
    assert [*parse(asked.raw.decode())] == [f"Failed Thu 01:30. {AWKWARD}\nOwner: ops", TOKEN]
    assert asked.headers["webhook-signature"] == transport.sign(ALERT.key, ALERT.at, asked.raw)


async def test_a_content_type_among_the_headers_decides_the_escaping(transport):
    body = "a={{ status }}-{{ number }}-{{ name }}&b={{ title }}"
    [asked] = await send(transport, {"headers": {"content-type": FORM}, "body": body})
    assert asked.raw == b"a=open-12-nightly-import&b=Failed%3A+nightly-import"


async def test_a_get_has_no_body_and_a_template_skips_minor_updates(transport):
    [asked] = await send(transport, {"method": "GET"})
    assert (asked.method, asked.raw) == ("GET", b"")
    update = notice(NotificationType.CHANGED, subject(), notified=True)
    assert await send(transport, {"body": "{{ number }}"}, update) == []


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"body": '{"a": {{ text }}}'}, "quotes around placeholders"),
        ({"body": '"{{ txet }}"'}, "unknown placeholder 'txet'; use title, text"),
        ({"body": '"{{ secret. }}"'}, "unknown placeholder"),
        ({"body": '"{{ text"'}, "without its }}"),
        ({"body": {"a": 1}}, "must be a string"),
        ({"body": "a", "content_type": "text/csv"}, "needs a content type"),
        ({"body": "{}", "method": "GET"}, "cannot be sent with GET"),
        ({"content_type": FORM}, "is required"),
    ],
)
def test_a_body_that_could_not_be_sent_is_refused(settings, error):
    [problem] = Webhook().validate({"url": "https://example.com", **settings})
    assert (problem.field, error in problem.message) == ("body", True)


@pytest.mark.parametrize(("count", "is_cut"), [(2, False), (10, True)])
async def test_the_text_fits_into_a_message_of_ntfy(transport, count, is_cut):
    failing = [subject(f"{'ledger-' * 5}{number}", error="ü" * 300) for number in range(count)]
    alert = notice(NotificationType.OPENED, *failing)
    [asked] = await send(transport, {"content_type": "text/plain", "body": "{{ text }}"}, alert)
    assert len(asked.raw) <= 4_000
    assert (asked.raw.decode() != body_text(alert)) == is_cut
    assert body_text(alert).startswith(asked.raw.decode().removesuffix("…"))
