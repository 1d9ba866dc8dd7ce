"""A save that changes a child's parents stores the best order, and keeps one run that day."""

import pytest

from tests.api.dependencies.fleet import fleet, on_each_store
from tests.api.harness import JOBS

__all__ = ["fleet", "on_each_store"]

EARLY, LATE = {"cron": "0 1 * * *"}, {"cron": "0 4 * * *"}


async def extracts(fleet, late=LATE):
    await fleet.add("early", EARLY)
    await fleet.add("late", late)


async def put(fleet, *after, status=200, **fields):
    anywhere = {"same_runner": False}
    saved = await fleet.add("load", after=list(after), status=status, target=anywhere, **fields)
    return saved.json()["after"], saved.headers.get("tocsin-warning", "")


def days(fleet, job):
    return [run.day for run in fleet.started if run.job == job]


async def test_a_new_child_follows_the_parent_that_runs_last_and_says_so(fleet):
    await extracts(fleet)
    after, warning = await put(fleet, "early", "late", status=201)
    assert after == ["late", "early"]
    assert "it is stored to run after late, early, at the times of late" in warning
    assert "load@a" not in await fleet.go("12T01:00")
    assert await fleet.go("12T04:00") == ["late@a", "load@a"]


async def test_a_definition_that_keeps_the_worse_order_changes_nothing(fleet):
    await extracts(fleet)
    await put(fleet, "early", "late", status=201)
    assert (await put(fleet, "early", "late"))[0] == ["late", "early"]
    assert (await fleet.api.get(f"{JOBS}/load"))["version"] == 1


async def test_a_parents_new_schedule_keeps_the_order_until_the_better_one_is_given(fleet):
    await extracts(fleet, {"cron": "0 0 * * *"})
    assert await put(fleet, "early", "late", status=201) == (["early", "late"], "")
    await fleet.patch("late", schedule=LATE)
    after, warning = await put(fleet, "early", "late", description="edited")
    assert (after, "run it after late, early" in warning) == (["early", "late"], True)
    assert (await put(fleet, "late", "early"))[0] == ["late", "early"]


async def test_of_two_equally_good_orders_the_stored_one_stays(fleet):
    await extracts(fleet, {"cron": "0 13 * * *"})
    await put(fleet, "early", "late", status=201)
    after, warning = await put(fleet, "late", "early")
    assert (after, "no fresher" in warning) == (["early", "late"], True)


@pytest.mark.parametrize(
    ("late", "schedule"),
    [
        pytest.param({"cron": "0 * * * *"}, None, id="they differ in frequency"),
        pytest.param({"on_demand": True}, None, id="one has no schedule"),
        pytest.param(LATE, {"cron": "0 2 * * *"}, id="its own schedule wants yesterday's result"),
    ],
)
async def test_the_given_order_counts_where_freshness_cannot_judge(fleet, late, schedule):
    await extracts(fleet, late)
    assert (await put(fleet, "early", "late", status=201, schedule=schedule))[0] == [
        "early",
        "late",
    ]
    assert (await put(fleet, "late", "early", schedule=schedule))[0] == ["late", "early"]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param(["early"], ["early", "late"], id="to a later parent"),
        pytest.param(["late", "early"], ["early"], id="to an earlier parent"),
    ],
)
@pytest.mark.parametrize("when", ["13T00:30", "13T02:30", "13T12:00"])
@pytest.mark.parametrize("delivery", ["at_least_once", "at_most_once"])
async def test_a_switch_neither_repeats_nor_drops_a_days_run(fleet, before, after, when, delivery):
    await extracts(fleet)
    await put(fleet, *before, status=201, delivery=delivery)
    await fleet.add("report", after=["load"])
    await fleet.add("mail", after=["report"], delivery=delivery)
    await fleet.add("audit", {"cron": "0 6 * * *"}, after=["report"])
    times = [f"{day}T0{hour}:00" for day in (12, 13, 14) for hour in (1, 4, 6)]
    for time in sorted([*times, when]):
        await fleet.go(time)
        if time == when:
            await put(fleet, *after, delivery=delivery)
            await fleet.settle()
    await fleet.wait(1)
    for job in ("load", "report", "mail", "audit"):
        assert (job, days(fleet, job)) == (job, [12, 13, 14])
    assert (await fleet.undone(), await fleet.troubles()) == ([], [])


@pytest.mark.parametrize("when", ["12T02:30", "12T12:00"])
async def test_a_switch_names_the_result_that_is_left_out_and_how_to_use_it(on_each_store, when):
    fleet = on_each_store
    await extracts(fleet)
    await put(fleet, "early", status=201)
    for time in sorted(["12T01:00", "12T04:00", when]):
        await fleet.go(time)
        if time == when:
            _, warning = await put(fleet, "early", "late")
    assert "does not use the result of late for 2027-01-12 04:00" in warning
    time = warning.partition("--for ")[2].split()[0]
    await fleet.post("jobs/load/chain/trigger", {"fire_time": time})
    assert await fleet.settle() == ["load@a"]


async def test_a_parent_that_is_renamed_and_rescheduled_is_no_switch(fleet):
    await extracts(fleet)
    await put(fleet, "early", status=201)
    await fleet.go("12T01:00")
    await fleet.api.ask("PATCH", f"{JOBS}/early", json={"name": "first", "schedule": LATE})
    assert "load@a" in await fleet.go("12T04:00")
