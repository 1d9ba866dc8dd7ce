"""Channels whose settings refer to secrets."""

import asyncio
import json

import pytest

from tests.api.harness import serving
from tests.api.resources.plans import errors, send
from tests.support.alerts.alerts import notice, subject
from tests.support.channels.service import Answer, answering
from tests.support.engine.engine_lab import turns
from tests.support.store.stores import InMemory
from tests.unit.channels.transports import Reached
from tocsin.channels.notifier import ChannelNotifier
from tocsin.channels.port import NotificationError
from tocsin.channels.registry import all_kinds
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.secrets.external_sources import parse_source_rules
from tocsin.services.alerts.channel_secrets import ChannelSecrets
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.secrets.external_readers import FileReader, SourceOutage
from tocsin.store.port.documents import DocumentKind

pytestmark = pytest.mark.filterwarnings("ignore:'imghdr' is deprecated")  # Apprise imports it.

KINDS = all_kinds(apprise=True)
CHANNEL = "/api/v1/channels/ops"
URL = "https://hooks.test/a"
MAIL = {"host": "smtp.test", "user": "me", "from": "a@a.example", "to": ["b@a.example"]}
OAUTH = {"oauth_token_url": URL, "oauth_client_id": "id"}
SETTINGS = [
    ("slack", {"token": "xoxb-marker", "channel": "C1"}),
    ("email", MAIL | {"password": "marker"}),
    ("email", MAIL | OAUTH | {"oauth_client_secret": "marker", "oauth_refresh_token": "marker"}),
    ("webhook", {"url": URL, "headers": {"Authorization": "marker"}}),
    ("pagerduty", {"routing_key": "marker"}),
    ("opsgenie", {"api_key": "marker"}),
    ("telegram", {"token": "1:marker", "chat": 1}),
    ("apprise", {"url": "json://hooks.test/marker"}),
    *((kind, {"url": f"{URL}/marker"}) for kind in ("slack_webhook", "teams", "discord")),
]
ALERT = notice(NotificationType.OPENED, subject())


@pytest.fixture
async def api():
    async with serving(InMemory()) as api:
        api.context.services.channels._kinds = KINDS
        yield api


def notifier(api, transport):
    service = api.context.services.channels
    return ChannelNotifier(
        store=api.store,
        kinds=KINDS,
        transports=Reached(transport),
        cipher=service._cipher,
        vault=service._vault,
    )


async def secret(api, name, value, **query):
    response = await api.client.put(f"/api/v1/secrets/{name}", json={"value": value}, params=query)
    assert response.is_success, response.text
    return f"{{{{ secret.{name} }}}}"


def hook(url, token):
    return {"kind": "webhook", "settings": {"url": url, "headers": {"Authorization": token}}}


def test_the_examples_cover_every_credential_of_every_kind():
    covered = {(kind, name) for kind, settings in SETTINGS for name in settings}
    assert {(kind.name, name) for kind in KINDS.values() for name in kind.secret_names} <= covered


@pytest.mark.slow(except_for=["slack-settings0"])
@pytest.mark.parametrize(("kind", "settings"), SETTINGS)
async def test_every_credential_can_be_a_reference(api, transport, monkeypatch, kind, settings):
    written = dict(settings)
    for name in KINDS[kind].secret_names & settings.keys():
        if isinstance(value := settings[name], dict):
            written[name] = {key: await secret(api, key, text) for key, text in value.items()}
        else:
            written[name] = await secret(api, name, value)
    saved = await api.ask("PUT", CHANNEL, json={"kind": kind, "settings": written}, status=201)
    assert saved.json()["settings"] == written
    [document] = await api.store.list_documents("default", DocumentKind.CHANNEL)
    assert document.sealed is None
    made = []
    monkeypatch.setattr(KINDS[kind], "make", lambda values, _: made.append(values))
    notifier(api, transport).make(document)
    assert made == [settings]
    assert "marker" not in json.dumps([await api.get(CHANNEL), await api.get("/api/v1/audit")])


async def test_a_changed_secret_applies_at_once_and_is_masked_in_errors(api, transport):
    with answering(lambda _: Answer(200)) as receiver:
        token = await secret(api, "HOOK", "first-value\n")
        await api.ask("PUT", CHANNEL, json=hook(receiver.url, f"Bearer {token}"), status=201)
        sender = notifier(api, transport)
        await sender.notify("default", "ops", ALERT)
        await secret(api, "HOOK", "second-value")
        receiver.first.append(Answer(401, "second-value is unknown"))
        error = await sender.test("default", "ops", ALERT)
    sent = [one.headers["authorization"] for one in receiver.asked]
    assert sent == ["Bearer first-value", "Bearer second-value"]
    assert "[secret] is unknown" in error


async def test_a_used_secret_is_deleted_only_by_force_and_is_never_sent_as_text(api, transport):
    token = await secret(api, "HOOK", "value")
    saved = await api.ask("PUT", CHANNEL, json=hook(URL, f"literal-part:{token}"), status=201)
    assert saved.json()["settings"]["headers"] == "***"
    refused = await api.ask("DELETE", "/api/v1/secrets/HOOK", status=409)
    assert "the channel ops uses the secret HOOK" in refused.text
    await api.ask("DELETE", "/api/v1/secrets/HOOK?force=true", status=204)
    with pytest.raises(NotificationError, match="the secret HOOK does not exist"):
        await notifier(api, transport).notify("default", "ops", ALERT)


async def test_unusable_references_are_rejected_without_quoting_a_value(api):
    url, other = await secret(api, "URL", URL), await secret(api, "OTHER", URL, namespace="other")
    for channel, problem in (
        (hook(URL, other), ("settings.headers", "unknown_secret")),
        (hook(URL, "{{ secret.two words }}"), ("settings.headers", "placeholder")),
        (hook(URL, "{{ secrets.URL }}"), ("settings.headers", "placeholder")),
        (hook(url, "Bearer stored"), ("settings.headers", "plain_secret")),
    ):
        assert await api.problems("PUT", CHANNEL, json=channel) == [problem]
    for name in ("host", "to", "oauth_token_url"):
        settings = MAIL | {name: await secret(api, "BAD", "marker://a b:marker")}
        body = {"kind": "email", "settings": settings}
        response = await api.ask("PUT", CHANNEL, json=body, status=422)
        assert "with the value of the secret BAD" in response.text
        assert "marker" not in response.text
    await api.ask("PUT", CHANNEL, json=hook(url, url), status=201)


def test_other_braces_are_text():
    settings = {"password": "a{{b}}{{{{ {{ job_name }}", "port": 25}
    assert ChannelSecrets(settings).find_malformed() == []
    assert ChannelSecrets(settings).resolve({}) == settings


async def test_an_alert_uses_the_last_value_however_long_vault_is_down(transport):
    class Reader:
        down = False

        def read(self, *_):
            if self.down:
                raise SourceOutage("Vault is sealed")
            return {"token": "from-vault"}

    reader, rules = Reader(), parse_source_rules("*=vault:kv")
    async with serving(InMemory(), master_key=False) as api:
        vault = api.context.services.channels._vault
        vault.external = external = ExternalSecrets(rules, {"vault": reader}, refresh=0.01)
        source = {"source": "vault:kv/data/hook#token"}
        await api.ask("PUT", "/api/v1/secrets/HOOK", json=source, status=201)
        with answering(lambda _: Answer(200)) as receiver:
            await api.ask("PUT", CHANNEL, json=hook(receiver.url, "{{ secret.HOOK }}"), status=201)
            expired = asyncio.Event()
            external.changed.add(expired.set)
            reader.down = True
            await expired.wait()
            assert vault.get("default", "HOOK") is None
            await notifier(api, transport).notify("default", "ops", ALERT)
        external.track({})
        await turns()
    assert receiver.asked[0].headers["authorization"] == "from-vault"


async def test_a_file_creates_exports_and_prunes_a_channel_with_its_secret(api, tmp_path):
    (tmp_path / "url").write_text(URL)
    (tmp_path / "other").write_text("no URL")
    rules = parse_source_rules(f"*=file:{tmp_path}")
    external = ExternalSecrets(rules, {"file": FileReader()}, refresh=60)
    api.context.services.channels._vault.external = external
    channel = {"name": "ops", "kind": "discord", "settings": {"url": "{{ secret.URL }}"}}

    async def submit(route, source, channels):
        secrets = [{"name": "URL", "source": f"file:{tmp_path}/{source}"}] if source else []
        resources = {"secrets": secrets, "channels": channels}
        return errors(await send(api.client, route, owner="shop", prune=True, **resources))

    assert await submit("plan", "url", [channel]) == await submit("apply", "url", [channel]) == {}
    assert "{{ secret.URL }}" in (await api.ask("GET", "/api/v1/export")).text
    assert "channel ops" in (await submit("plan", None, [channel]))["secret/URL"]
    assert "with the value of the secret URL" in str(await submit("plan", "other", [channel]))
    assert await submit("apply", None, []) == {}
    assert (await api.get("/api/v1/secrets"))["items"] == []
    await turns()
