"""Channels: their settings, their credentials, and tests that people send."""

from dataclasses import replace
from uuid import UUID

import pytest

from tests.api.harness import Api, serving
from tests.support.store.stores import InMemory
from tests.support.tables import table
from tocsin.channels.registry import all_kinds
from tocsin.channels.settings import SettingType
from tocsin.domain.errors import FieldProblem
from tocsin.services.alerts.channel_secrets import ChannelSecrets, without_references
from tocsin.services.alerts.channels import decrypted_settings
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.store.port.documents import DocumentKind

CHANNELS = "/api/v1/channels"
HOOK = {"url": "https://hooks.test/a", "headers": {"Authorization": "Bearer very-secret"}}


async def stored(api: Api, key: bytes = b"k") -> dict:
    (document,) = await api.store.list_documents("default", DocumentKind.CHANNEL)
    return decrypted_settings(document, Cipher([key * 32]))


async def test_credentials_go_in_and_never_come_out(api: Api) -> None:
    channel = {"kind": "webhook", "settings": HOOK}
    answer = await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=201)
    assert answer.json()["settings"] == {"url": HOOK["url"], "headers": "***"}
    assert answer.json()["default"], "the first one is told what names none"
    for path in (CHANNELS, f"{CHANNELS}/ops", "/api/v1/audit"):
        assert "very-secret" not in (await api.ask("GET", path)).text
    assert (await stored(api))["headers"] == HOOK["headers"]


async def test_a_masked_value_that_is_sent_back_keeps_the_secret(api: Api) -> None:
    channel = {"kind": "webhook", "settings": HOOK}
    shown = (await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=201)).json()
    changed = {"kind": "webhook", "settings": shown["settings"], "default": False}
    after = (await api.ask("PUT", f"{CHANNELS}/ops", json=changed)).json()
    assert after["version"] == 2
    assert await stored(api) == HOOK
    again = (await api.ask("PUT", f"{CHANNELS}/ops", json=changed)).json()
    assert again["version"] == 2, "nothing has changed"


async def test_invalid_settings_are_named(api: Api) -> None:
    for channel, field in (
        ({"kind": "pigeon"}, "kind"),
        ({"kind": "webhook"}, "settings.url"),
        ({"kind": "webhook", "settings": {**HOOK, "colour": "red"}}, "settings.colour"),
        ({"kind": "webhook", "settings": HOOK, "defualt": True}, "defualt"),
    ):
        answer = await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=422)
        assert [one["field"] for one in answer.json()["errors"]] == [field]
    assert (await api.ask("GET", CHANNELS)).json()["items"] == []


async def test_a_test_is_sent_and_noted(api: Api) -> None:
    await api.ask("PUT", f"{CHANNELS}/ops", json={"kind": "webhook", "settings": HOOK}, status=201)
    assert (await api.ask("POST", f"{CHANNELS}/ops/test")).json()["arrived"]
    assert [channel for channel, _ in api.told] == ["ops"]
    (line,) = (await api.ask("GET", f"{CHANNELS}/ops/deliveries")).json()["items"]
    assert (line["telling"], line["error"]) == ("test", None)


async def test_without_a_master_key_no_credentials_are_kept() -> None:
    async with serving(InMemory(), master_key=False) as api:
        channel = {"kind": "webhook", "settings": HOOK}
        answer = await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=409)
        assert answer.json()["code"] == "no_master_key"
        plain = {"kind": "webhook", "settings": {"url": HOOK["url"]}}
        await api.ask("PUT", f"{CHANNELS}/ops", json=plain, status=201)


async def test_credentials_move_to_a_new_master_key(api: Api) -> None:
    await api.ask("PUT", f"{CHANNELS}/ops", json={"kind": "webhook", "settings": HOOK}, status=201)
    channels = api.context.services.channels
    channels._cipher = Cipher([b"n" * 32, b"k" * 32])
    assert await channels.reencrypt_all() == (1, [])
    assert (await stored(api, b"n"))["headers"] == HOOK["headers"]
    assert await channels.reencrypt_all() == (0, [])


MAIL = {"host": "mail.test", "from": "a@a.test", "to": "b@a.test", "user": "a"}
OAUTH = {**MAIL, "oauth_token_url": "https://login.test", "oauth_client_id": "app"}
ELSEWHERE = {"api_url": "https://elsewhere.test"}


@pytest.mark.slow(except_for=["a bot token stays with its API"])
@table(
    ("kind", "plain", "credential", "change"),
    {
        "a Slack token stays with its API": (
            "slack",
            {"channel": "#ops"},
            {"token": "xoxb-1"},
            ELSEWHERE,
        ),
        "a routing key stays with its API": ("pagerduty", {}, {"routing_key": "k"}, ELSEWHERE),
        "the default API is a new address too": (
            "pagerduty",
            ELSEWHERE,
            {"routing_key": "k"},
            {"api_url": None},
        ),
        "an Opsgenie key stays with its API": ("opsgenie", {}, {"api_key": "k"}, ELSEWHERE),
        "a bot token stays with its API": ("telegram", {"chat": 1}, {"token": "1:k"}, ELSEWHERE),
        "a webhook's headers stay with its path": (
            "webhook",
            {"url": "https://a.test/a"},
            {"headers": {"A": "k"}},
            {"url": "https://a.test/b"},
        ),
        "a password needs its host": ("email", MAIL, {"password": "k"}, {"host": "elsewhere.test"}),
        "a password needs its port": ("email", MAIL, {"password": "k"}, {"port": 2525}),
        "a client secret stays with its token URL": (
            "email",
            OAUTH,
            {"oauth_client_secret": "k"},
            {"oauth_token_url": "https://b.test"},
        ),
        "a client secret stays with its mail host": (
            "email",
            OAUTH,
            {"oauth_client_secret": "k"},
            {"host": "elsewhere.test"},
        ),
    },
)
async def test_a_new_address_needs_the_credential_again(api, kind, plain, credential, change):
    def body(settings):
        return {"kind": kind, "settings": plain | settings}

    path, (field,) = f"{CHANNELS}/ops", credential
    rejected = [(f"settings.{field}", "required")]
    assert await api.problems("PUT", path, json=body({field: "***"})) == rejected
    await api.ask("PUT", path, json=body(credential), status=201)
    assert await api.problems("PUT", path, json=body({field: "***"} | change)) == rejected
    assert await stored(api) == plain | credential
    await api.ask("PUT", path, json=body(credential | change))


@pytest.mark.parametrize("master_key", [True, False])
@pytest.mark.parametrize(
    ("prefix", "token"),
    [("/hooks/", "x7Kq9ZpL2m"), ("/", "qwhzkrmvbxnlpdtsgfjc"), ("?team=ops&token=", "sesame")],
)
async def test_a_token_in_a_webhook_url_is_never_shown(master_key, prefix, token):
    async with serving(InMemory(), master_key=master_key) as api:
        channel = {"kind": "webhook", "settings": {"url": f"https://hooks.test{prefix}{token}"}}
        shown = (await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=201)).json()
        assert shown["settings"] == {"url": "***"}
        for body in (channel, {**channel, "settings": shown["settings"]}):
            assert (await api.ask("PUT", f"{CHANNELS}/ops", json=body)).json() == shown
        for path in (CHANNELS, f"{CHANNELS}/ops", "/api/v1/audit"):
            assert token not in (await api.ask("GET", path)).text
        assert await stored(api) == channel["settings"]
        (document,) = await api.store.list_documents("default", DocumentKind.CHANNEL)
        assert (token not in str(document.data)) == master_key


async def test_a_webhook_token_stored_in_plain_text_is_hidden_and_kept(api):
    channel = {"kind": "webhook", "settings": {"url": "https://hooks.test/x7Kq9ZpL2m"}}
    await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=201)
    (document,) = await api.store.list_documents("default", DocumentKind.CHANNEL)
    plain = replace(document, data={**document.data, **channel}, sealed=None)
    await api.store.put_document(plain, if_version=1)
    shown = (await api.ask("PUT", f"{CHANNELS}/ops", json=channel)).json()
    assert (shown["settings"], shown["version"]) == ({"url": "***"}, 1)


REQUIRED = {
    "slack": {"token": "xoxb-1", "channel": "#ops"},
    "email": {**OAUTH, "oauth_client_secret": "k"},
    "pagerduty": {"routing_key": "k"},
    "opsgenie": {"api_key": "k"},
    "telegram": {"token": "1:k", "chat": 1},
}
URL_SETTINGS = [
    (kind.name, setting.name)
    for kind in all_kinds(apprise=False).values()
    for setting in kind.settings
    if setting.form is SettingType.URL and not setting.secret
]


@pytest.mark.parametrize(("kind", "name"), URL_SETTINGS)
async def test_a_token_in_any_url_setting_is_hidden_and_kept(api, kind, name):
    path, token = f"{CHANNELS}/ops", "x7Kq9ZpL2m"
    settings = {**REQUIRED.get(kind, {}), name: f"https://proxy.test/{token}/api"}
    channel = {"kind": kind, "settings": settings}
    shown = (await api.ask("PUT", path, json=channel, status=201)).json()
    assert shown["settings"][name] == "***"
    written_back = await api.ask("PUT", path, json={**channel, "settings": shown["settings"]})
    assert written_back.json() == shown
    assert await stored(api) == settings
    (document,) = await api.store.list_documents("default", DocumentKind.CHANNEL)
    assert token not in str(document.data)
    # Version 0.1.0 stored the URL in plain text.
    plain = {**document.data, "settings": {**shown["settings"], name: settings[name]}}
    await api.store.put_document(replace(document, data=plain), if_version=1)
    for page in (CHANNELS, path, "/api/v1/audit"):
        assert token not in (await api.ask("GET", page)).text


@pytest.mark.parametrize(
    ("kind", "url"),
    [
        ("slack", "https://slack.com/api"),
        ("opsgenie", "https://api.atlassian.com/jsm/ops/integration"),
        ("email", "https://oauth2.googleapis.com/token"),
        ("email", f"https://login.microsoftonline.com/{UUID(int=2**127 // 7)}/oauth2/v2.0/token"),
    ],
)
async def test_the_usual_urls_are_shown(api, kind, url):
    name = dict(URL_SETTINGS)[kind]
    channel = {"kind": kind, "settings": {**REQUIRED[kind], name: url}}
    response = await api.ask("PUT", f"{CHANNELS}/ops", json=channel, status=201)
    assert response.json()["settings"][name] == url


def test_a_setting_is_public_only_if_all_its_texts_are_references():
    reference = {"Authorization": "Bearer {{ secret.TOKEN }}"}
    settings = {"pure": reference, "mixed": reference | {"X-Key": "hunter2"}}
    assert without_references(settings.keys(), settings) == {"mixed"}


def test_one_mistyped_reference_among_headers_is_refused():
    written = ChannelSecrets({"headers": {"X-Team": "ops", "X-Key": "{{ secrets.KEY }}"}})
    assert [problem.field for problem in written.find_malformed()] == ["headers"]


def test_a_setting_is_not_judged_until_all_its_secrets_have_values():
    written = ChannelSecrets({"url": "{{ secret.HOST }}/{{ secret.PATH }}"})
    problem = FieldProblem(field="url", message="is no URL", code="pattern")
    assert written.hide_values([problem], {"HOST": "example.com"}) == []


async def test_the_alerting_status_counts_only_enabled_channels(api: Api) -> None:
    for name, enabled in (("ops", True), ("old", False), ("night", True)):
        channel = {"kind": "webhook", "settings": HOOK, "enabled": enabled}
        await api.ask("PUT", f"{CHANNELS}/{name}", json=channel, status=201)
    assert (await api.get("/api/v1/alerting"))["enabled_channels"] == 2
