"""Warnings about API keys that expire. Each story begins on 12 January 2027."""

from asyncio import sleep
from functools import partial

import pytest

from tests.support.stories.installation import MINUTE, Installation, simulate
from tocsin.services.access.random_secrets import new_key_secret
from tocsin.store.sql.store import SqlStore

HOUR = 60 * MINUTE
DAY = 24 * HOUR


def simulate_with_keys(story):
    site, key = Installation("sqlite"), new_key_secret()[0]
    site.api = partial(site.api, key=key)
    simulate(story, site=site, auth="on", bootstrap_key=key)


async def add_key(site, name, lifetime, namespace="default"):
    body = {"name": name, "role": "viewer", "namespace": namespace, "expires_in": lifetime}
    return (await site.api("POST", "/keys", body))["key"]


@pytest.mark.slow
def test_a_key_in_use_warns_its_namespace_until_it_is_revoked():
    async def story(site):
        await site.add_channel("team", "shop")
        key = await add_key(site, "ci", "90d", "shop")
        await site.fast_forward(75 * DAY)
        for hours, expected in ((1, []), (24, [("key_expiring", False)])):
            await site.api("GET", "/jobs", namespace="shop", key=key)
            await site.fast_forward(hours * HOUR)
            found = await site.problems("shop")
            assert [(problem["kind"], problem["critical"]) for problem in found] == expected
        assert (site.events("team"), site.events()) == (["opened"], [])
        key_id = found[0]["remedy"].partition("keys revoke ")[2].partition("`")[0]
        await site.api("DELETE", f"/keys/{key_id}")
        await sleep(MINUTE)
        assert await site.problems("shop") == []

    simulate_with_keys(story)


def test_the_expiry_of_a_key_is_no_recovery():
    async def story(site):
        key = await add_key(site, "ci", "90d")
        await site.fast_forward(89 * DAY)
        await site.api("GET", "/jobs", key=key)
        await site.fast_forward(2 * DAY)
        assert ["expired at" in problem["cause"] for problem in await site.problems()] == [True]
        await site.fast_forward(7 * DAY)
        assert await site.problems() == []
        [incident] = await site.incidents()
        assert incident["closing"] not in {None, "recovered"}

    simulate_with_keys(story)


@pytest.mark.slow
def test_short_lived_and_unused_keys_cause_no_warning():
    async def story(site):
        await add_key(site, "never-used", "90d")
        await site.api("GET", "/jobs", key=await add_key(site, "abandoned", "90d"))
        await site.fast_forward(88 * DAY)
        key = await add_key(site, "restore", "24h")
        await site.fast_forward(23 * HOUR)
        await site.api("GET", "/jobs", key=key)
        await site.fast_forward(HOUR / 2)
        assert await site.incidents() == []

    simulate_with_keys(story)


@pytest.mark.slow
def test_an_idle_node_rarely_reads_the_keys(monkeypatch):
    calls, original = [], SqlStore.list_expiring_keys

    def count(store, **options):
        calls.append(options)
        return original(store, **options)

    monkeypatch.setattr(SqlStore, "list_expiring_keys", count)
    simulate(lambda _: sleep(5 * MINUTE))
    assert len(calls) == 1
