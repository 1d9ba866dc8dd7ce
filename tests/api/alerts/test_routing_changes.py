"""Alerts go where the screen says, also after a rename, a deletion or a rule in the wrong place."""

import pytest

from tests.api.harness import JOBS

API = "/api/v1"
HOOK = {"kind": "webhook", "settings": {"url": "https://hooks.example.com/a"}}
DAILY = {"schedule": {"cron": "0 9 * * *"}}


@pytest.fixture(autouse=True)
async def channels(api):
    for name in ("ops", "db"):
        await api.ask("PUT", f"{API}/channels/{name}", status=201, json=HOOK)


async def add(api, kind, name):
    body = DAILY | ({"target": {"log": "x"}} if kind == "job" else {})
    await api.ask("PUT", f"{API}/{kind}s/{name}", status=201, json=body)


async def add_rule(api, name, **fields):
    return await api.ask("PUT", f"{API}/rules/{name}", status=201, json=fields)


@pytest.mark.parametrize("kind", ["job", "monitor"])
async def test_a_renamed_subject_keeps_its_routing_and_its_silence(api, kind):
    await add(api, kind, "dump")
    await add_rule(api, "db", when={"names": ["dump"]}, channels=["db"])
    await api.ask("POST", f"{API}/{kind}s/dump/silence", status=201, json={"duration": "4h"})
    renamed = await api.ask("PATCH", f"{API}/{kind}s/dump", json={"name": "backup"})
    assert "replaces the old one in rule db" in renamed.headers["tocsin-warning"]
    recipients = await api.get(f"{API}/{kind}s/backup/recipients")
    assert (recipients["channels"], recipients["silenced"]) == (["db"], True)
    (entry,) = (await api.get(f"{API}/audit", action="rule.update"))["items"]
    assert entry["after"]["via"] == f"{kind} backup"


@pytest.mark.parametrize(
    ("when", "monitor", "names"),
    [
        pytest.param({"names": ["a", "dump", "z"]}, None, ["a", "backup", "z"], id="in its place"),
        pytest.param({"names": ["dump*", "my-dump"]}, None, None, id="patterns and others stay"),
        pytest.param({"names": ["dump", "backup"]}, None, ["backup"], id="it is named once"),
        pytest.param({"names": ["undone/dump"]}, None, ["undone/backup"], id="its own problems"),
        pytest.param({"names": ["dump"], "kinds": ["monitor"]}, None, None, id="another kind"),
        pytest.param({"names": ["dump"]}, "dump", ["dump", "backup"], id="a monitor keeps it"),
        pytest.param({"names": ["dump"]}, "backup", None, id="it would catch a monitor"),
        pytest.param({"names": ["dump"], "kinds": ["job"]}, "backup", ["backup"], id="or not"),
    ],
)
async def test_a_rule_follows_only_the_renamed_job(api, when, monitor, names):
    await add(api, "job", "dump")
    if monitor:
        await add(api, "monitor", monitor)
    await add_rule(api, "db", when=when)
    await api.ask("PATCH", f"{JOBS}/dump", json={"name": "backup"})
    rule = await api.get(f"{API}/rules/db")
    assert (rule["when"]["names"], rule["version"]) == (names or when["names"], 2 if names else 1)


async def test_a_draft_gets_the_rule_that_waits_for_its_new_name(api):
    await add(api, "job", "draft")
    await add_rule(api, "a-muted", when={"names": ["draft"]}, channels=[])
    await add_rule(api, "db", when={"names": ["dump"]}, channels=["db"])
    await api.ask("PATCH", f"{JOBS}/draft", json={"name": "dump"})
    assert (await api.get(f"{JOBS}/dump/recipients"))["channels"] == ["db"]


async def test_a_plan_names_the_rules_that_follow_its_renames(api):
    await add(api, "monitor", "dump")
    await add_rule(api, "db", when={"names": ["dump"]})
    resources = {"monitors": [DAILY | {"name": "backup", "renamed_from": "dump"}]}
    plan = await api.ask("POST", f"{API}/plan", json={"resources": resources})
    assert "the rule db has a former name" in str(plan.json()["warnings"])


async def test_a_named_channel_is_deleted_only_by_force_and_its_users_show_that(api):
    await add_rule(api, "db", channels=["db"])
    await api.ask("PUT", f"{API}/digests/week", status=201, json={"channel": "db"})
    await api.ask("PUT", f"{API}/monitors/dump", status=201, json=DAILY | {"channels": ["db"]})
    for query in ("", "?dry_run=true"):
        refusal = (await api.ask("DELETE", f"{API}/channels/db{query}", status=409)).json()
        assert "rule db (channels), digest week (channel), monitor dump" in refusal["detail"]
    await api.ask("DELETE", f"{API}/channels/db?force=true&dry_run=true", status=204)
    assert (await api.get(f"{API}/rules/db"))["error"] is None
    await api.ask("DELETE", f"{API}/channels/db?force=true", status=204)
    for path in ("rules/db", "digests/week"):
        assert (await api.get(f"{API}/{path}"))["error"] == "the channel 'db' no longer exists"
    assert (await api.get(f"{API}/monitors/dump/recipients"))["missing_channels"] == ["db"]
    # It can still be moved, but a check of its unchanged file fails.
    await api.ask("PUT", f"{API}/rules/db", json={"channels": ["db"], "position": 1})
    await api.ask("PUT", f"{API}/rules/db", status=422, json={"channels": ["db"], "position": 1})
    await api.ask("PUT", f"{API}/rules/new", status=422, json={"channels": ["db"]})
    await api.ask("DELETE", f"{API}/channels/ops", status=204)


@pytest.mark.parametrize(
    ("first", "second", "is_hidden"),
    [
        pytest.param({}, {"tags": ["pay"]}, True, id="everything"),
        pytest.param({"names": ["*"]}, {"tags": ["pay"]}, True, id="every name"),
        pytest.param({"tags": ["pay", "db"]}, {"tags": ["pay"], "names": ["a"]}, True, id="a tag"),
        pytest.param({"names": ["db-*"]}, {"names": ["db-1", "db-eu-*"]}, True, id="a pattern"),
        pytest.param({"tags": ["pay"]}, {}, False, id="the usual order"),
        pytest.param({"tags": ["pay"]}, {"tags": ["pay", "db"]}, False, id="one more tag"),
        pytest.param({"names": ["db-*"]}, {"names": ["db-1", "web"]}, False, id="one more name"),
        pytest.param({"names": ["db-?"]}, {"names": ["db-*"]}, False, id="a wider pattern"),
        pytest.param({"kinds": ["job"]}, {"names": ["a"]}, False, id="it may be a monitor"),
    ],
)
async def test_a_rule_that_an_earlier_one_hides_says_so(api, first, second, is_hidden):
    await add_rule(api, "first", when=first)
    saved = await add_rule(api, "second", when=second, position=1)
    error = "it never applies, because the earlier rule 'first' matches all that it selects"
    listed = [rule["error"] for rule in (await api.get(f"{API}/rules"))["items"]]
    assert listed == [None, error if is_hidden else None]
    assert ("never applies" in saved.headers.get("tocsin-warning", "")) == is_hidden


async def test_a_channel_that_only_a_hidden_rule_names_gives_that_reason(api):
    await add_rule(api, "all", remind="1h")
    await add_rule(api, "db", when={"tags": ["db"]}, channels=["db"], position=1)
    reason = (await api.get(f"{API}/channels/db"))["unselected"]
    assert reason == "the rule db names it, but the earlier rule all hides that one"


async def test_every_way_to_save_a_rule_that_hides_another_warns(api):
    await add_rule(api, "pay", when={"tags": ["pay"]}, position=1)
    created = await api.ask("POST", f"{API}/rules", status=201, json={"name": "all"})
    assert "the rule pay never applies" in created.headers["tocsin-warning"]
    await api.ask("PUT", f"{API}/rules/all", json={"enabled": False})
    assert (await api.get(f"{API}/rules/pay"))["error"] is None
    plan = await api.ask("POST", f"{API}/plan", json={"resources": {"rules": [{"name": "all"}]}})
    assert "the rule pay never applies" in str(plan.json()["warnings"])


@pytest.mark.parametrize(
    ("first", "second", "part"),
    [
        pytest.param({"kinds": ["monitor"]}, {"tags": ["pay"]}, "monitors", id="a kind"),
        pytest.param(
            {"tags": ["pay"]}, {"tags": ["db", "pay"]}, "anything with the tag pay", id="a tag"
        ),
        pytest.param(
            {"kinds": ["job"], "names": ["db-*"]},
            {"names": ["web", "db-1"]},
            "jobs named db-1",
            id="a name of one kind",
        ),
        pytest.param({"tags": ["pay"]}, {"kinds": ["job"]}, None, id="the usual order"),
        pytest.param({"kinds": ["job"]}, {}, None, id="a rule for the rest"),
        pytest.param({"tags": ["pay"]}, {"tags": ["db"]}, None, id="another tag"),
        pytest.param({"kinds": ["job"]}, {"kinds": ["monitor"], "tags": ["a"]}, None, id="no job"),
        pytest.param({}, {"tags": ["pay"]}, None, id="the error says that all is hidden"),
    ],
)
async def test_a_rule_says_which_part_an_earlier_one_hides(api, first, second, part):
    await add_rule(api, "first", when=first)
    saved = await add_rule(api, "second", when=second, position=1)
    note = f"does not apply to {part}, which the earlier rule 'first' matches"
    listed = [rule["notes"] for rule in (await api.get(f"{API}/rules"))["items"]]
    assert listed == [[], [f"it {note}"] if part else []]
    assert (note in saved.headers.get("tocsin-warning", "")) == bool(part)


@pytest.mark.parametrize(
    ("named", "disabled", "notifies", "note"),
    [
        pytest.param(["db"], [], ["db"], None, id="an enabled channel"),
        pytest.param([], ["db"], [], None, id="nobody on purpose"),
        pytest.param(["db"], ["db"], ["ops"], "its alerts go to ops", id="the fallback"),
        pytest.param(["db", "ops"], ["db"], ["ops"], "its alerts go to ops", id="the other one"),
        pytest.param(["db"], ["db", "ops"], [], "its alerts go to nobody", id="no channel is left"),
    ],
)
async def test_a_rule_says_where_its_alerts_go(api, named, disabled, notifies, note):
    await add_rule(api, "db", channels=named)
    for name in disabled:
        await api.ask("PUT", f"{API}/channels/{name}", json=HOOK | {"enabled": False})
    rule = await api.get(f"{API}/rules/db")
    notes = [f"{note}, because db is disabled"] if note else []
    assert (rule["notifies"], rule["notes"]) == (notifies, notes)
    read = {name: rule[name] for name in ("channels", "notifies", "escalates_to", "notes")}
    await api.ask("PUT", f"{API}/rules/db", status=200, json=read)
    refusal = await api.ask("PUT", f"{API}/rules/db", status=422, json={"notifies": notifies})
    assert "is read-only" in refusal.json()["detail"]


async def test_a_rule_says_where_it_escalates_without_its_channel(api):
    await add_rule(api, "db", escalate={"after": "1h", "channels": ["db"]})
    await api.ask("DELETE", f"{API}/channels/db?force=true", status=204)
    rule = await api.get(f"{API}/rules/db")
    assert rule["escalates_to"] == ["ops"]
    assert rule["notes"] == ["it escalates to ops, because db is deleted"]
