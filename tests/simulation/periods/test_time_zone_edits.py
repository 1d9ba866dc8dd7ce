"""An edit of the time zone is judged by the dates that the job sends."""

import re

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, fail
from tests.simulation.periods.site import story
from tests.support.tables import table


async def move(site, zone):
    """Apply a file with another time zone, and return the plan's warning."""
    job = site.definition("bill", schedule={"cron": NIGHTLY, "timezone": zone}, **DATED)
    plan = await site.act("/apply", {"resources": {"jobs": [job]}})
    return plan["steps"][0].get("warning") or ""


def billed(site):
    return [int(call.query["day"][-2:]) for call in site.received if call.succeeded]


@pytest.mark.slow
@table(
    ("time", "zone", "warning", "visits"),
    {
        "going west repeats today": (
            "03:00",
            "America/New_York",
            "runs again",
            ["01-12T07:00", "01-13T07:00"],
        ),
        "going west repeats nothing once that time has passed too": (
            "15:00",
            "America/New_York",
            None,
            ["01-13T07:00"],
        ),
        "going east loses nothing while that time is still to come": (
            "03:00",
            "Asia/Tokyo",
            None,
            ["01-12T17:00"],
        ),
        "going east loses tomorrow": ("20:00", "Asia/Tokyo", "loses a run", []),
    },
)
@story
async def test_the_command_in_the_warning_bills_each_date_once(site, time, zone, warning, visits):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit("01-12T02:00", f"01-12T{time}")
    said = await move(site, zone)
    assert warning in said if warning else not said
    if command := re.search(r"`tocsin jobs mark bill skipped (\S+) --downstream`", said):
        await site.mark("bill", "skipped", command[1], downstream=True)
    if command := re.search(r"`tocsin jobs repair bill --period (\S+)`", said):
        await site.act("/jobs/bill/repairs", {"periods": [{"period": command[1]}]})
    await site.visit(*visits)
    assert (billed(site), await site.undone()) == ([12, 13], [])


@story
async def test_moving_the_zone_back_neither_repeats_nor_loses_a_date(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit("01-12T02:00", "01-12T20:00")
    await move(site, "Asia/Tokyo")
    assert not await move(site, "UTC")
    await site.visit("01-13T02:00")
    assert (billed(site), await site.undone()) == ([12, 13], [])


@pytest.mark.slow
@story
async def test_a_waiting_child_keeps_its_date_through_an_edit_of_the_zone(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.add_job("mail", after=["bill"], **DATED)
    await fail(site, "bill", 12)
    await site.go("01-12T15:00")
    await move(site, "America/New_York")
    await site.press_repair("bill")
    assert billed(site) == [12, 12]


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["repair", "retry", "trigger"])
@story
async def test_a_period_keeps_its_date_through_an_edit_of_the_zone(site, remedy):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit("01-12T02:00")
    await fail(site, "bill", 13)
    await site.go("01-13T15:00")
    await move(site, "America/New_York")
    if remedy == "trigger":
        await site.trigger("bill", "2027-01-13")
    else:
        await (site.press_repair("bill") if remedy == "repair" else site.retry_all())
    assert (billed(site), await site.undone()) == ([12, 13], [])


async def miss_days_and_move_west(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit("01-12T02:00")
    await site.world.kill()
    await site.go("01-16T11:00")
    await site.world.restart()
    await site.visit("01-16T11:01")
    await move(site, "America/Los_Angeles")


@pytest.mark.slow
@story
async def test_the_date_that_a_missed_period_sends_names_it(site):
    await miss_days_and_move_west(site)
    (marked,) = (await site.mark("bill", "done", "2027-01-13"))["periods"]
    assert marked["fire_time"].startswith("2027-01-13T02:00")
    for period in ("2027-01-15", "2027-01-14..2027-01-14"):
        await site.act("/jobs/bill/repairs", {"periods": [{"period": period}]})
    assert (billed(site), await site.undone()) == ([12, 16, 15, 14], [])
    await site.trigger("bill", "2027-01-14")
    assert "which is done" in site.warning
    assert "2027-01-14 02:00" in site.warning


@pytest.mark.slow
@story
async def test_a_period_is_shown_in_the_zone_that_it_had(site):
    await miss_days_and_move_west(site)
    await site.visit("01-17T10:00")
    periods = await site.items("/jobs/bill/periods")
    assert [period.get("former_timezone") for period in periods] == [None, *["UTC"] * 5]
