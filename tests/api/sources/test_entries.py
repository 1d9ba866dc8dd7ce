"""What an entry's optional fields, and a user's changes, do to its monitor."""

import pytest

from tests.api.access.callers import guarded
from tests.api.monitors.single_monitor import SYNC, ping_url
from tests.api.sources.inventories import LOAD, SHOP, entry, healths, send, send_digest
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND
from tocsin.domain.instant import format_instant
from tocsin.domain.sources.deadlines import mark_unknown


async def test_a_failed_last_run_alerts_at_discovery_and_not_after_a_success(api):
    last = {"status": "failed", "at": format_instant(NOW + DAY), "message": "disk full"}
    entries = entry(last_run=last), entry("other")
    await send(api, *entries)
    [failed] = (await api.get("/api/v1/incidents/1"))["subjects"]
    assert (failed["name"], failed["error"]) == ("shop.load", "disk full")
    api.clock.now += SECOND
    await api.ask("POST", f"{LOAD}/reports", status=202, json={"status": "succeeded"})
    await send(api, *entries)
    assert await healths(api) == {"shop.load": "up", "shop.other": "new"}


async def test_the_schedulers_limits_outlast_a_users_edit(api):
    await send(api, entry(max_wait="3m", max_duration="4h"))
    await api.ask("PATCH", LOAD, json={"owner": "me"})
    spec = (await api.store.find_monitor("default", "shop.load")).monitor.spec
    assert (spec.max_wait, spec.max_duration) == (3 * MINUTE, 4 * HOUR)


async def test_a_title_from_the_source_follows_its_entry(api):
    for fields, title in (({"title": "Old"}, "Old"), ({"title": "New"}, "New"), ({}, "load")):
        await send(api, entry(**fields))
        assert (await api.get(LOAD))["title"] == title


async def test_an_untranslatable_entry_warns_until_it_is_paused_and_is_then_read_again(api):
    entries = {"key": "load", "problem": "solar schedule"}, entry("other")
    for _ in range(2):
        await send(api, *entries)
        assert len((await api.get(SHOP))["warnings"]) == 1
    await api.ask("POST", f"{LOAD}/pause")
    await send(api, *entries, digest="1")
    assert (await api.get(SHOP))["warnings"] == []
    api.clock.now += 10 * MINUTE
    assert (await send_digest(api, "1"))["entries_needed"]


async def test_a_source_keeps_twenty_warnings(api):
    await send(api, *({"key": str(number), "problem": "solar schedule"} for number in range(21)))
    assert len((await api.get(SHOP))["warnings"]) == 20


async def test_a_users_pause_can_be_withdrawn_while_the_entry_is_disabled(api):
    await send(api, entry(enabled=False))
    for action in ("pause", "resume"):
        assert (await api.ask("POST", f"{LOAD}/{action}")).json()["health"] == "paused"
    await send(api, entry())
    assert await healths(api) == {"shop.load": "unknown"}


async def test_the_monitor_of_a_removed_entry_can_be_deleted(api):
    await send(api, entry(), entry("other"))
    await send(api, entry("other"), complete=True)
    await api.ask("DELETE", LOAD, status=204)


@pytest.mark.parametrize(("is_same_key", "source"), [(True, "shop"), (False, None)])
async def test_a_source_adopts_only_the_untagged_monitors_that_its_key_has_reported(
    store, is_same_key, source
):
    async with guarded(store) as server:
        client = server.api.client if is_same_key else await server.of(role="operator")
        await client.post(f"{LOAD}/reports", json={"status": "succeeded", "monitor": {}})
        await send(server.api, entry())
    assert (await store.find_monitor("default", "shop.load")).monitor.source == source


async def test_a_silent_source_leaves_a_monitor_alone_that_only_has_its_tag(api):
    await send(api, entry())
    await ping_url(api, tags=["source:shop"])
    for path in (LOAD, SYNC):
        await api.ask("POST", f"{path}/reports", status=202, json={"status": "succeeded"})
    source = await api.store.find_source("default", "shop")
    await api.store.update_source_states(source, mark_unknown, after=None, now=NOW + MINUTE)
    assert await healths(api) == {"shop.load": "unknown", "sync": "up"}
