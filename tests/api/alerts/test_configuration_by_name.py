"""Creating channels, rules, silences and boards by name."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk

SLACK = {"kind": "slack", "settings": {"token": "xoxb-1", "channel": "#ops"}}
BODIES = {
    "channels": SLACK,
    "rules": {"failures": 2},
    "silences": {},
    "boards": {"channel": "chat"},
}


@pytest.mark.parametrize("kind", BODIES)
async def test_post_creates_and_never_replaces(api, kind):
    await api.ask("PUT", "/api/v1/channels/chat", json=SLACK, status=201)
    path, body = f"/api/v1/{kind}", {"name": "ops", **BODIES[kind]}
    await api.ask("POST", f"{path}?dry_run=true", json=body, status=201)
    created = await api.ask("POST", path, json=body, status=201)
    again = await api.ask("POST", path, json={**body, "enabled": False}, status=409)
    assert again.json()["code"] == "name_taken"
    assert await api.get(created.headers["Location"]) == created.json()

    assert (await api.ask("PUT", f"{path}/ops", json=body)).json() == created.json()
    assert await api.problems("PUT", f"{path}/other", json=body) == [("name", "conflict")]
    for name, code in ((None, "required"), ([], "type"), ("A B", "pattern")):
        assert await api.problems("POST", path, json={**body, "name": name}) == [("name", code)]
    assert await api.problems("POST", path, json=[]) == [("", "type")]


@pytest.mark.parametrize("kind", [*BODIES, "monitors"])
async def test_if_match_rejects_a_stale_version_and_never_creates(api, kind):
    await api.ask("PUT", "/api/v1/channels/chat", json=SLACK, status=201)
    path, body = f"/api/v1/{kind}/ops", BODIES.get(kind, {})
    change = {"title": "new"} if kind == "monitors" else {"enabled": False}
    first = {"If-Match": '"1"'}
    await api.ask("PUT", path, json=body, headers=first, status=412)
    await api.ask("PUT", path, json=body, status=201)
    await api.ask("PUT", path, json=body | change, headers=first, status=200)
    for method in ("PUT", "PATCH") if kind == "monitors" else ("PUT",):
        stale = await api.ask(method, path, json=body, headers=first, status=412)
        assert stale.json()["code"] == "version_mismatch"
    assert (await api.get(path))["version"] == 2


async def test_a_rule_keeps_settings_that_are_empty_or_zero(api):
    await AlertDesk(api.store).open()
    fields = {
        "channels": [],
        "recovered": False,
        "skipped_percent": 0,
        "enabled": False,
        "escalate": {"after": "0s", "channels": ["ops"]},
    }
    await api.ask("PUT", "/api/v1/rules/quiet", status=201, json=fields)
    assert fields.items() <= (await api.get("/api/v1/rules/quiet")).items()


async def test_every_channel_of_a_rule_must_exist_in_its_namespace(api):
    await AlertDesk(api.store).open()
    for namespace, names in (("default", ["ops", "typo"]), ("shop", ["ops"])):
        body = {"channels": names, "escalate": {"after": "1h", "channels": names}}
        problems = await api.problems("PUT", f"/api/v1/rules/db?namespace={namespace}", json=body)
        assert dict(problems) == dict.fromkeys(("channels", "escalate.channels"), "unknown_channel")
