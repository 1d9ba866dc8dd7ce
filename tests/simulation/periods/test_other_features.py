"""Repairs in combination with pools, overlap policies and other kinds of schedule."""

import asyncio

import pytest

from tests.simulation.periods.site import ALERT, story
from tests.simulation.periods.world import STEP

pytestmark = pytest.mark.slow

NIGHTLY = "0 1 * * *"
NIGHTS = ["01-12T01:00", "01-13T01:00", "01-14T01:00"]
NIGHT = NIGHTS[0]


@pytest.mark.parametrize("overlap", ["allow", "skip", "queue", "replace"])
@story
async def test_a_repair_runs_a_chain_in_one_pool(site, overlap):
    await site.require("PUT", "/pools/db", {"concurrency": 1})
    await site.add_job("a", NIGHTLY, pool="db", overlap=overlap)
    await site.add_job("b", after=["a"], pool="db", overlap=overlap, wait="2d")
    await site.add_job("c", after=["b"], pool="db", overlap=overlap)
    site.failures["a"] = 3
    await site.visit(*NIGHTS)
    await site.repair("a")
    await asyncio.sleep(5 * STEP)
    assert [sorted(site.successes(job)) for job in "abc"] == [NIGHTS] * 3
    assert await site.down() == {}


@pytest.mark.parametrize("overlap", ["skip", "queue", "replace"])
@story
async def test_a_repair_runs_an_unscheduled_chain_with_overlap(site, overlap):
    await site.add_job("a", overlap="queue")
    await site.add_job("b", after=["a"], overlap=overlap)
    await site.add_job("c", after=["b"], overlap=overlap)
    site.failures["a"] = 3
    for _ in range(3):
        await site.trigger("a")
    site.slow.add("b")
    await site.repair("a", since="2027-01-12")
    await asyncio.sleep(5 * STEP)
    for job in "abc":
        assert set((await site.states(job)).values()) == {"done"}, (job, await site.endings(job))
    assert await site.down() == {}


@story
async def test_a_named_run_starts_after_superseding_the_head_of_its_queue(site):
    retry = {"max_attempts": 3, "initial": "1h", "max": "1h"}
    await site.add_job("load", NIGHTLY, overlap="queue", retry=retry)
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.trigger("load", "2027-01-12")
    await asyncio.sleep(STEP)
    assert site.successes("load") == [NIGHT]


@story
async def test_a_one_off_chain_is_repaired(site):
    await site.add_job("migrate", schedule={"at": "2027-01-12T01:00:00Z"})
    await site.add_job("announce", after=["migrate"], wait="10s")
    site.failures["migrate"] = 1
    await site.visit(NIGHT, "01-12T02:00")
    await site.repair("migrate")
    assert [site.successes(job) for job in ("migrate", "announce")] == [[NIGHT]] * 2
    assert await site.down() == {}


@story
async def test_an_at_most_once_call_that_is_replaced_alerts(site):
    await site.add_job("pay", overlap="replace", delivery="at_most_once")
    site.slow.add("pay")
    await site.trigger("pay")
    await site.trigger("pay")
    await asyncio.sleep(2 * ALERT)
    assert "uncertain" in (await site.states("pay")).values()
    assert await site.incidents()


@story
async def test_an_every_chain_is_repaired_after_a_pause(site):
    await site.add_job("a", schedule={"every": "1h"})
    await site.add_job("b", after=["a"])
    site.failures["a"] = 1
    await site.visit("01-12T01:00:01")
    await site.act("/jobs/a/pause")
    await site.visit("01-12T02:00:01", "01-12T02:30")
    await site.act("/jobs/a/resume")
    await site.visit("01-12T03:00:01")
    await site.repair("a")
    assert len(site.successes("a")) == 2, "a person has paused the other time"
    (entry,) = await site.items("/undone?job=b")
    periods = [{"job": job, "period": entry["period"]["id"]} for job in "ab"]
    await site.act("/jobs/a/repairs", {"periods": periods})
    assert sorted(site.successes("a")) == sorted(site.successes("b"))
    assert len(site.successes("a")) == 3
    assert await site.down() == {}
