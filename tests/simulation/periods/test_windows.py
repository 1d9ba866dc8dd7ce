"""A repair or retry of a job with ``{{ since }}`` loads no time twice."""

import asyncio
from itertools import pairwise

import pytest

from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP, short
from tests.support.stories.clock import from_rfc3339
from tocsin.store.sql.periods import since_windows

NIGHTLY = "0 1 * * *"
NIGHTS = ["01-12T01:00", "01-13T01:00", "01-14T01:00"]
NIGHT = NIGHTS[0]
WINDOW = "?since={{ since }}"
ONCE = {"delivery": "at_most_once"}
CUSTOMER = {"customer": {"default": "all"}}


def _windows(site, job):
    """Return the windows of the successful calls that did a job's usual work."""
    return sorted(
        (short(from_rfc3339(call.query["since"])), short(call.fire_time))
        for call in site.received
        if call.job == job and call.succeeded and call.query.get("customer", "all") == "all"
    )


def _assert_no_time_is_loaded_twice(site, job):
    windows = _windows(site, job)
    assert windows
    assert all(end <= start for (_, end), (start, _) in pairwise(windows)), windows


@story
async def test_the_window_of_an_unscheduled_child_does_its_earlier_periods(site):
    await site.add_job("import")
    await site.add_job("index", after=["import"], query=WINDOW)
    await site.trigger("import")
    site.failures["index"] = 1
    for _ in range(2):
        await site.trigger("import")
    await site.repair("import")
    _assert_no_time_is_loaded_twice(site, "index")


@pytest.mark.slow
@story
async def test_runs_that_a_parent_releases_together_do_not_overlap(site):
    await site.add_job("load", NIGHTLY, query=WINDOW)
    await site.add_job("sync", after=["load"], wait="3d", query=WINDOW)
    site.failures["load"] = 1
    await site.visit(*NIGHTS[:2])
    _assert_no_time_is_loaded_twice(site, "sync")
    assert _windows(site, "sync")[-1][1] == NIGHTS[1]


@pytest.mark.slow
@story
async def test_the_window_of_a_child_does_its_failed_trigger(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("sync", after=["load"], query=WINDOW)
    await site.visit(NIGHT, "01-12T12:00")
    site.failures["sync"] = 1
    await site.trigger("sync")
    await site.visit(NIGHTS[1])
    await site.repair("load")
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@story
async def test_the_window_of_a_child_does_a_period_of_its_earlier_schedule(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("sync", after=["load"], query=WINDOW)
    site.failures["sync"] = 1
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "30 0 * * *"})
    await site.visit("01-13T00:30")
    await site.repair("load")
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@story
async def test_a_bulk_retry_leaves_out_the_part_of_its_window_that_is_done(site):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    site.failures["sync"] = 2
    await site.visit(*NIGHTS[:2])
    await site.trigger("sync", "2027-01-12")
    await site.retry_all()
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@story
async def test_a_window_does_a_period_after_many_custom_runs(site):
    query = WINDOW + "&customer={{ param.customer }}"
    await site.add_job("sync", NIGHTLY, query=query, params=CUSTOMER)
    site.failures["sync"] = 1
    await site.visit(NIGHT)
    for customer in range(20):
        await site.post("/jobs/sync/trigger", {"params": {"customer": str(customer)}})
    await asyncio.sleep(STEP)
    await site.visit(NIGHTS[1])
    await site.repair("sync")
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@story
async def test_an_incident_retry_of_a_child_loads_no_time_twice_after_it_gave_up(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("sync", after=["load"], query=WINDOW, wait="10s")
    site.failures["load"] = 3
    await site.visit(*NIGHTS)
    await site.retry_incident()
    await asyncio.sleep(STEP)
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@story
async def test_a_window_of_the_released_version_does_the_periods_inside_it(site, monkeypatch):
    await site.add_job("load", NIGHTLY)
    await site.add_job("sync", after=["load"], query=WINDOW)
    site.failures["sync"] = 1
    with monkeypatch.context() as patch:  # Format 4 does not record `covers`.
        patch.setattr(since_windows, "bind_covered_periods", lambda _reader, run, _job: run)
        await site.visit(*NIGHTS[:2])
    await site.repair("load")
    _assert_no_time_is_loaded_twice(site, "sync")


async def _lose_a_long_window(site):
    """Only the second of three nights succeeds, without a response, and includes the first."""
    await site.add_job("pay", NIGHTLY, query=WINDOW, **ONCE)
    site.failures["pay"] = 1
    await site.visit(NIGHT)
    await site.lose_response("pay", NIGHTS[1])
    site.failures["pay"] = 1
    await site.visit(NIGHTS[2])


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["bulk", "incident", "backfill", "repair", "next run"])
@story
async def test_no_window_repeats_that_of_an_uncertain_call(site, remedy):
    await _lose_a_long_window(site)
    await {
        "bulk": site.retry_all,
        "incident": site.retry_incident,
        "backfill": lambda: site.backfill("pay", NIGHT, NIGHTS[2]),
        "repair": lambda: site.repair("pay"),
        "next run": lambda: site.visit("01-15T01:00"),
    }[remedy]()
    _assert_no_time_is_loaded_twice(site, "pay")
    states = await site.states("pay")
    assert [states[night] for night in NIGHTS] == ["uncertain", "uncertain", "done"]


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["bulk", "bulk after --for", "backfill", "advice"])
@story
async def test_a_requested_repeat_does_the_whole_uncertain_window_once(site, remedy):
    await _lose_a_long_window(site)
    site.received.clear()
    if remedy == "bulk after --for":
        await site.trigger("pay", "2027-01-12")
    if remedy == "backfill":
        await site.backfill("pay", NIGHT, NIGHTS[2], repeat_uncertain=True)
    elif remedy == "advice":
        call = (await site.executions("pay"))[1]["id"]
        remaining = (await site.repair("pay"))["remaining"]
        assert [f"runs retry {call}" in left["advice"] for left in remaining] == [True] * 2
        await site.act(f"/executions/{call}/retry?repeat=true")
    else:
        await site.act(
            "/executions:retry", {"since": "2027-01-12T00:00:00Z", "repeat_uncertain": True}
        )
    windows = _windows(site, "pay")
    assert [start for start, _ in windows] == ["01-11T01:00", *(end for _, end in windows[:-1])]
    assert await site.states("pay") == dict.fromkeys(NIGHTS, "done")


@story
async def test_a_run_does_not_repeat_the_window_of_the_call_that_it_replaces(site):
    await site.add_job("pay", "* * * * *", query=WINDOW, overlap="replace", **ONCE)
    await site.go("01-12T00:00:45")
    site.slow.add("pay")
    await site.trigger("pay")
    assert site.called() == ["pay"] * 2
    _assert_no_time_is_loaded_twice(site, "pay")


@pytest.mark.slow
@pytest.mark.parametrize("delivery", ["at_least_once", "at_most_once"])
@story
async def test_a_run_does_not_repeat_the_window_of_a_slow_run(site, delivery):
    await site.add_job("sync", "*/10 * * * * *", query=WINDOW, delivery=delivery)
    site.slow.add("sync")
    await asyncio.sleep(3 * STEP)
    assert len(_windows(site, "sync")) >= 5
    _assert_no_time_is_loaded_twice(site, "sync")


@pytest.mark.slow
@pytest.mark.parametrize("state", ["done", "uncertain"])
@story
async def test_the_first_window_of_an_existing_job_begins_after_a_retried_period(site, state):
    await site.add_job("sync", NIGHTLY, **ONCE)
    await site.visit(NIGHT)
    site.failures["sync"] = 1
    await site.visit(NIGHTS[1])
    await (site.retry_all() if state == "done" else site.abort("sync", {"fire_time": "2027-01-13"}))
    site.received.clear()
    await site.edit("sync", target=site.definition("sync", query=WINDOW)["target"])
    await site.visit(NIGHTS[2])
    assert _windows(site, "sync") == [(NIGHTS[1], NIGHTS[2])]


@pytest.mark.slow
@pytest.mark.parametrize("cron", ["0 * * * *", "0 1 1 * *"])
@pytest.mark.parametrize("failures", [0, 3])
@story
async def test_a_new_schedule_does_not_change_the_windows_of_a_backfill(site, cron, failures):
    await site.go("01-15T12:00")
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    if failures:
        site.failures["sync"] = failures
        await site.backfill("sync", NIGHTS[0], NIGHTS[2])
    site.slow.add("sync")
    await site.backfill("sync", NIGHTS[0], NIGHTS[2])
    await site.edit("sync", schedule={"cron": cron})
    await asyncio.sleep(5 * STEP)
    assert _windows(site, "sync") == list(pairwise(["01-11T01:00", *NIGHTS]))


@pytest.mark.slow
@story
async def test_a_new_schedule_does_not_change_a_backfill_that_waits_for_its_parent(site):
    await site.go("01-15T12:00")
    await site.add_job("load", NIGHTLY)
    await site.add_job("sync", NIGHTLY, after=["load"], query=WINDOW)
    site.slow.add("load")
    await site.backfill("load", NIGHTS[0], NIGHTS[2], downstream=True)
    await site.edit("sync", schedule={"cron": "0 1 1 * *"})
    await asyncio.sleep(5 * STEP)
    assert _windows(site, "sync") == list(pairwise(["01-11T01:00", *NIGHTS]))


@pytest.mark.slow(except_for=["False"])
@pytest.mark.parametrize("runs_without", [True, False])
@story
async def test_a_window_that_is_removed_and_added_again_repeats_nothing(site, runs_without):
    await site.add_job("sync", NIGHTLY, query=WINDOW)
    await site.visit(NIGHT, "01-12T12:00")
    triggered_at = short(from_rfc3339((await site.trigger("sync"))["fire_time"]))
    await site.edit("sync", target=site.definition("sync")["target"])
    if runs_without:
        await site.visit(NIGHTS[1])
    await site.edit("sync", target=site.definition("sync", query=WINDOW)["target"])
    site.received.clear()
    await site.visit(end := NIGHTS[1 + runs_without])
    assert _windows(site, "sync") == [(NIGHTS[1] if runs_without else triggered_at, end)]


@pytest.mark.slow
@story
async def test_a_new_schedule_does_not_change_the_windows_of_a_repair(site):
    await site.go("01-15T12:00")
    await site.add_job("load", NIGHTLY, query=WINDOW)
    await site.add_job("sync", after=["load"])
    site.failures["sync"] = 3
    await site.backfill("sync", NIGHTS[0], NIGHTS[2])
    site.slow.add("load")
    await site.select("load", *NIGHTS)  # They precede its creation.
    await site.edit("load", schedule={"cron": "0 * * * *"})
    await asyncio.sleep(5 * STEP)
    assert _windows(site, "load") == list(pairwise(["01-11T01:00", *NIGHTS]))
