"""When a backfill starts its next run."""

import pytest

from tests.api.periods.actions import advance, backfill, mark, post, progress
from tests.api.periods.chain import NIGHTLY, finish_runs, local, on_day
from tests.support.engine.engine_lab import ManualClock
from tests.support.tables import table
from tocsin.cluster.bus import Bus
from tocsin.engine.maintenance.backfills import BackfillStarter

__all__ = ["local"]


async def test_a_pause_holds_a_backfill_until_the_job_is_resumed(local):
    await local.job("load", NIGHTLY)
    await backfill(local, "load", 10)
    await post(local, "load/pause")
    assert await advance(local) == []
    assert (await progress(local, "load"))["waiting_for"] == "the job to be resumed"
    await post(local, "load/resume")
    assert await finish_runs(local) == on_day(10, "load")


async def test_a_backfill_that_is_requested_during_a_pause_runs(local):
    await local.job("load", NIGHTLY)
    await post(local, "load/pause")
    await backfill(local, "load", 10, 11)
    await finish_runs(local)
    assert (await progress(local, "load"))["succeeded"] == 2


async def test_a_job_that_may_overlap_waits_only_for_a_run_of_the_same_time(local):
    await local.job("load", NIGHTLY, overlap="allow")
    await post(local, "load/trigger", fire_time="2027-01-10", body={"only": "eu"})
    await local.go("11T12:01")
    await post(local, "load/trigger")
    await local.go()
    await backfill(local, "load", 10)
    assert await advance(local) == []
    await local.end("load")
    assert await advance(local) == ["load"]


async def test_scheduled_runs_queue_behind_a_long_backfill_run(local):
    await local.job("load", NIGHTLY, overlap="skip")
    await backfill(local, "load", 10, 11)
    assert await advance(local) == ["load"]
    assert await local.go("12T01:00") + await local.go("13T01:00") == []
    assert await local.end("load") + await advance(local) == ["load"]
    await finish_runs(local)
    assert local.started == [run for day in (10, 12, 13, 11) for run in on_day(day, "load")]
    assert await local.outcomes("load") == [("succeeded", None)] * 4
    assert (await progress(local, "load"))["succeeded"] == 2


@table(
    ("delivery", "replaced", "calls", "failed"),
    {
        "a replaced run is repeated": ("at_least_once", 1, 2, 0),
        "a run that is replaced twice has failed": ("at_least_once", 2, 2, 1),
        "a job that must never repeat a call gets no second one": ("at_most_once", 1, 1, 1),
    },
)
async def test_a_replaced_run_is_repeated_once_if_the_job_allows_it(
    local, delivery, replaced, calls, failed
):
    await local.job("load", NIGHTLY, overlap="replace", delivery=delivery)
    await backfill(local, "load", 10, 11)
    for day in range(12, 12 + replaced):
        assert await advance(local) == ["load"]
        local.running.clear()
        assert await local.go(f"{day}T01:00") == ["load"]
        await local.end("load")
    await finish_runs(local)
    done = await progress(local, "load")
    assert (done["succeeded"], done["failed"]) == (2 - failed, failed)
    assert local.started.count(*on_day(10, "load")) == calls
    assert not any("load" in subjects for subjects in await local.incidents())


@pytest.mark.slow(except_for=["params-load"])
@pytest.mark.parametrize("job", ["load", "clean"])
@pytest.mark.parametrize("own", ["params", "body"])
async def test_a_trigger_that_releases_no_child_does_not_take_over_a_period(local, job, own):
    full, params = {"mode": "full"}, {"mode": {"default": "delta"}}
    await local.job("load", NIGHTLY, params=params)
    await local.job("clean", after=["load"], params=params)
    await local.job("report", after=["clean"])
    await backfill(local, "load", 10, downstream=True, params=full if own == "params" else None)
    await post(local, f"{job}/trigger", fire_time="2027-01-10", **{own: full})
    await local.go()
    assert await finish_runs(local) == on_day(10, "load", "clean", "report")
    assert (await progress(local, "report"))["succeeded"] == 1


async def test_a_child_that_ran_before_one_of_its_parents_repeats_is_repeated(local):
    await local.job("load", NIGHTLY)
    await local.job("clean", after=["load"])
    await local.job("report", after=["load", "clean"])
    await backfill(local, "load", 10, downstream=True, all=True)
    await advance(local)
    await local.end("load")
    await post(local, "report/trigger", fire_time="2027-01-10")
    await local.go()
    assert await finish_runs(local) == on_day(10, "clean", "report")


async def test_a_descendant_follows_if_any_of_its_parents_has_a_period_in_the_range(local):
    await local.job("load", NIGHTLY)
    for name, schedule in {"monthly": "0 1 1 * *", "mondays": "0 1 * * 1"}.items():
        await local.job(name, schedule, after=["load"])
    await local.job("invoice", after=["monthly"])
    await local.job("report", after=["load", "monthly", "mondays"])
    days = {"from": "2027-01-10", "to": "2027-01-11"}
    await mark(local, "jobs/report", "done", 10)
    preview = await post(local, "load/backfills:preview", **days, downstream=True, all=True)
    assert (preview["downstream"]["report"], "monthly" in str(preview["blocked"])) == (0, True)
    await mark(local, "jobs/monthly", "done", "2027-01-01")
    await mark(local, "jobs/mondays", "done", "2027-01-04")
    preview = await post(local, "load/backfills:preview", **days, downstream=True, all=True)
    assert preview["downstream"] == {"mondays": 1, "report": 2}


async def test_no_backfill_starts_before_the_clock_is_ready(local):
    await local.job("load", NIGHTLY)
    await backfill(local, "load", 10)
    clock = ManualClock()
    clock.wall = local.api.clock.now
    starter = BackfillStarter(store=local.api.store, clock=clock, bus=Bus())
    for ready, started in ((False, []), (True, ["load"])):
        clock.ready = ready
        await starter.step(clock.now())
        assert await local.go() == started


async def test_a_backfill_leaves_out_a_custom_period_that_a_trigger_has_done(local):
    await local.job("load", NIGHTLY, params={"mode": {"default": "delta"}})
    await backfill(local, "load", 10, params={"mode": "full"})
    await post(local, "load/trigger", fire_time="2027-01-10", params={"mode": "full"})
    await local.go()
    assert await finish_runs(local) == []
