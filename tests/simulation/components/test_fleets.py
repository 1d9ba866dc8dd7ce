"""Hosts that go away."""

from asyncio import sleep

import pytest

from tests.simulation.components.sources import Instance, alerted, healths, report
from tests.support.stories.installation import MINUTE, STORES, simulate
from tocsin.domain.sources import entries as removals

RETIRE = {"kind": "host", "instance": "last", "retired": True}


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_retired_host_raises_no_alert_and_is_watched_again_if_it_returns(store, monkeypatch):
    async def story(site):
        host = Instance(site, "v1", "a", "b")
        await sleep(10)
        host.on = False
        await report(site, "b", "failed")
        await sleep(5)
        await site.api("PUT", "/sources/shop", RETIRE)
        await site.deployment.skip(11 * MINUTE)
        await sleep(3 * MINUTE)
        assert await healths(site) == {"a": "paused", "b": "paused"}
        assert alerted(site) == [["shop.b"]]
        assert all(incident["closed_at"] for incident in await site.incidents())

        Instance(site, "v2", "a", "b")
        await sleep(MINUTE + 20)
        assert await healths(site) == {"a": "up", "b": "up"}
        assert (await site.api("GET", "/sources/shop"))["status"] == "online"

    monkeypatch.setattr(removals, "ESTABLISHED_AFTER", 0)
    simulate(story, store)
