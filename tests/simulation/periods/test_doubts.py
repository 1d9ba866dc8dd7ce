"""Repair preselects a period only if no call can have done its work."""

import asyncio

import pytest

from tests.simulation.periods.nights import DATED, NIGHTLY, ONCE, fail
from tests.simulation.periods.site import story

ASK = "?refuse_repeat=true"
NIGHT = "2027-01-12T02:00:00Z"


async def add_impatient_job(site, **fields):
    definition = site.definition("bill", NIGHTLY, **fields)
    definition["target"]["timeout"] = 5
    await site.post("/jobs", definition)
    site.slow.add("bill")


async def assert_needs_check(site, words, job="bill"):
    calls = len(site.received)
    await site.press_repair(job)
    (left,) = (await site.repair(job))["remaining"]
    assert (left["period"]["status"], len(site.received)) == ("check", calls)
    assert words in left["period"]["description"]
    return left["period"]


@pytest.mark.slow
@story
async def test_a_timeout_of_a_tracked_job_needs_a_check_and_stays_open(site):
    await add_impatient_job(site, **DATED)
    await site.visit("01-12T02:00")
    assert (await assert_needs_check(site, "may have worked"))["state"] == "open"
    assert await site.undone() == [("bill", "01-12", "check")]
    await site.select("bill", "01-12T02:00")
    assert await site.undone() == []


@story
async def test_an_earlier_attempt_counts_whatever_the_job_retries(site):
    await add_impatient_job(site, **DATED, retry={"max_attempts": 2, "on": ["timeout", "5xx"]})
    await fail(site, "bill", 12)
    assert len(site.received) == 2
    await assert_needs_check(site, "may have worked")


@pytest.mark.slow
@pytest.mark.parametrize(("status", "shown"), [(502, "check"), (504, "check"), (503, "not_done")])
@story
async def test_only_a_gateways_error_leaves_the_outcome_open(site, status, shown):
    await site.add_job("bill", NIGHTLY, **DATED)
    site.error_status = status
    await fail(site, "bill", 12)
    assert await site.undone() == [("bill", "01-12", shown)]


@pytest.mark.parametrize(("conditions", "preselected"), [(["timeout"], True), (["dns"], False)])
@story
async def test_an_untracked_job_is_preselected_if_it_retries_that_failure(
    site, conditions, preselected
):
    await add_impatient_job(site, retry={"max_attempts": 1, "on": conditions})
    await site.visit("01-12T02:00")
    (choice,) = (await site.post("/jobs/bill/repairs:preview"))["choices"]
    assert choice["preselected"] is preselected
    assert "may have worked" in choice["period"]["description"]


@story
async def test_a_later_window_that_timed_out_may_have_done_a_failed_period(site):
    definition = site.definition("bill", NIGHTLY, query="?since={{ since }}")
    await site.post("/jobs", definition)
    await fail(site, "bill", 12)
    site.error_status = 504
    await fail(site, "bill", 13)
    assert await site.statuses("bill") == ["check", "check"]


@pytest.mark.slow
@story
async def test_a_refused_repeat_of_a_done_period_needs_a_check(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await site.visit("01-12T02:00")
    site.failures["bill"], site.error_status = 1, 409
    await site.trigger("bill", "2027-01-12")
    await assert_needs_check(site, "done before")
    assert len({call.period_key for call in site.received}) == 2, "the repeat was deliberate"


@pytest.mark.slow(except_for=["524-check"])
@pytest.mark.parametrize(("status", "shown"), [(504, "check"), (524, "check"), (500, "not_done")])
@story
async def test_a_run_by_hand_counts_until_it_has_clearly_failed(site, status, shown):
    await site.add_job("bill", NIGHTLY, **DATED, **ONCE)
    await fail(site, "bill", 12)
    site.slow.add("bill")
    site.failures["bill"], site.error_status = 1, status
    await site.trigger("bill")
    assert await site.undone() == [("bill", "01-12", "check")]
    await asyncio.sleep(30)
    assert await site.undone() == [("bill", "01-12", shown)]


@pytest.mark.slow
@story
async def test_a_repair_leaves_out_what_was_run_by_hand_after_its_request(site):
    await site.add_job("bill", NIGHTLY, **DATED, overlap="allow")
    await fail(site, "bill", 12, 13)
    site.slow.add("bill")
    await site.press_repair("bill")
    site.slow.add("bill")
    await site.trigger("bill")
    await asyncio.sleep(60)
    assert site.days("bill") == [12, 13]


@story
async def test_only_the_delivery_that_was_redone_needs_a_check(site):
    await site.add_job("ship", params={"c": {}}, track="every")
    site.broken.add("ship")
    for customer in ("41", "42"):
        await site.trigger("ship", params={"c": customer})
    site.broken.clear()
    await site.trigger("ship", params={"c": "42"})
    assert await site.statuses("ship") == ["not_done", "check", "done"]


@story
async def test_a_later_delivery_without_inputs_is_other_work_but_a_trigger_is_not(site):
    await site.add_job("ship")
    hook = await site.add_hook("ship")
    site.failures["ship"] = 1
    for number in (1, 2):
        await site.deliver(hook, number)
        await asyncio.sleep(5)
    assert await site.undone() == [("ship", "01-12", "not_done")]
    await site.trigger("ship")
    assert await site.undone() == [("ship", "01-12", "check")]


@pytest.mark.slow(except_for=["bulk"])
@pytest.mark.parametrize("way", ["trigger", "retry", "bulk", "incident", "backfill"])
@story
async def test_a_request_that_may_repeat_work_is_refused_on_demand_and_else_warns(site, way):
    await site.add_job("bill", NIGHTLY, **DATED)
    site.failures["bill"], site.error_status = 1, 502
    await site.visit("01-12T02:00")
    (run,), (incident,) = await site.executions("bill"), await site.incidents()
    path, body = {
        "trigger": ("/jobs/bill/trigger", {"fire_time": NIGHT}),
        "retry": (f"/executions/{run['id']}/retry", None),
        "bulk": ("/executions:retry", {"since": NIGHT}),
        "incident": (f"/incidents/{incident['id']}/retry", {}),
        "backfill": ("/jobs/bill/backfills", {"from": NIGHT}),
    }[way]
    status, problem = await site.send("POST", path + ASK, body)
    assert (status, problem["code"]) == (409, "repeats_work")
    await site.act(path, body)
    assert "may be done" in site.warning
    assert len(site.received) == 2


@pytest.mark.slow
@story
async def test_a_trigger_for_a_date_is_refused_on_demand_unless_the_period_is_not_done(site):
    await site.add_job("bill", NIGHTLY, **DATED)
    await fail(site, "bill", 12)
    site.slow.add("bill")
    details = []
    for _ in range(3):
        _, response = await site.send("POST", f"/jobs/bill/trigger{ASK}", {"fire_time": NIGHT})
        details.append(response.get("detail", "").partition("which ")[2])
        await asyncio.sleep(20)
    assert details == ["", "has an unfinished run", "is done"]
