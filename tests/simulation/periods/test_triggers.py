"""Each accepted trigger or delivery runs, and so do the unscheduled children of its job."""

import asyncio

import pytest

from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP


@pytest.mark.slow
@pytest.mark.parametrize("way", ["trigger", "delivery"])
@story
async def test_sixty_triggers_in_one_millisecond_run_the_child_sixty_times(site, way):
    await site.add_job("build")
    await site.add_job("deploy", after=["build"], overlap="allow")
    path = "/jobs/build/trigger" if way == "trigger" else await site.add_hook("build")
    await asyncio.gather(*(site.post(path) for _ in range(60)))
    await asyncio.sleep(STEP)
    times = len(set(site.successes("build")))
    assert times == (1 if way == "trigger" else 60)  # Those of deliveries keep their order.
    assert [len(site.successes(job)) for job in ("build", "deploy")] == [60, 60]


@story
async def test_one_named_time_starts_the_child_once(site):
    await site.add_job("build")
    await site.add_job("deploy", after=["build"])
    for _ in range(2):
        await site.trigger("build", "2027-01-03")
    assert site.called() == ["build", "deploy", "build"]


@pytest.mark.slow
@story
async def test_a_join_waits_for_both_branches_of_an_earlier_date(site):
    await site.add_job("root")
    for branch in ("left", "right"):
        await site.add_job(branch, after=["root"])
    await site.add_job("join", after=["left", "right"])
    await site.trigger("root")
    site.slow.add("right")
    site.failures["right"] = 1
    await site.trigger("root", "2027-01-03")
    await asyncio.sleep(STEP)
    assert site.successes("join") == ["01-12T00:00"]
    (waiting,) = [run for run in await site.executions("join") if not run["finished_at"]]
    met = {parent["name"]: parent["met"] for parent in waiting["parents"]}
    assert met == {"left": True, "right": False}
    await site.repair("root", since="2027-01-03")
    assert site.successes("join") == ["01-12T00:00", "01-03T00:00"]


@pytest.mark.slow(except_for=["eu-us-20"])
@pytest.mark.parametrize("gap", [0.1, STEP])
@pytest.mark.parametrize("order", [("eu", "us"), ("us", "eu")], ids="-".join)
@story
async def test_two_unscheduled_parents_start_their_child_in_either_order(site, order, gap):
    for parent in order:
        await site.add_job(parent)
    await site.add_job("report", after=["eu", "us"])
    for rounds in (1, 2):
        await site.post(f"/jobs/{order[0]}/trigger")
        await asyncio.sleep(gap)
        assert len(site.successes("report")) == rounds - 1
        await site.trigger(order[1])
        assert len(site.successes("report")) == rounds


@story
async def test_a_paused_child_of_an_unscheduled_parent_records_a_skipped_run(site):
    await site.add_job("build")
    await site.add_job("deploy", after=["build"])
    await site.post("/jobs/deploy/pause")
    await site.trigger("build")
    assert await site.endings("deploy") == [("skipped", "paused")]


@pytest.mark.slow
@story
async def test_a_join_waits_for_its_date_after_one_branch_is_named(site):
    await site.add_job("root")
    for branch in ("left", "right"):
        await site.add_job(branch, after=["root"])
    await site.add_job("join", after=["left", "right"])
    await site.trigger("root")
    site.failures.update(["left", "right"])
    await site.trigger("root", "2027-01-03")
    await site.trigger("left", "2027-01-03")
    assert "01-03T00:00" not in site.successes("right")
    assert "01-03T00:00" not in site.successes("join")


@pytest.mark.slow
@story
async def test_a_failed_inherited_period_of_an_old_date_alerts_and_recovers(site):
    await site.add_job("a")
    await site.add_job("b", after=["a"])
    await site.trigger("a")
    site.failures["b"] = 1
    await site.trigger("a", "2027-01-03")
    assert await site.down() == {"b": "failed"}
    await site.repair("a", since="2027-01-03")
    assert await site.down() == {}
