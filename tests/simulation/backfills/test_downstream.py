"""``downstream`` runs the finished children of a backfill's periods again, after their parents."""

import asyncio

import pytest

from tests.simulation.backfills.site import ALERT_WITHIN, EVERY_STORE, simulate
from tests.support.stories.clock import MINUTE

DAYS = {"from": "2027-01-01", "to": "2027-01-03", "downstream": True}
DECLARED = {"mode": {"default": "changes"}}
FULL = {"params": {"mode": "full"}}


async def add_diamond(site, params=None):
    await site.add_job(params=params)
    await site.add_job("left", {"cron": "0 13 * * *"}, after=["load"], params=params)
    await site.add_job("right", {"cron": "0 1,14 * * *"}, after=["load"])
    await site.add_job("report", {"cron": "0 15 * * *"}, after=["left", "right"])


def times(site, job):
    return [period[8:13] for period in site.periods(job)]


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_each_descendant_runs_once_after_the_new_runs_of_its_parents(store):
    async def story(site):
        await add_diamond(site)
        assert (await site.preview(DAYS))["downstream"] == {"left": 3, "right": 6, "report": 3}
        for _ in range(2):  # The second time, earlier successes must release nothing.
            site.calls.clear()
            await site.backfill({**DAYS, "all": True})
            for job in ("report", "right"):
                assert (await site.finish(job))["state"] == "succeeded"
            assert times(site, "right") == ["01T14", "02T01", "02T14", "03T01", "03T14", "04T01"]
            assert times(site, "report") == ["01T15", "02T15", "03T15"]
            calls = {(one.job, one.period[8:13]): one for one in site.calls}
            for day in ("01", "02", "03"):
                load, report = calls["load", f"{day}T12"], calls["report", f"{day}T15"]
                for middle in (calls["left", f"{day}T13"], calls["right", f"{day}T14"]):
                    assert load.ended <= middle.started <= middle.ended <= report.started

    simulate(story, store)


@pytest.mark.slow
def test_a_failed_period_blocks_its_descendants_until_it_is_backfilled_again():
    async def story(site):
        await add_diamond(site)
        site.fails = lambda call: call.job == "load" and "02T" in call.period
        await site.backfill(DAYS)
        done = await site.finish("report")
        assert (done["state"], done["succeeded"], done["blocked"]) == ("failed", 2, 1)
        await asyncio.sleep(ALERT_WITHIN)
        assert await site.down() == [["backfill/load"]]

        site.calls.clear()
        site.fails = lambda call: False
        await site.backfill(DAYS)
        await site.finish("report")
        await site.finish("right")
        assert [times(site, job) for job in ("load", "right", "report")] == [
            ["02T12"],
            ["02T14", "03T01"],
            ["02T15"],
        ]

    simulate(story)


def test_cancelling_a_backfill_cancels_those_that_follow_it():
    async def story(site):
        await add_diamond(site)
        site.duration = 10
        await site.backfill(DAYS)
        await asyncio.sleep(3)
        await site.api("POST", "/jobs/load/backfills:cancel")
        assert (await site.finish("report"))["state"] == "cancelled"
        assert {call.job for call in site.calls} == {"load"}

    simulate(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", EVERY_STORE)
def test_descendants_follow_a_backfill_with_other_parameters(store):
    async def story(site):
        await add_diamond(site, params=DECLARED)
        await site.backfill(DAYS | FULL)
        assert (await site.finish("report"))["succeeded"] == 3

    simulate(story, store)


@pytest.mark.slow
@pytest.mark.parametrize("downstream", [False, True])
@pytest.mark.parametrize("minute", [2, 4], ids=["child waits", "child is not due yet"])
def test_other_parameters_release_a_scheduled_child_only_with_downstream(downstream, minute):
    async def story(site):
        await site.add_job(schedule={"cron": "1 0 * * *"}, params=DECLARED)
        await site.add_job("report", {"cron": f"{minute} 0 * * *"}, after=["load"])
        site.fails = lambda call: True
        await asyncio.sleep(3 * MINUTE)
        site.fails = lambda call: False
        await site.backfill({"from": "2027-01-12", "downstream": downstream} | FULL)
        assert (await site.finish())["succeeded"] == 1
        await asyncio.sleep(2 * MINUTE)
        assert times(site, "report") == (["12T00"] if downstream else [])

    simulate(story)


@pytest.mark.slow
def test_descendants_follow_the_retry_of_a_period_with_other_parameters():
    async def story(site):
        await add_diamond(site, params=DECLARED)
        await site.api("POST", "/jobs/left/pause")
        site.fails = lambda call: call.job == "load" and "02T" in call.period
        await site.backfill(DAYS | FULL)
        (failure,) = (await site.finish())["failures"]
        site.fails = lambda call: False
        await site.api("POST", f"/executions/{failure['execution_id']}/retry")
        await asyncio.sleep(MINUTE)
        await site.api("POST", "/jobs/left/resume")
        assert (await site.finish("left"))["succeeded"] == 3

    simulate(story)
