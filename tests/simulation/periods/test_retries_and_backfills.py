"""A person's remedies keep the order of a chain, and repeat nothing that is done."""

import asyncio

import pytest

from tests.simulation.periods.site import ALERT, story
from tests.simulation.periods.world import STEP, at

NIGHTLY = "0 1 * * *"
NIGHTS = ["01-12T01:00", "01-13T01:00", "01-14T01:00"]
NIGHT = NIGHTS[0]
WINDOW = "?since={{ since }}"


@pytest.mark.slow
@story
async def test_an_incident_retry_starts_a_child_only_after_its_parent(site):
    await site.add_job("dump", NIGHTLY)
    await site.add_job("purge", after=["dump"], wait="20s")
    site.broken.add("dump")
    await site.visit(NIGHT, "01-12T01:02")
    assert await site.endings("purge") == [("skipped", "upstream")]

    await site.retry_incident()
    assert site.called() == ["dump", "dump"]
    assert set(await site.down()) == {"dump", "purge"}

    await site.visit("01-12T01:10")
    site.broken.clear()
    await site.retry_incident()
    assert site.called() == ["dump", "dump", "dump", "purge"]
    assert await site.down() == {}


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["trigger", "repair", "retry_all", "retry_incident"])
@story
async def test_a_named_run_supersedes_the_waiting_run_of_its_period(site, remedy):
    await site.add_job("load", NIGHTLY)
    await site.add_job("payroll", after=["load"], delivery="at_most_once")
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.trigger("payroll", "2027-01-12")
    arguments = {"trigger": ("load", "2027-01-12"), "repair": ("load",)}
    await getattr(site, remedy)(*arguments.get(remedy, ()))
    assert site.called() == ["load", "payroll", "load"]
    assert "superseded" in [reason for _, reason in await site.endings("payroll")]
    assert await site.states("payroll") == {NIGHT: "done"}
    assert await site.down() == {}


@pytest.mark.slow
@story
async def test_a_bulk_retry_omits_a_period_that_a_named_run_has_done(site):
    await site.add_job("load", NIGHTLY)
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.trigger("load", "2027-01-12")
    assert (await site.retry_all())["started"] == 0
    assert site.successes("load") == [NIGHT]


@pytest.mark.slow
@story
async def test_a_run_with_custom_parameters_does_not_recover_a_scheduled_failure(site):
    await site.add_job("export", NIGHTLY, params={"customer": {"default": "all"}})
    site.failures["export"] = 1
    await site.visit(NIGHT)
    await site.trigger("export", params={"customer": "42"})
    assert len(site.successes("export")) == 1
    assert await site.down() == {"export": "failed"}
    await site.repair("export")
    assert await site.down() == {}


@pytest.mark.slow
@story
async def test_a_backfill_of_a_standby_omits_the_periods_that_the_original_did(site):
    nights = [f"01-{day}T01:00" for day in range(12, 17)]
    await site.post("/monitors", {"name": "nightly", "schedule": {"cron": NIGHTLY}, "grace": "1m"})
    await site.add_job("backup", after=[{"monitor": "nightly", "on": "missed"}])
    for night in nights:
        await site.go(night)
        if night != nights[2]:
            await site.post("/monitors/nightly/reports", {"status": "succeeded"})
        await asyncio.sleep(4 * STEP)
    assert (await site.backfill("backup", nights[0], nights[-1]))["total"] == 0
    assert site.successes("backup") == [nights[2]]
    assert (await site.backfill("backup", nights[0], nights[-1], all=True))["total"] == 5


@pytest.mark.slow
@story
async def test_a_backfill_takes_a_skipped_period_only_with_all(site):
    await site.add_job("load", NIGHTLY)
    await site.act("/jobs/load/skip")
    await site.visit(NIGHT)
    await site.backfill("load", NIGHT, NIGHT)
    assert site.called() == []
    assert await site.states("load") == {NIGHT: "waived"}
    await site.backfill("load", NIGHT, NIGHT, all=True)
    assert site.successes("load") == [NIGHT]


@pytest.mark.slow
@story
async def test_a_backfill_omits_the_periods_inside_a_later_window(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    site.failures["sync"] = 2
    await site.visit(*NIGHTS)
    await site.backfill("sync", NIGHTS[0], NIGHTS[-1])
    assert site.successes("sync") == [NIGHTS[-1]]
    assert await site.states("sync") == dict.fromkeys(NIGHTS, "done")


@pytest.mark.slow
@story
async def test_a_bulk_retry_takes_the_widest_of_nested_windows(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    site.failures["sync"] = 3
    await site.visit(*NIGHTS)
    await site.retry_all()
    (retry,) = site.received[3:]
    assert (retry.fire_time, retry.query) == (at(NIGHTS[-1]), {"since": "2027-01-11T01:00:00Z"})


@pytest.mark.slow
@pytest.mark.parametrize("named", ["a", "b"])
@story
async def test_a_repeated_downstream_backfill_fills_the_hole_of_each_job(site, named):
    await site.go("01-14T12:00")
    await site.add_job("a", NIGHTLY)
    await site.add_job("b", after=["a"])
    await site.add_job("c", after=["b"])
    site.failures["b"] = 1
    await site.backfill("a", NIGHTS[0], NIGHTS[-1], downstream=True)
    assert site.successes("c") == NIGHTS[1:]
    await site.backfill(named, NIGHTS[0], NIGHTS[-1], downstream=True)
    assert [sorted(site.successes(job)) for job in "abc"] == [NIGHTS] * 3


@pytest.mark.slow
@story
async def test_a_child_that_a_backfill_could_not_run_stays_open_until_it_is_repaired(site):
    await site.go("01-12T12:00")
    await site.add_job("a", NIGHTLY)
    await site.add_job("b", after=["a"])
    await site.add_job("c", after=["b"])
    site.failures["b"] = 1
    await site.backfill("a", NIGHT, NIGHT, downstream=True)
    await site.backfill("b", NIGHT, NIGHT)
    assert await site.states("c") == {NIGHT: "open"}
    await site.repair("a")
    assert [site.successes(job) for job in "abc"] == [[NIGHT]] * 3


@pytest.mark.slow
@story
async def test_an_incident_retry_includes_deliveries_that_expired_in_a_paused_pool(site):
    await site.require("PUT", "/pools/deploys", {"concurrency": 1, "expire_after": "1m"})
    await site.add_job("deploy", pool="deploys")
    hook = await site.add_hook("deploy")
    await site.post("/pools/deploys/pause")
    for number in range(3):
        await site.deliver(hook, number)
    await asyncio.sleep(60 + 2 * ALERT)
    assert await site.endings("deploy") == [("cancelled", "expired")] * 3
    await site.post("/pools/deploys/resume")
    assert (await site.retry_incident())["started"] == 3
    assert len(site.successes("deploy")) == 3


@story
async def test_a_run_with_custom_parameters_recovers_the_failure_of_such_a_run(site):
    await site.add_job("export", NIGHTLY, params={"customer": {"default": "all"}})
    site.failures["export"] = 1
    await site.trigger("export", params={"customer": "41"})
    assert await site.down() == {"export": "failed"}
    await site.trigger("export", params={"customer": "42"})
    assert await site.down() == {}


@pytest.mark.slow
@story
async def test_a_custom_failure_and_success_do_not_hide_a_scheduled_failure(site):
    await site.add_job("export", NIGHTLY, params={"customer": {"default": "all"}})
    site.failures["export"] = 2
    await site.visit(NIGHT)
    for _ in range(2):
        await site.trigger("export", params={"customer": "42"})
    assert await site.down() == {"export": "failed"}
