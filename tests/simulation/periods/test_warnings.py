"""An action says which periods it repeats, drops or leaves undone, and otherwise nothing."""

import asyncio

import pytest

from tests.simulation.periods.site import story

NIGHTLY = "0 1 * * *"
NIGHT = "01-12T01:00"
PERIOD = "2027-01-12T01:00:00+00:00"


@pytest.mark.slow
@story
async def test_actions_on_a_healthy_job_have_no_warning(site):
    await site.add_job("load", NIGHTLY)
    await site.visit(NIGHT)
    for action in ("trigger", "skip", "unskip", "pause", "resume"):
        await site.act(f"/jobs/load/{action}")
        assert not site.warning, action
    await site.trigger("load", "2027-01-03")
    assert not site.warning
    await site.edit("load", schedule={"cron": "30 0 * * *"})
    assert not site.warning


@story
async def test_naming_a_done_period_warns_of_the_repeat(site):
    await site.add_job("load", NIGHTLY)
    await site.visit(NIGHT)
    await site.trigger("load", "2027-01-12")
    assert site.warning == "this run repeats the period 2027-01-12 01:00 UTC, which is done"


@story
async def test_a_later_time_warns_of_a_second_run_today(site):
    await site.add_job("load", NIGHTLY)
    await site.visit(NIGHT)
    await site.edit("load", schedule={"cron": "0 2 * * *"})
    assert "runs again at 2027-01-12 02:00" in site.warning


@story
async def test_an_earlier_time_warns_that_today_has_no_run(site):
    await site.add_job("load", "0 2 * * *")
    await site.go("01-12T01:30")
    await site.edit("load", schedule={"cron": NIGHTLY})
    assert site.warning == (
        "the job loses a run today, because 2027-01-12 01:00 UTC has passed; to run it after "
        f"this change, use `tocsin jobs repair load --period {PERIOD}`"
    )


@pytest.mark.slow
@story
async def test_an_edit_warns_that_it_drops_the_waiting_run(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("payroll", NIGHTLY, after=["load"])
    site.failures["load"] = 1
    await site.visit(NIGHT)
    await site.edit("payroll", schedule={"cron": "30 0 * * *"})
    assert "period 2027-01-12 01:00 UTC" in site.warning
    assert await site.endings("payroll") == [("cancelled", "changed")]


@pytest.mark.slow(except_for=["2-trigger-2 earlier runs"])
@pytest.mark.parametrize(
    ("failures", "remedy", "words"),
    [
        (2, "repairs", None),
        (1, "trigger", "1 earlier run"),
        (2, "trigger", "2 earlier runs"),
    ],
)
@story
async def test_a_recovery_message_counts_the_open_periods(site, failures, remedy, words):
    settings = {"url": f"https://app.example.com/{site.name}/alerts"}
    await site.require("PUT", "/channels/ops", {"kind": "webhook", "settings": settings})
    await site.add_job("load", NIGHTLY, track="every")
    site.failures["load"] = failures
    await site.visit(*[NIGHT, "01-13T01:00"][:failures])
    await site.act(f"/jobs/load/{remedy}")
    await asyncio.sleep(60)
    recovery = site.messages[-1]
    (subject,) = recovery["data"]["incident"]["subjects"]
    assert subject["recovered_at"]
    assert subject["open_periods"] == (failures if words else 0)
    assert words in str(recovery) if words else "undone" not in str(recovery)
