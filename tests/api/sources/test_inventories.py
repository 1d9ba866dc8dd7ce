"""What a source's inventory makes of its monitors."""

import pytest

from tests.api.databases import ON_EACH_DATABASE
from tests.api.harness import serving
from tests.api.sources.inventories import (
    LOAD,
    MONITORS,
    SHOP,
    entry,
    healths,
    inventory,
    send,
    send_digest,
)
from tests.project.manual.pages import ROOT, blocks
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.domain.instant import SECOND, format_instant
from tocsin.domain.sources.names import monitor_name

pytestmark = ON_EACH_DATABASE
MANUAL = ROOT / "docs/monitoring/adapters.md"
UNCHANGED = {"created": 0, "updated": 0, "removed": 0}


async def test_each_entry_is_a_monitor_before_its_first_run(api):
    keys = ["load", "Close books", "close books", "日次", "x" * 500]
    response = await send(api, *map(entry, keys))
    names = response["monitors"]
    assert (names["load"], names["Close books"]) == ("shop.load", "shop.close-books-b982e1ea")
    assert await healths(api) == dict.fromkeys(names.values(), "new")
    assert (len(set(names.values())), response["changes"]["created"]) == (5, 5)
    books = await api.get(f"{MONITORS}/{names['Close books']}")
    assert (books["title"], books["tags"], books["source"]) == (keys[1], ["source:shop"], "shop")
    assert books["due_at"] == format_instant(NOW + HOUR)
    (listed,) = (await api.get("/api/v1/sources"))["items"]
    assert listed == await api.get(SHOP)
    assert listed["health"]["new"] == 5
    assert (listed["status"], listed["entries"], listed["instances"]) == ("online", 5, ["v1"])


async def test_an_unchanged_inventory_rewrites_no_monitor(api, monkeypatch):
    entries = [entry(tags=["a"]), entry("off", enabled=False), entry("bad", "never")]
    await send(api, *entries, entry("old"))
    await send(api, *entries, digest="d")
    audit = await api.get("/api/v1/audit")
    monkeypatch.setattr(api.store, "save_source_monitors", None)
    api.clock.now += MINUTE
    assert (await send(api, *entries, digest="d", instance="v2"))["changes"] == UNCHANGED
    assert not (await send_digest(api, "d", instance="v2"))["entries_needed"]
    assert (await send_digest(api, "other", instance="v2"))["entries_needed"]
    assert await api.get("/api/v1/audit") == audit


async def test_the_settings_of_users_survive_and_those_of_the_source_cannot_be_edited(api):
    await send(api, entry(owner="data", tags=["old"]))
    mine = {"grace": "9m", "channels": [], "title": "Load", "tags": ["mine"]}
    await api.ask("PATCH", LOAD, json=mine)
    for patch in ({"owner": "me"}, {"schedule": None}, {"name": "other"}):
        assert await api.problems("PATCH", LOAD, json=patch) == [(*patch, "read_only")]
    await api.ask("DELETE", LOAD, status=409)
    report = {"status": "started", "monitor": {"tags": ["source:shop"], "grace": "1m"}}
    await api.ask("POST", f"{LOAD}/reports", status=202, json=report)
    await send(api, entry(every="2h", tags=["new"]))
    found = await api.get(LOAD)
    assert {name: found[name] for name in mine} == mine | {"tags": ["source:shop", "new", "mine"]}
    assert (found["schedule"]["every"], found["owner"]) == ("2h", None)


@pytest.mark.slow(except_for=["title-A-B-sqlite"])
@pytest.mark.parametrize(
    ("name", "mine", "sent"),
    [
        ("channels", ["pager"], []),
        ("grace", "9m", "1h"),
        ("grace", "9m", "9m"),
        ("title", "A", "B"),
    ],
)
async def test_a_source_takes_a_field_only_after_the_user_has_cleared_it(api, name, mine, sent):
    await send(api, entry())
    await api.ask("PATCH", LOAD, json={name: mine, "tags": ["shared"]})
    for fields in ({name: sent, "tags": ["shared"]}, {}, {name: sent}):
        assert (await send(api, entry(**fields), digest="d"))["warnings"] == []
        found = await api.get(LOAD)
        assert (found[name], found["tags"]) == (mine, ["source:shop", "shared"])
    await api.ask("PATCH", LOAD, json={name: None})
    api.clock.now += 10 * MINUTE
    assert (await send_digest(api, "d"))["entries_needed"]
    await send(api, entry(**{name: sent}))
    assert (await api.get(LOAD))[name] == sent


async def test_a_source_replaces_what_only_a_report_has_set(api):
    report = {"status": "started", "monitor": {"tags": ["source:shop"], "grace": "1m"}}
    await api.ask("POST", f"{LOAD}/reports", status=202, json=report)
    await send(api, entry(grace="5m"))
    assert (await api.get(LOAD))["grace"] == "5m"


@pytest.mark.slow(except_for=["None-removed-sqlite"])
@pytest.mark.parametrize("inactive", [[entry(enabled=False)], []], ids=["disabled", "removed"])
@pytest.mark.parametrize("user", [None, "before", "meanwhile"])
async def test_an_inactive_entry_is_paused_and_a_users_pause_outlasts_that(api, inactive, user):
    until = format_instant(NOW + DAY)
    await send(api, entry())
    if user == "before":
        await api.ask("POST", f"{LOAD}/pause", json={"until": until})
    await send(api, entry("other"), *inactive)
    if user is None:
        await api.ask("POST", f"{LOAD}/resume", status=409)
    if user == "meanwhile":
        await api.ask("POST", f"{LOAD}/pause", json={"until": until})
    found = await api.get(LOAD)
    assert (found["health"], found["paused_until"]) == ("paused", None)
    await send(api, entry())
    found = await api.get(LOAD)
    assert (found["status"], found["paused_until"]) == (
        ("paused", until) if user else ("active", None)
    )


async def test_an_empty_inventory_removes_nothing(api):
    await send(api, entry())
    assert (await send(api))["changes"] == UNCHANGED
    assert await healths(api) == {"shop.load": "new"}


async def test_retention_deletes_a_removed_entry(api):
    await send(api, entry(), entry("old"))
    await send(api, entry(), digest="d")
    api.clock.now += 29 * DAY
    assert not (await send_digest(api, "d"))["entries_needed"]
    api.clock.now += DAY
    assert (await send_digest(api, "d"))["entries_needed"]
    assert not (await send(api, entry(), digest="d"))["entries_needed"]
    assert list(await healths(api)) == ["shop.load"]


@pytest.mark.slow(except_for=["fields8-a.b-True-sqlite", "fields5-tags-True-sqlite"])
@pytest.mark.parametrize(
    ("fields", "word", "scheduled"),
    [
        ({"schedule": {"cron": "*/90 22-2 30 2 x"}}, "schedule", False),
        ({"schedule": "@reboot"}, "schedule", False),
        ({"schedule": {"cron": "0 9 * * *", "calendar": "none"}}, "calendar", False),
        ({"schedule": None, "problem": "solar\nschedule"}, "solar schedule", False),
        ({"grace": "soon"}, "grace", True),
        ({"tags": "a"}, "tags", True),
        ({"tags": [{}]}, "tags", True),
        ({"colour": "red"}, "colour", True),
        ({"a.b": 1}, "a.b", True),
        ({"ping_id": "0" * 32}, "ping_id", True),
    ],
)
async def test_no_entry_is_refused(api, fields, word, scheduled):
    response = await send(api, entry() | fields)
    assert word in response["warnings"][0]["message"]
    assert (await api.get(SHOP))["warnings"] == response["warnings"]
    failed = await api.ask("POST", f"{LOAD}/reports", status=202, json={"status": "failed"})
    assert (failed.json()["health"], bool(failed.json()["schedule"])) == ("down", scheduled)
    assert (await send(api, entry()))["warnings"] == []


async def test_the_newest_live_instance_defines_the_inventory(api):
    async def old(**fields):
        return await send(api, entry(), digest="old", cursor="old", **fields)

    await old()
    await send(api, entry(every="2h"), instance="v2", digest="new", cursor="new")
    api.clock.now += 45 * SECOND
    response = await old()
    assert (response["leading"], response["changes"], response["cursor"]) == (
        False,
        UNCHANGED,
        "new",
    )
    api.clock.now += SECOND
    assert (await send_digest(api, "old"))["entries_needed"]
    assert (await old())["changes"]["updated"] == 1


async def test_an_old_instance_that_returns_first_from_an_outage_does_not_lead(api):
    await send(api, entry())
    await send(api, entry(every="2h"), instance="v2")
    api.clock.now += 2 * HOUR
    assert not (await send(api, entry()))["leading"]
    api.clock.now += MINUTE
    assert (await send(api, entry()))["leading"]


async def test_a_lookup_returns_the_cursor_and_changes_nothing(api):
    assert (await send_digest(api, None))["status"] == "new"
    await api.ask("GET", SHOP, status=404)
    await send(api, entry(), cursor="42")
    api.clock.now += MINUTE
    response = await send_digest(api, None, instance="v2")
    assert (response["cursor"], response["status"]) == ("42", "silent")
    api.clock.now += 3 * MINUTE
    assert (await api.get(SHOP))["status"] == "offline"


async def test_only_a_monitor_with_the_tag_is_adopted(api):
    report = {"status": "failed", "monitor": {"tags": ["source:shop"]}}
    await api.ask("POST", f"{LOAD}/reports", status=202, json=report)
    await api.ask("PUT", f"{MONITORS}/shop.mine", status=201, json={})
    response = await send(api, entry(), entry("mine"), entry(every="2h"))
    assert [warning["key"] for warning in response["warnings"]] == ["load", "mine"]
    load, mine = await api.get(LOAD), await api.get(f"{MONITORS}/shop.mine")
    assert (load["source"], load["health"], load["schedule"]["every"]) == ("shop", "down", "1h")
    assert (mine["source"], mine["schedule"]) == (None, None)
    for has_source, expected in ((True, load), (False, mine)):
        assert (await api.get(MONITORS, has_source=has_source))["items"] == [expected]
    await api.ask("DELETE", SHOP, status=204)
    assert list(await healths(api)) == ["shop.mine"]
    actions = [item["action"] for item in (await api.get("/api/v1/audit"))["items"]]
    assert actions[:4] == ["source.delete", "monitor.delete", "monitor.update", "source.create"]


async def test_entries_beyond_the_limit_of_monitors_are_added_once_there_is_room(store):
    async with serving(store, max_monitors=2) as api:
        await api.ask("PUT", f"{MONITORS}/other", status=201, json={})
        (warning,) = (await send(api, entry(), entry("more"), digest="d"))["warnings"]
        assert (warning["key"], "TOCSIN_MAX_MONITORS" in warning["message"]) == ("more", True)
        await api.ask("DELETE", f"{MONITORS}/other", status=204)
        api.clock.now += 10 * MINUTE
        assert (await send_digest(api, "d"))["entries_needed"]
        assert (await send(api, entry(), entry("more")))["warnings"] == []


async def test_an_edit_of_a_calendar_keeps_a_monitor_with_its_source(api):
    await api.ask("PUT", "/api/v1/calendars/office", status=201, json={})
    await send(api, {"key": "load", "schedule": {"cron": "0 9 * * *", "calendar": "office"}})
    await api.ask("PUT", "/api/v1/calendars/office", json={"weekend": ["mon"]})
    found = await api.get(LOAD)
    assert (found["source"], found["schedule"]["calendar"]) == ("shop", "office")


@pytest.mark.parametrize(
    ("name", "body", "field"),
    [
        ("a.b", inventory(), "name"),
        ("shop", inventory({}), "entries.0.key"),
        ("shop", inventory(interval="1h"), "interval"),
        ("shop", {"kind": "celery"}, "instance"),
    ],
)
async def test_an_invalid_request_creates_no_source(api, name, body, field):
    assert (await api.problems("PUT", f"/api/v1/sources/{name}", json=body))[0][0] == field
    assert (await api.get("/api/v1/sources"))["items"] == []


@pytest.mark.parametrize("key", ["a", "a.", "A b", "日次", "x" * 95, "x" * 96])
def test_the_manual_computes_the_same_names(key):
    (code,) = [text for name, text in blocks(MANUAL.read_text("utf-8")) if name == "python"]
    exec(code, defined := {})  # the project's own manual
    assert defined["monitor_name"]("shop", key) == monitor_name("shop", key)


@pytest.mark.parametrize("is_known", [False, True])
async def test_a_run_that_waits_at_discovery_keeps_its_due_time(api, is_known):
    if is_known:
        await send(api, entry())
    due = format_instant(NOW - MINUTE)
    await send(api, entry(last_run={"status": "waiting", "at": due}))
    assert (await api.get(LOAD))["due_at"] == due


async def test_a_key_of_any_length_has_the_name_that_workers_compute(api):
    keys = ["x" * 600 + end for end in "ab"]
    await send(api, *map(entry, keys))
    assert (await healths(api)).keys() == {monitor_name("shop", key) for key in keys}


async def test_a_monitor_keeps_its_name_when_its_key_loses_the_arguments(api):
    (name,) = (await send(api, entry("load('token')")))["monitors"].values()
    for _ in range(2):
        await send(api, entry("load #1", former_hash=name[-8:]))
    report = {"status": "failed", "environment": "a", "monitor": {"tags": ["source:shop"]}}
    path = f"{MONITORS}/{monitor_name('shop', 'load #1')}/reports"
    assert (await api.ask("POST", path, status=202, json=report)).json()["title"] == "load #1"
    assert await healths(api) == {name: "down"}


@pytest.mark.parametrize("remedy", ["pause", "schedule"])
async def test_a_user_can_settle_an_untranslatable_entry(api, remedy):
    solar = {"key": "load", "problem": "solar"}
    assert (await send(api, solar))["warnings"]
    if remedy == "pause":
        await api.ask("POST", f"{LOAD}/pause", json={})
    else:
        await api.ask("PATCH", LOAD, json={"schedule": {"every": "24h"}})
    for _ in range(2):
        assert (await send(api, solar))["warnings"] == []
    assert bool((await api.get(LOAD))["due_at"]) == (remedy == "schedule")
