"""What a chain's trigger and a repair report, and whom their alerts name."""

import asyncio
from itertools import pairwise

import pytest

from tests.simulation.backfills.site import ALERT_WITHIN, EVERY_STORE, simulate
from tests.support.store.statement_counts import count_statements
from tests.support.stories.clock import HOUR, MINUTE

CHAIN = ("dump", "verify", "upload")


async def build(site, names=CHAIN):
    await site.add_job(names[0])
    for parent, name in pairwise(names):
        await site.add_job(name, None, after=[parent])


async def trigger(site, name="dump", *, then=None):
    """Trigger a chain, send the request ``then`` during its first call, and return its results."""
    progress = await site.api("POST", f"/jobs/{name}/chain/trigger?repeat=true")
    if then:
        await asyncio.sleep(0.5)
        await site.api("POST", then)
    query = f"period={progress['period']}&backfill={progress['backfill']}"
    while not progress["finished"]:
        await asyncio.sleep(1)
        progress = await site.api("GET", f"/jobs/{name}/chain/progress?{query}")
    return {step["job_name"]: (step["result"], step["cause"]) for step in progress["jobs"]}


def test_a_triggered_chain_reports_and_alerts_the_job_that_has_failed():
    async def story(site):
        await build(site)
        assert await trigger(site) == dict.fromkeys(CHAIN, ("succeeded", None))
        site.fails = lambda call: call.job == "verify"
        found = await trigger(site)
        assert [result for result, _ in found.values()] == ["succeeded", "failed", "skipped"]
        assert found["verify"][1] == "Its run failed: HTTP 400 Bad Request (expected 2xx)."
        assert "verify" in found["upload"][1]
        assert (await site.api("GET", "/jobs/verify?include=health"))["health"]["state"] == "down"
        await asyncio.sleep(2 * ALERT_WITHIN)
        assert [names for names in await site.down() if "verify" in str(names)] == [["verify"]]
        assert "backfill" not in str(await site.down())
        site.fails = lambda _: False
        await trigger(site)
        await asyncio.sleep(2 * ALERT_WITHIN)
        assert await site.down() == []

    simulate(story)


@pytest.mark.slow
def test_a_stopped_run_ends_its_chain_although_an_earlier_one_has_succeeded():
    async def story(site):
        await build(site)
        await trigger(site)
        found = await trigger(site, then="/jobs/dump/stop")
        assert [result for result, _ in found.values()] == ["skipped"] * 3
        await asyncio.sleep(2 * ALERT_WITHIN)
        assert [call.job for call in site.calls] == [*CHAIN, "dump"]
        assert await site.down() == []

    simulate(story)


@pytest.mark.slow
def test_a_job_that_runs_once_it_is_resumed_is_not_called_skipped():
    async def story(site):
        await build(site)
        found = await trigger(site, then="/jobs/verify/pause")
        assert [result for result, _ in found.values()] == ["succeeded", "waiting", "waiting"]
        await site.api("POST", "/jobs/verify/resume")
        await asyncio.sleep(10)
        assert [call.job for call in site.calls] == [*CHAIN]

    simulate(story)


@pytest.mark.slow
def test_a_repair_counts_a_waiting_run_that_it_has_released_as_succeeded():
    async def story(site):
        await build(site)
        site.fails = lambda _: len(site.calls) == 1
        await site.fast_forward(12 * HOUR + MINUTE)
        await site.api("POST", "/jobs/dump/repairs")
        assert [(await site.finish(name))["succeeded"] for name in CHAIN] == [1, 1, 1]
        assert [call.job for call in site.calls] == ["dump", *CHAIN]

    simulate(story)


@pytest.mark.parametrize("store", EVERY_STORE)
def test_each_result_wakes_the_next_job_of_a_triggered_chain(store):
    async def story(site):
        names = [f"step-{number}" for number in range(6)]
        await build(site, names)
        site.duration = 0.1
        await trigger(site, names[0])
        assert [call.job for call in site.calls] == names
        gaps = [then.started - one.ended for one, then in pairwise(site.calls)]
        assert max(gaps) < 0.05  # Of virtual time, in which an early poll takes 0.25 s.

    simulate(story, store, poll_interval="1s")


@pytest.mark.slow
def test_the_statements_of_a_triggered_chain_grow_linearly():
    async def story(site):
        site.duration, totals = 0, []
        for length in (5, 30):
            names = [f"of-{length}-{number}" for number in range(length)]
            await build(site, names)
            with count_statements() as counts:
                await site.api("POST", f"/jobs/{names[0]}/chain/trigger")
                while not site.periods(names[-1]):
                    await asyncio.sleep(0.05)
            totals.append(counts.total() / length)
        assert totals[1] < 1.2 * totals[0], totals

    simulate(story, poll_interval="1s")


def test_a_waiting_child_is_not_checked_while_its_parent_runs(monkeypatch):
    async def story(site):
        await build(site)
        site.duration, store, checked = 25, site.node().parts.store, []
        advance = store.advance_backfill
        started = await site.api("POST", "/jobs/dump/chain/trigger")
        await asyncio.sleep(2)
        monkeypatch.setattr(
            store, "advance_backfill", lambda key, now: checked.append(key) or advance(key, now=now)
        )
        await asyncio.sleep(20)
        assert set(checked) == {started["backfill"]}

    simulate(story)


@pytest.mark.slow
def test_a_waiting_child_ends_at_once_with_the_backfill_that_it_follows():
    async def story(site):
        await build(site)
        site.duration = 25
        await site.api("POST", "/jobs/dump/chain/trigger")
        await asyncio.sleep(2)
        await site.api("POST", "/jobs/dump/backfills:cancel")
        await asyncio.sleep(2)
        assert [(await site.progress(name))["state"] for name in CHAIN] == ["cancelled"] * 3

    simulate(story)
