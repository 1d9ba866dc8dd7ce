"""Periods of jobs with several parents, or with another schedule than their parent."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.periods.actions import advance, grid, mark, post
from tests.api.periods.chain import (
    NIGHTLY,
    ONCE,
    create_chain,
    finish_runs,
    local,
    on_day,
    run_night,
    states,
    steps,
)

__all__ = ["local"]


@pytest.fixture
async def join(local):
    """``report`` needs ``eu``, which failed on the 12th, and ``us``, which is still running."""
    await local.job("eu", "0 0 * * *", **ONCE)
    await local.job("us", NIGHTLY, **ONCE)
    await local.job("report", after=["us", "eu"])
    await local.job("mail", after=["report"])
    await local.go("12T01:00")
    await local.end("eu", ok=False)
    return local


async def test_the_grid_pairs_a_period_with_each_parents_own_time(join):
    assert await grid(join, "report") == {
        "eu": ["failed"],
        "us": ["running"],
        "report": ["blocked"],
        "mail": ["waiting"],
    }


async def test_one_failed_ancestor_puts_all_descendants_on_offer_for_a_repair(join):
    choices = (await post(join, "eu/repairs:preview"))["choices"]
    assert [choice["job_name"] for choice in choices] == ["eu", "report", "mail"]


async def test_skipping_one_of_two_parents_skips_the_descendants(join):
    await mark(join, "jobs/eu", "skipped", 12, downstream=True)
    assert await states(join, "mail") == [("12T01:00", "waived", "marked")]


async def test_skipping_a_parent_spares_a_child_that_runs_without_it(join):
    await post(join, "report/trigger", fire_time="2027-01-12")
    await join.go()
    assert (await mark(join, "jobs/eu", "skipped", 12, downstream=True)).is_success
    assert await join.end("report") == ["mail"]


@pytest.mark.parametrize(
    ("action", "advice"), [("pause", "Resume the job"), ("cancel", "no longer runs")]
)
async def test_a_repair_runs_nothing_below_a_stopped_parent(join, action, advice):
    await join.end("us")
    await post(join, f"eu/{action}")
    plan = await post(join, "report/repairs:preview")
    assert (steps(plan), len(plan["remaining"])) == ([], 3)
    assert advice in plan["remaining"][0]["advice"]


async def test_a_repair_does_not_wait_for_the_last_call_of_a_paused_parent(join):
    await post(join, "us/pause")
    plan = await post(join, "report/repairs:preview")
    assert (steps(plan), plan["remaining"]) == ([("eu", 1)], [])


async def test_selecting_a_child_does_not_run_a_parent_that_needs_a_check(local):
    await local.job("dump", NIGHTLY, misfire={"policy": "skip"})
    await local.job("purge", after=["dump"])
    await local.go("12T05:00")
    plan = await post(local, "purge/repairs:preview", periods=[{"period": "2027-01-12"}])
    assert steps(plan) == []
    assert "still needed" in plan["remaining"][0]["advice"]


async def test_a_period_from_before_the_job_runs_if_selected(local):
    await local.job("dump", NIGHTLY)
    await post(local, "dump/repairs", periods=[{"period": "2027-01-10"}])
    assert await advance(local) == ["dump"]


async def test_a_repair_starts_each_unscheduled_descendant_once_unless_it_is_paused(local):
    await local.job("build", **ONCE)
    for name, parent in {"test": "build", "ship": "test", "docs": "build"}.items():
        await local.job(name, after=[parent])
    await post(local, "docs/pause")
    await post(local, "build/trigger")
    await local.go()
    await local.end("build", ok=False)
    plan = await post(local, "build/repairs")
    assert (steps(plan), plan["remaining"]) == ([("build", 1), ("test", 1), ("ship", 1)], [])
    assert [name for name, _ in await finish_runs(local)] == ["build", "test", "ship"]


@pytest.mark.parametrize("ok", [True, False])
async def test_a_parent_that_has_not_started_blocks_only_if_its_ancestor_failed(local, ok):
    for name, after in {
        "build": [],
        "test": ["build"],
        "sign": ["test"],
        "ship": ["build", "sign"],
    }.items():
        await local.job(name, after=after, **ONCE)
    await post(local, "build/trigger")
    await local.go()
    await local.end("build")
    assert (await grid(local, "build"))["ship"] == ["waiting"]
    await local.end("test", ok=ok)
    assert bool((await post(local, "ship/repairs:preview"))["choices"]) is not ok


async def test_a_repair_leaves_a_run_whose_parameters_are_no_longer_accepted(local):
    await local.job("build", params={"ref": {"default": "main"}}, **ONCE)
    await post(local, "build/trigger", params={"ref": "next"})
    await local.go()
    await local.end("build", ok=False)
    assert steps(await post(local, "build/repairs:preview")) == [("build", 1)]
    await local.patch("build", params={"ref": {"pattern": "main"}})
    (left,) = (await post(local, "build/repairs:preview"))["remaining"]
    assert "no longer accepts" in left["advice"]


async def test_the_grid_shows_the_worst_of_a_frequent_childs_periods(local):
    await local.job("dump", NIGHTLY)
    await local.go("12T00:00")
    await local.job("load", "0 2,3 * * *", after=["dump"], **ONCE)
    for time, name, ok in (("01", "dump", True), ("02", "load", False), ("03", "load", True)):
        await local.go(f"12T{time}:00")
        await local.end(name, ok=ok)
    await local.go("12T04:00")
    await post(local, "dump/trigger")
    await local.go("13T01:00")
    assert (await grid(local, "dump"))["load"] == ["failed", None, None]
    assert (await grid(local, "dump", "count"))["load"] == [2, None, None]


async def test_an_extra_run_has_no_cell_in_the_rows_of_its_relatives(local):
    await create_chain(local)
    await run_night(local, 12)
    await post(local, "mail/trigger")
    assert await grid(local, "mail") == {
        "dump": ["succeeded", None],
        "purge": ["succeeded", None],
        "mail": ["succeeded", "running"],
    }


async def test_a_period_that_never_waited_pairs_by_the_schedule_of_its_time(local):
    await local.job("dump", NIGHTLY, **ONCE)
    await local.job("load", "0 2 * * *", after=["dump"], misfire={"policy": "skip"})
    await run_night(local, 12, failing="dump")
    await run_night(local, 13)
    await local.patch("dump", schedule={"cron": "30 1 * * *"})
    await post(local, "load/repairs", periods=[{"period": "2027-01-12"}])
    assert await finish_runs(local) == [*on_day(12, "dump"), ("load", instant("12T02:00"))]


async def test_a_retried_child_outwaits_its_limit_for_its_parents_retry(local):
    await create_chain(local)
    await run_night(local, 12, failing="dump")
    (incident,) = (await local.api.get("/api/v1/incidents"))["items"]
    await local.api.client.post(f"/api/v1/incidents/{incident['id']}/retry", json={})
    assert await local.go("12T03:01") == ["dump"]
    await local.go("12T09:00")
    assert await local.end("dump") == ["purge"]


async def test_a_repair_finds_the_failed_run_of_an_unscheduled_parent(local):
    await local.job("upload", **ONCE)
    await local.job("load", NIGHTLY, after=["upload"], wait="1h")
    await post(local, "upload/trigger")
    await run_night(local, 12, failing="upload")
    await post(local, "load/repairs")
    assert [name for name, _ in await finish_runs(local)] == ["upload", "load"]


async def test_a_repair_gives_up_an_unscheduled_child_when_its_parent_fails_again(local):
    await local.job("build", **ONCE)
    await local.job("ship", after=["build"])
    await post(local, "build/trigger")
    await local.go()
    await local.end("build", ok=False)
    await post(local, "build/repairs")
    await finish_runs(local, failing="build")
    assert await local.outcomes("ship") == []
