"""Saving a webhook channel that has placeholders in its URL or headers."""

import pytest

from tests.api.harness import serving
from tests.support.store.stores import InMemory
from tocsin.channels.registry import all_kinds
from tocsin.channels.webhook import Webhook

CHANNEL = "/api/v1/channels/ops"
URL = "https://hooks.test/a"


@pytest.fixture
async def api():
    async with serving(InMemory()) as api:
        api.context.services.channels._kinds = all_kinds(apprise=False)
        for name, value in {"URL": URL, "ORIGIN": "https://hooks.test"}.items():
            await api.ask("PUT", f"/api/v1/secrets/{name}", json={"value": value}, status=201)
        yield api


async def save(api, settings, status=201):
    channel = {"kind": "webhook", "settings": {"url": URL} | settings}
    return (await api.ask("PUT", CHANNEL, json=channel, status=status)).json()


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"url": "{{ name }}://hooks.test/"}, "scheme, host and port are fixed"),
        ({"url": "https://{{ name }}.hooks.test/"}, "scheme, host and port are fixed"),
        ({"url": "https://hooks.test{{ name }}"}, "scheme, host and port are fixed"),
        ({"url": "https://hooks.test:{{ number }}/"}, "scheme, host and port are fixed"),
        ({"url": "{{ url }}"}, "scheme, host and port are fixed"),
        ({"url": "{{ secret.ORIGIN }}{{ name }}"}, "is not valid with the value of the secret"),
        ({"url": URL + "?q={{ titel }}"}, "unknown placeholder 'titel'; use title"),
        ({"url": URL + "?q={{ title | urlencode }}"}, "unknown placeholder 'title | urlencode'"),
        ({"url": URL + "?q={{check.name}}"}, "unknown placeholder 'check.name'"),
        ({"url": URL + "?to=#ops&q={{ title }}"}, "write %23"),
        ({"headers": {"Title": "{{ .Title }}"}}, "unknown placeholder '.Title'"),
        ({"headers": {"Title": "{{ Title }}"}}, "unknown placeholder 'Title'"),
        ({"headers": {"host": "{{ name }}"}}, "host cannot have a placeholder"),
        ({"headers": {"Content-Type": "{{ name }}"}}, "Content-Type cannot have a placeholder"),
        ({"headers": {"{{ name }}": "a"}}, "invalid header name"),
    ],
)
async def test_a_placeholder_that_cannot_be_filled_in_is_refused(api, settings, error):
    [problem] = (await save(api, settings, 422))["errors"]
    assert problem["field"] == f"settings.{next(iter(settings))}"
    assert error in problem["message"]


@pytest.mark.parametrize(
    ("settings", "hidden"),
    [
        ({"url": URL + "/{{ notification_id }}?text={{ title }}"}, None),
        ({"url": URL + "?key=s3cr3tT0ken&text={{ title }}"}, "url"),
        ({"url": "{{ secret.URL }}?key=s3cr3tT0ken&text={{ title }}"}, "url"),
        ({"url": "{{ secret.URL }}?text={{ title }}", "headers": {"Title": "{{ title }}"}}, None),
        ({"headers": {"Title": "{{ title }}", "Authorization": "Bearer {{ secret.URL }}"}}, None),
        ({"headers": {"Title": "{{ title }}", "Authorization": "Bearer a"}}, "headers"),
        ({"headers": {"X-Key": "a{{ title }}"}}, "headers"),
    ],
)
async def test_a_placeholder_is_no_credential_but_the_text_beside_it_may_be(api, settings, hidden):
    shown = (await save(api, settings))["settings"]
    assert shown == {"url": URL} | settings | ({hidden: "***"} if hidden else {})
    assert (await save(api, shown, 200))["version"] == 1


async def test_a_stored_channel_with_literal_braces_can_be_saved_again(api, monkeypatch):
    settings = {"url": URL + "/{{x}}", "headers": {"X-Key": "a{{b}}"}}
    with monkeypatch.context() as earlier_version:
        earlier_version.setattr(Webhook, "validate_change", lambda *_: [])
        await save(api, settings)
    await save(api, settings | {"headers": settings["headers"] | {"X-Team": "ops"}}, 200)
