"""Sources and bulk changes of their monitors, on each store."""

import pytest

from tests.api.harness import serving
from tests.api.sources.inventories import MONITORS, SHOP, entry, healths, send
from tests.support.build import MINUTE
from tocsin.domain.errors import Conflict
from tocsin.domain.sources.contacts import begin_inventory
from tocsin.domain.sources.deadlines import mark_unknown, restore_health
from tocsin.store.port.sources import MonitorBatch


async def test_monitors_are_added_changed_marked_and_deleted_in_batches(store, monkeypatch):
    monkeypatch.setattr("tocsin.services.sources.inventory.BATCH", 2)
    monkeypatch.setattr("tocsin.store.sql.sources.store.CHUNK", 2)

    async def update_states(change):
        source, after = await store.find_source("default", "shop"), None
        api.clock.now += MINUTE
        while after := await store.update_source_states(
            source, change, after=after, now=api.clock.now
        ):
            pass
        return list((await healths(api)).values())

    async with serving(store) as api:
        for name in ("shop-2.a", "shop_2"):
            await api.ask("PUT", f"{MONITORS}/{name}", status=201, json={})
        await send(api, *map(entry, "abcd"))
        response = await send(api, entry("a"), entry("b", "2h"), entry("c"), entry("e"))
        assert response["changes"] == {"created": 1, "updated": 1, "removed": 1}
        for key in "abc":
            path = f"{MONITORS}/shop.{key}/reports"
            await api.ask("POST", path, status=202, json={"status": "succeeded"})
        assert await update_states(mark_unknown) == [
            "new",
            *["unknown"] * 3,
            "paused",
            "new",
            "new",
        ]
        assert await update_states(restore_health) == ["new", *["up"] * 3, "paused", "new", "new"]
        assert len((await api.get(MONITORS, has_source=False))["items"]) == 2
        await api.ask("DELETE", SHOP, status=204)
        assert (list(await healths(api)), await store.list_sources(None)) == (
            ["shop-2.a", "shop_2"],
            [],
        )


async def test_a_newer_inventory_stops_the_previous_one(store):
    async with serving(store) as api:
        await send(api, entry())
    (previous,) = await store.list_sources("default")
    await store.change_source("default", "shop", begin_inventory)
    with pytest.raises(Conflict):
        await store.save_source_monitors(previous, MonitorBatch(), now=0, limit=10)
    with pytest.raises(Conflict):
        await store.delete_source(previous)
