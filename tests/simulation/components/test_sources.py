"""The alerts that a source causes, and those that it must not."""

import json
from asyncio import sleep

import pytest

from tests.simulation.components.sources import FAST, Instance, alerted, healths, report
from tests.support.stories.installation import MINUTE, STORES, simulate
from tocsin.domain.sources import entries as removals
from tocsin.engine.maintenance.silent_sources import SilentSources


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_silent_source_gives_one_alert_and_no_false_misses(store):
    async def story(site):
        source = Instance(site, "v1", "a", "b")
        await sleep(MINUTE + 55)
        source.on = False
        await sleep(MINUTE)
        assert await healths(site) == {"a": "unknown", "b": "unknown"}
        await sleep(6 * MINUTE + 30)
        assert (site.events(), alerted(site)) == (["opened"], [["source/shop"]])
        source.on = True
        await sleep(3 * MINUTE)
        assert (site.events(), await healths(site)) == (
            ["opened", "closed"],
            {"a": "up", "b": "up"},
        )
        history = (await site.api("GET", "/monitors/shop.a/transitions"))["items"]
        assert "down" not in {change["health"] for change in history}

    simulate(story, store)


@pytest.mark.slow
def test_messages_name_the_source_because_environments_share_titles():
    async def story(site):
        Instance(site, "v1", "load")
        await sleep(10)
        await report(site, "load", "failed")
        await sleep(2 * MINUTE)
        headlines = [message["data"]["text"].partition(",")[0] for message in site.messages["ops"]]
        assert headlines == ["Failed: load (shop)", "Recovered: load (shop)"]

    simulate(story)


@pytest.mark.slow
def test_a_failure_alerts_during_a_silence_and_a_real_miss_after_it():
    async def story(site):
        source = Instance(site, "v1", "fails", "misses")
        await sleep(MINUTE)
        source.on, source.idle = False, {"fails", "misses"}
        await sleep(2 * MINUTE)
        await report(site, "fails", "failed")
        await sleep(10)
        assert alerted(site) == [["shop.fails"]]
        source.on = True
        await sleep(3 * MINUTE)
        assert alerted(site) == [["shop.fails"], ["shop.misses"]]

    simulate(story)


@pytest.mark.slow
def test_an_entry_that_never_ran_gives_one_alert():
    async def story(site):
        Instance(site, "v1", "runs", "never", idle=["never"])
        await sleep(5 * MINUTE)
        assert (site.events(), alerted(site)) == (["opened"], [["shop.never"]])

    simulate(story)


@pytest.mark.slow
def test_a_source_that_is_silent_between_all_its_requests_hides_no_miss():
    async def story(site):
        body = {"kind": "test", "instance": "v1", "entries": [{"key": "never", **FAST}]}
        for _ in range(5):
            await site.api("PUT", "/sources/shop", body)
            await sleep(70)
        assert alerted(site) == [["shop.never"]]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_rolling_deploy_and_its_rollback_give_no_alert(store, monkeypatch):
    monkeypatch.setattr(removals, "ESTABLISHED_AFTER", 40)

    async def story(site):
        Instance(site, "v1", "kept", "dropped", interval=5)
        await sleep(4 * MINUTE)
        new = Instance(site, "v2", "kept", "added", interval=5)
        await sleep(2 * MINUTE)
        assert await healths(site) == {"kept": "up", "dropped": "paused", "added": "up"}
        new.on = False  # Its run is due within seconds, and it still leads.
        await sleep(5 * MINUTE)
        assert await healths(site) == {"kept": "up", "dropped": "up", "added": "paused"}
        assert site.events() == []

    simulate(story, store)


@pytest.mark.slow
def test_a_restarted_scheduler_has_time_to_start_its_overdue_runs():
    async def story(site):
        old = Instance(site, "v1", "a")
        await sleep(MINUTE + 50)
        old.on = False
        await sleep(35)
        Instance(site, "v2", "a")
        await sleep(2 * MINUTE)
        assert site.events() == []

    simulate(story)


@pytest.mark.slow
def test_one_message_names_the_removed_entries(monkeypatch):
    monkeypatch.setattr(removals, "ESTABLISHED_AFTER", 10)

    async def story(site):
        source = Instance(site, "v1", "kept", "old", "older", interval=3)
        await sleep(MINUTE)
        del source.entries["old"], source.entries["older"]
        await sleep(3 * MINUTE)
        assert site.events() == ["opened"]
        assert "paused: old, older" in json.dumps(site.messages["ops"])
        await site.api("DELETE", "/sources/shop")
        source.on = False
        await sleep(MINUTE)
        assert (await site.problems(), alerted(site)) == ([], [["source/shop"]])

    simulate(story)


@pytest.mark.slow
def test_a_suspended_entry_gives_no_alert():
    async def story(site):
        source = Instance(site, "v1", "a")
        await sleep(2 * MINUTE)  # Its run is due before the next inventory.
        source.entries["a"]["enabled"], source.idle = False, {"a"}
        await sleep(3 * MINUTE)
        source.entries["a"]["enabled"], source.idle = True, set()
        await sleep(2 * MINUTE)
        assert (site.events(), await healths(site)) == ([], {"a": "up"})

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("stopped", ["watcher", "tocsin"])
def test_a_short_outage_gives_no_alert(stopped):
    async def story(site):
        source = Instance(site, "v1", "a")
        await sleep(MINUTE + 50)
        if stopped == "tocsin":
            await site.kill("node-1")
            await sleep(5 * MINUTE)
            await site.start("node-1")
        else:
            source.on = False
            await sleep(2 * MINUTE + 30)
            source.on = True
        await sleep(7 * MINUTE)
        assert (site.events(), await healths(site)) == ([], {"a": "up"})

    simulate(story)


@pytest.mark.slow(except_for=["entries1-sun: solar"])
@pytest.mark.parametrize(
    ("entries", "cause"), [([], "is empty"), ([{"key": "sun", "problem": "solar"}], "sun: solar")]
)
def test_an_empty_inventory_or_an_untranslatable_entry_opens_a_warning(entries, cause):
    async def story(site):
        await site.api("PUT", "/sources/shop", {"kind": "a", "instance": "b", "entries": entries})
        await sleep(2 * MINUTE)
        (problem,) = await site.problems()
        assert (problem["kind"], cause in problem["cause"]) == ("source_problem", True)
        assert site.events() == ["opened"]

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize(("start", "end"), [(63, 74), (63, 87), (50, 88)])
def test_a_report_that_a_brief_outage_delays_is_no_miss_even_with_a_short_grace(start, end):
    """The inventory is sent every 15 s, and arrives before the worker's next try."""

    async def story(site):
        source = Instance(site, "v1", "a")
        source.entries["a"]["grace"] = "5s"
        await sleep(start)
        source.on, source.idle = False, {"a"}
        await sleep(end - start)
        source.on = True
        await sleep(8)
        await report(site, "a", "succeeded")
        await sleep(30)
        assert (site.events(), await healths(site)) == ([], {"a": "up"})

    simulate(story)


async def add_standby(site, **envelope):
    """Return a source whose entry never runs, and which has fallen silent."""
    source = Instance(site, "v1", "a", idle=["a"])
    source.entries["a"]["schedule"], source.envelope = {"cron": "* * * * *"}, envelope
    await sleep(1)
    source.on = False
    after, target = [{"monitor": "shop.a", "on": "missed"}], {"url": "https://example.com/run"}
    await site.api("PUT", "/jobs/standby", {"after": after, "wait": "1h", "target": target})
    return source


async def has_standby_run(site):
    runs = (await site.api("GET", "/executions?job=standby"))["items"]
    assert runs
    return any(run["state"] == "succeeded" for run in runs)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_standby_waits_out_a_short_silence_and_runs_for_a_hung_scheduler(store):
    async def story(site):
        await add_standby(site)
        await sleep(2 * MINUTE + 50)
        assert not await has_standby_run(site)
        await sleep(2 * MINUTE)
        assert await has_standby_run(site)
        assert alerted(site) == [["source/shop"]]

    simulate(story, store)


@pytest.mark.slow
def test_a_standby_waits_for_a_silent_watcher_to_confirm_the_miss():
    async def story(site):
        source = await add_standby(site, cursor="1")
        await sleep(6 * MINUTE)
        assert not await has_standby_run(site)
        assert alerted(site) == [["source/shop"]]
        source.on = True
        await sleep(2 * MINUTE)
        assert await has_standby_run(site)

    simulate(story)


@pytest.mark.slow
def test_an_outage_of_tocsin_is_no_silence_that_starts_a_standby():
    async def story(site):
        await add_standby(site)
        await sleep(2 * MINUTE)
        await site.kill("node-1")
        await sleep(5 * MINUTE)
        await site.start("node-1")
        await sleep(MINUTE)
        assert not await has_standby_run(site)

    simulate(story)


def test_a_node_without_sources_does_not_look_for_silent_ones(monkeypatch):
    steps = []
    monkeypatch.setattr(SilentSources, "step", lambda _, now: sleep(0, steps.append(now)))

    async def story(site):
        await sleep(MINUTE)
        assert not steps
        Instance(site, "v1", "a")
        await sleep(5)
        assert steps

    simulate(story)
