"""Edits, files and deletions name the work that they repeat or drop."""

import asyncio

import pytest

from tests.simulation.periods.site import story

NIGHTLY = "0 2 * * *"


def on(day):
    return {"cron": f"0 2 {day} * *"}


async def add_payroll(site, day):
    await site.add_job("pay", **on(day))
    await site.add_job("mail", after=["pay"])
    await site.visit("01-22T02:00", "01-23T12:00")


async def save_in_editor(site, day):
    definition = site.definition("pay", **on(day))
    preview = await site.post("/jobs/pay/edits:preview", definition)
    await site.act("/jobs/pay", definition, "PUT")
    assert (site.warning or "") == "; ".join(preview["warnings"])
    if time := preview["repeated_time"]:
        await site.mark("pay", "skipped", time, downstream=True)


async def apply(site, *jobs, route="/apply", monitors=()):
    resources = {"jobs": jobs, "monitors": monitors}
    plan = await site.act(route, {"resources": resources, "owner": "repo", "prune": True})
    return {step["name"]: step for step in plan["steps"]}, plan["warnings"]


@pytest.mark.slow(except_for=["[25]-False"])
@pytest.mark.parametrize("paused", [False, True])
@pytest.mark.parametrize("days", [[25], [25, 26], [25, 22], [25, 21]], ids=str)
@story
async def test_the_editor_skips_a_payday_that_moves_after_its_run(site, days, paused):
    await add_payroll(site, 22)
    if paused:
        await site.act("/jobs/pay/pause")
    for day in days:
        await save_in_editor(site, day)
    await site.act("/jobs/pay/resume")
    await site.visit("01-25T02:00", "01-26T02:00", f"02-{days[-1]}T02:00")
    assert site.successes("pay") == site.successes("mail") == ["01-22T02:00", f"02-{day}T02:00"]
    assert (await site.undone(), await site.incidents()) == ([], [])


@pytest.mark.slow
@pytest.mark.parametrize("route", ["/plan", "/apply"])
@story
async def test_a_file_warns_of_a_second_payday(site, route):
    await add_payroll(site, 22)
    steps, _ = await apply(site, site.definition("pay", **on(25)), route=route)
    assert steps["pay"]["warning"] == (
        "the job was due this month at 2027-01-22 02:00 UTC, "
        "so it will not run at 2027-01-25 02:00 UTC by itself; to skip that run after this "
        "change, use `tocsin jobs mark pay skipped 2027-01-25T02:00:00+00:00 --downstream`; "
        "to let it start, use `tocsin jobs unskip pay`"
    )


@pytest.mark.slow
@pytest.mark.parametrize("month", ["01", "02"], ids=["first", "second"])
@story
async def test_a_payday_that_moves_into_the_past_needs_a_check(site, month):
    await add_payroll(site, 25)
    if month == "02":
        await site.visit("01-25T02:00", "02-23T12:00")
    await save_in_editor(site, 22)
    assert "loses a run this month" in site.warning
    await site.repair("pay")
    await site.press_repair("pay")
    assert await site.undone() == [(job, f"{month}-22", "check") for job in ("mail", "pay")]
    site.slow.add("pay")
    periods = [{"job": job, "period": f"2027-{month}-22"} for job in ("pay", "mail")]
    await site.act("/jobs/pay/repairs", {"periods": periods})
    assert 22 not in site.days("mail")
    await asyncio.sleep(60)
    assert [site.days(job).count(22) for job in ("pay", "mail")] == [1, 1]
    assert await site.undone() == []


@pytest.mark.slow
@story
async def test_moving_a_payday_back_does_not_leave_it_to_be_paid_twice(site):
    await add_payroll(site, 25)
    for day in (22, 25):
        await site.edit("pay", schedule=on(day))
    assert (site.warning or "", await site.undone()) == ("", [])
    await site.visit("01-25T02:00")
    assert site.days("pay") == site.days("mail") == [25]


@story
async def test_weekly_schedules_are_compared_over_the_week(site):
    await site.add_job("report", "0 2 * * tue")
    await site.visit("01-12T02:00", "01-13T12:00")
    await site.edit("report", schedule={"cron": "0 2 * * fri"})
    assert "due this week at 2027-01-12 02:00" in site.warning


@pytest.mark.slow
@story
async def test_a_plan_warns_that_it_drops_a_waiting_run(site):
    await site.add_job("load", NIGHTLY)
    await site.add_job("bill", NIGHTLY, after=["load"])
    site.failures["load"] = 1
    await site.visit("01-12T02:00")
    moved = site.definition("bill", "0 1 * * *", after=["load"])
    for route in ("/plan", "/apply"):
        steps, _ = await apply(site, moved, route=route)
        assert "this drops the period 2027-01-12 02:00" in steps["bill"]["warning"]
    assert ("bill", "01-12", "check") in await site.undone()


def chain(site, name="bill", **fields):
    parent = site.definition("bill", NIGHTLY) | {"name": name, **fields}
    return parent, site.definition("mail", after=[name])


@pytest.mark.slow
@story
async def test_a_renamed_job_keeps_what_is_done_and_owed(site):
    await apply(site, *chain(site))
    site.failures["mail"] = 2
    await site.visit("01-12T02:00", "01-13T02:00")
    for expected in ("updated", None):
        steps, _ = await apply(site, *chain(site, "charge", renamed_from="bill"))
        results = {name: step.get("error") or step.get("result") for name, step in steps.items()}
        assert results == {"charge": expected, "mail": expected}
    await site.repair("mail")
    assert site.days("bill") == site.days("mail") == [12, 13]
    steps, _ = await apply(site)
    assert {name: step["result"] for name, step in steps.items()} == dict.fromkeys(
        ("charge", "mail"), "deleted"
    )


@pytest.mark.slow
@story
async def test_a_rename_without_the_field_warns_and_repeats_nothing(site):
    await apply(site, *chain(site))
    site.failures["mail"] = 1
    await site.visit("01-12T02:00")
    site.failures["bill"] = 1
    await site.visit("01-13T02:00")
    steps, warnings = await apply(site, *chain(site, "charge"))
    assert steps["bill"]["warning"].startswith("is kept for its 1 undone period")
    assert steps["bill"]["differences"][0]["after"] == "retired"
    assert "add `renamed_from: bill`" in warnings[0]
    await site.repair("mail")
    await site.press_repair("mail")
    assert site.days("bill") == [12]


@story
async def test_a_file_cannot_rename_what_is_defined_elsewhere(site):
    await apply(site, *chain(site))
    renamed = chain(site, "charge", renamed_from="bill")[0]
    steps, _ = await apply(site, *chain(site), renamed)
    assert "another entry" in str(steps["charge"]["error"])
    plan = await site.post("/apply", {"resources": {"jobs": [renamed]}, "owner": "other"})
    assert "belongs to the file set repo" in str(plan["steps"][0]["error"])


@story
async def test_a_renamed_monitor_keeps_its_ping_url(site):
    monitor = {"name": "dump", "schedule": {"cron": NIGHTLY}}
    await apply(site, site.definition("load", after=[{"monitor": "dump"}]), monitors=[monitor])
    (before,) = await site.items("/monitors?limit=9")
    steps, _ = await apply(
        site,
        site.definition("load", after=[{"monitor": "backup"}]),
        monitors=[monitor | {"name": "backup", "renamed_from": "dump"}],
    )
    assert [step.get("error") for step in steps.values()] == [None, None]
    (after,) = await site.items("/monitors?limit=9")
    assert (after["name"], after["ping_url"]) == ("backup", before["ping_url"])


@story
async def test_a_backfill_warns_of_a_deleted_job_with_its_name(site):
    await site.add_job("bill", NIGHTLY)
    await site.visit("01-12T02:00")
    await site.post("/jobs/bill/backfills:preview", {"from": "2027-01-01"})
    assert not site.warning
    await site.act("/jobs/bill", method="DELETE")
    await site.add_job("bill", NIGHTLY)
    for route in ("backfills:preview", "backfills"):
        await site.post(f"/jobs/bill/{route}", {"from": "2027-01-12"})
        assert "a deleted job was also named bill" in site.warning


@story
async def test_resuming_names_the_deliveries_that_the_pause_has_dropped(site):
    await site.add_job("ship")
    hook = await site.add_hook("ship")
    await site.act("/jobs/ship/pause")
    await site.deliver(hook, 1)
    await site.act("/jobs/ship/resume")
    assert "1 undone period to repair or mark" in site.warning
