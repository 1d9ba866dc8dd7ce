"""What each request of an adapter changes in its source, and what it is told."""

from dataclasses import replace

import pytest

from tests.api.sources.inventories import LOAD, MONITORS, SHOP, entry, healths, inventory
from tests.support.build import DAY, MINUTE, NOW, SECOND
from tocsin.domain.errors import CapacityExceeded, InvalidInput
from tocsin.services.common.scope import CallerScope
from tocsin.services.sources import service


@pytest.fixture
def put(api):
    async def put(*entries, name="shop", namespace="default", **fields):
        sources = api.context.services.sources.with_scope(CallerScope(namespace=namespace))
        return await sources.put(name, inventory(**{"entries": list(entries) or None} | fields))

    return put


@pytest.mark.parametrize(
    ("sent", "interval"), [("1s", SECOND), ("10m", 10 * MINUTE), (None, 15 * SECOND)]
)
async def test_the_latest_request_sets_the_kind_and_interval(put, sent, interval):
    await put(digest="a", interval="1m")
    source = (await put(digest="a", interval=sent, kind="sidekiq")).source
    assert (source.kind, source.interval) == ("sidekiq", interval)


@pytest.mark.parametrize("interval", ["999ms", "601s"])
async def test_an_interval_beyond_its_bounds_is_refused(put, interval):
    with pytest.raises(InvalidInput, match="interval"):
        await put(digest="a", interval=interval)


async def test_a_cursor_stays_until_another_is_sent(put):
    stored = [(await put(digest="a", cursor=sent)).source.cursor for sent in ("1", None, "2", "")]
    assert stored == ["1", "1", "2", ""]


async def test_an_older_instance_changes_no_setting_and_is_not_asked_for_entries(put):
    await put(digest="a")
    await put(digest="b", instance="v2", cursor="new")
    old = await put(entry(), digest="a", cursor="old", error="broken")
    assert (old.source.cursor, old.source.error) == ("new", None)
    assert (old.leading, old.entries_needed, old.monitors) == (False, False, {"load": "shop.load"})
    assert not (await put()).entries_needed


async def test_an_error_is_one_masked_line_and_ends_when_it_is_no_longer_sent(put):
    message = (await put(error="cannot\n  reach redis://app:hunter2@broker/0")).source.error.message
    assert message.startswith("cannot reach redis://")
    assert "hunter2" not in message
    assert (await put(digest="a", error="slow")).source.error.message == "slow"
    assert (await put(digest="a")).source.error is None


async def test_an_instance_that_sends_only_an_error_does_not_lead(put):
    await put(digest="a")
    assert not (await put(instance="v2", error="no access")).leading


async def test_only_the_stored_digest_confirms_the_monitors(api, put):
    await put(entry(), digest="a")
    api.clock.now += SECOND
    assert (await put(digest="b")).source.confirmed_at == NOW
    assert (await put(digest="a")).source.confirmed_at == NOW + SECOND


async def test_each_namespace_has_its_own_limit_of_sources(put, monkeypatch):
    monkeypatch.setattr(service, "MAX_DOCUMENTS", 2)
    await put(digest="a", namespace="team")
    for name in ("first", "second", "first"):
        await put(digest="a", name=name)
    with pytest.raises(CapacityExceeded):
        await put(digest="a", name="third")


async def test_a_source_counts_and_deletes_only_its_own_monitors(api, put):
    sources = api.context.services.sources
    shop = (await put(entry(), entry("mail"))).source
    await put(entry(), name="shop2")
    await put(entry(), namespace="team")
    await api.ask("POST", MONITORS, status=201, json={"name": "shop.manual"})
    assert (await sources.count_monitors(shop)).total == 2
    await sources.delete("shop")
    assert set(await healths(api)) == {"shop.manual", "shop2.load"}
    assert (await sources.count_monitors(replace(shop, namespace="team"))).total == 1


@pytest.mark.parametrize("key", ["load", "mail"])
async def test_one_awaited_monitor_prevents_the_deletion_of_all(api, put, key):
    await put(entry(), entry("mail"))
    await api.create(after=[{"monitor": f"shop.{key}"}])
    await api.ask("DELETE", SHOP, status=409)
    assert len(await healths(api)) == 2


async def test_entries_are_needed_when_the_first_retention_ends(api, put):
    await put(entry(), entry("first"), entry("second"))
    await put(entry(), entry("second"))
    api.clock.now += 2 * DAY
    await put(entry(), digest="a")
    api.clock.now = NOW + 30 * DAY - 1
    assert not (await put(digest="a")).entries_needed
    api.clock.now += 1
    assert (await put(digest="a")).entries_needed
    await put(entry())
    assert set(await healths(api)) == {"shop.load", "shop.second"}


async def test_an_overridden_field_is_named_and_read_again_after_ten_minutes(api, put):
    await put(entry())
    await api.ask("PATCH", LOAD, json={"grace": "9m"})
    contact = await put(entry("mail"), entry(grace="2m"))
    assert contact.ignored_fields == ["entries.1.grace"]
    assert contact.source.inventory.review_at == NOW + 10 * MINUTE


async def test_the_first_of_two_entries_with_one_key_counts(api, put):
    stored = (await put(entry(every="1h"), entry(every="2h"))).source.inventory
    assert (stored.size, [warning.key for warning in stored.warnings]) == (1, ["load"])
    assert (await api.get(LOAD))["schedule"]["every"] == "1h"


async def test_an_edit_by_the_source_gets_a_version_and_an_audit_entry(api, put):
    await put(entry())
    await put(entry(every="2h"))
    assert (await api.get(LOAD))["version"] == 2
    (edit,) = (await api.get("/api/v1/audit", action="monitor.update"))["items"]
    assert ("1h" in str(edit["before"]), "2h" in str(edit["after"])) == (True, True)


async def test_a_source_removes_its_own_tag_but_not_one_that_a_user_had_set(api, put):
    await put(entry())
    await api.ask("PATCH", LOAD, json={"tags": ["source:shop", "shared", "mine"]})
    await put(entry(tags=["shared", "theirs"]))
    await put(entry())
    assert set((await api.get(LOAD))["tags"]) == {"source:shop", "shared", "mine"}
