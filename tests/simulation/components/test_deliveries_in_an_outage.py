"""Deliveries to a trigger URL wait for a lost database, and those that cannot are reported."""

import asyncio
from asyncio import sleep
from contextlib import ExitStack, contextmanager
from unittest.mock import patch
from urllib.parse import urlsplit

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.hooks.model import new_token
from tocsin.domain.schedule.zones import describe_time


async def add_hook(site, name="deploy", namespace="default"):
    job = {"name": name, "overlap": "queue", "target": {"log": "run"}}
    await site.api("POST", "/jobs", job, namespace=namespace)
    return urlsplit((await site.api("POST", f"/jobs/{name}/hook", namespace=namespace))["url"]).path


async def deliver(site, path):
    return (await site.deployment.request("POST", path, {}))[0]


async def run_ids(site):
    return [run["id"] for run in (await site.api("GET", "/executions?sort=fire_time"))["items"]]


async def causes(site, namespace="default"):
    return {problem["name"]: problem["cause"] for problem in await site.problems(namespace)}


@contextmanager
def outage(site, methods=("read", "write"), *, hangs=False):
    ended = asyncio.Event()

    async def fail(*_, **__):
        if hangs:
            await ended.wait()
        raise StoreUnavailable("the database cannot be reached")

    site.deployment.sqlite.forget()  # So that polls fail too.
    with ExitStack() as stack:
        for store in site.deployment._stores:
            for method in methods:
                stack.enter_context(patch.object(store._db, method, fail))
        yield
    ended.set()


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("methods", [("read", "write"), ("write",)], ids="-".join)
def test_deliveries_outlast_a_short_outage_in_their_order(store, methods):
    async def story(site):
        path, sent = await add_hook(site), []
        with outage(site, methods):
            for _ in range(5):
                sent.append(asyncio.create_task(site.deployment.request("POST", path, {})))
                await sleep(0.7)
        responses = await asyncio.gather(*sent)
        assert [status for status, _ in responses] == [202] * 5
        assert await run_ids(site) == [body["execution_id"] for _, body in responses]
        await sleep(MINUTE)
        assert site.events() == []

    simulate(story, store)


@pytest.mark.parametrize("store", STORES)
def test_a_delivery_whose_commit_was_not_confirmed_runs_once(store):
    async def story(site):
        path, (database,) = await add_hook(site), site.deployment._stores
        add, errors = database.add_execution, [StoreUnavailable("the connection broke")]

        async def lose_confirmation(*args, **kwargs):
            added = await add(*args, **kwargs)
            if errors:
                raise errors.pop()
            return added

        database.add_execution = lose_confirmation
        status, body = await site.deployment.request("POST", path, {})
        assert (status, await run_ids(site)) == (202, [body.get("execution_id")])

    simulate(story, store)


def test_a_burst_is_not_refused_while_a_slow_database_makes_progress():
    async def story(site):
        path, (database,) = await add_hook(site), site.deployment._stores
        add, writer, together = database.add_execution, asyncio.Lock(), asyncio.Barrier(5)

        async def add_slowly(*args, **kwargs):
            await together.wait()  # They overlap, as they must to share a commit.
            async with writer:
                await sleep(4)
            return await add(*args, **kwargs)

        database.add_execution = add_slowly
        assert await asyncio.gather(*(deliver(site, path) for _ in range(5))) == [202] * 5

    simulate(story)


@pytest.mark.slow(except_for=["True-sqlite"])
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("hangs", [False, True])
def test_refused_deliveries_are_reported_with_their_number_and_times(store, hangs):
    async def story(site):
        await site.start("node-2")
        path, other = await add_hook(site), await add_hook(site, "pay", "shop")
        deleted, times = await add_hook(site, "deleted"), []
        await site.api("DELETE", "/jobs/deleted")
        with outage(site, hangs=hangs):
            async with asyncio.timeout(5 * MINUTE):
                for url in (*[path] * 4, other, deleted, f"/hooks/{new_token()}"):
                    times.append(describe_time(site.deployment.clock.now(), "UTC"))
                    assert await deliver(site, url) == 503
        await sleep(MINUTE)
        ((name, cause),) = (await causes(site)).items()
        assert name == "deploy"
        assert f"refused 4 deliveries from {times[0]} to {times[3]}" in cause
        assert f"refused 1 delivery at {times[4]}" in (await causes(site, "shop"))["pay"]
        assert "refused 4 deliveries" in str(site.messages["ops"])
        assert await run_ids(site) == []

    simulate(story, store)


def test_a_delivery_that_met_a_full_disk_is_reported():
    async def story(site):
        path = await add_hook(site)
        site.deployment.sqlite.full = True
        assert await deliver(site, path) == 507
        await sleep(20)
        site.deployment.sqlite.full = False
        await site.deployment.stop(site.deployment.running[0], graceful=True)
        await site.start("node-1")
        await sleep(MINUTE)
        assert "refused 1 delivery" in (await causes(site))["deploy"]

    simulate(story)


def test_a_flood_of_unknown_urls_hides_nothing(monkeypatch):
    monkeypatch.setattr("tocsin.services.hooks.failures.MAX_URLS", 3)
    monkeypatch.setattr("tocsin.services.hooks.failures.PROBLEM_LASTS", MINUTE * 1_000)

    async def story(site):
        used, unused = await add_hook(site), await add_hook(site, "rare")
        assert await deliver(site, used) == 202
        with outage(site):
            flood = ["/hooks/malformed", *(f"/hooks/{new_token()}" for _ in range(10))]
            for paths in (flood, [used, unused]):
                await asyncio.gather(*(deliver(site, path) for path in paths))
            await sleep(2 * MINUTE)
        await sleep(MINUTE)
        found = await causes(site)
        assert "refused 1 delivery" in found["deploy"]
        assert "refused 8 deliveries" in found["node-1"]
        await sleep(4 * MINUTE)
        assert "node-1" not in await causes(site)

    simulate(story)


@pytest.mark.slow
def test_each_further_outage_alerts_at_once_even_after_the_incident_was_closed():
    async def story(site):
        path = await add_hook(site)
        for count in range(1, 5):
            if count == 4:
                await site.api("POST", "/incidents/1/close")
                await sleep(MINUTE)
                assert site.events().count("opened") == 1
            with outage(site):
                assert await deliver(site, path) == 503
            await sleep(MINUTE)
            assert f"refused {count} deliver" in (await causes(site))["deploy"]
        assert site.events().count("opened") == 2
        assert "refused 4 deliveries" in str(site.messages["ops"])

    simulate(story)
