"""A refund that somebody triggers before its time is not paid again at that time."""

import asyncio

import pytest

from tests.simulation.periods.world import STEP, at, rfc3339
from tests.simulation.restores.stories import ON_STORES, ONCE, TRACKED, story

pytestmark = pytest.mark.slow(except_for=["sqlite"])

DUE = "01-12T10:00"
HELD = [("refund", "01-12", "check")]


async def add_refund(site, **fields):
    await site.add_job("refund", schedule={"at": rfc3339(at(DUE))}, **fields)


async def repair_every_way(site):
    await site.repair("refund")
    await site.press_repair("refund")
    await site.retry_all()
    await site.act("/undone/repairs", {"name": "*", "repeat_uncertain": True})


@pytest.mark.parametrize("store", ON_STORES)
@story
async def test_the_scheduled_run_is_held_back_and_warns_once(site, store):
    await add_refund(site, **ONCE)
    await site.trigger("refund")
    assert "will not run at 2027-01-12 10:00" in site.warning
    assert "`tocsin jobs unskip refund`" in site.warning
    await site.visit(DUE)
    await asyncio.sleep(120)
    await repair_every_way(site)
    assert (site.called(), await site.undone()) == (["refund"], HELD)
    (entry,) = await site.items("/undone?limit=3")
    assert "trigger with the same inputs" in entry["period"]["description"]
    ((subject,),) = (incident["subjects"] for incident in await site.incidents())
    assert subject["name"] == "undone/refund"


@pytest.mark.parametrize("event", ["timeout", "untracked", "put", "pause", "expiry", "restore"])
@story
async def test_nothing_but_a_choice_releases_it(site, event):
    await add_refund(site, **ONCE, track="latest" if event == "untracked" else None)
    site.failures["refund"], site.error_status = int(event == "timeout"), 504
    if event == "pause":
        await site.act("/jobs/refund/pause")
    await site.trigger("refund")
    if event == "put":
        job = site.definition("refund", schedule={"at": rfc3339(at(DUE))}, tags=["new"], **ONCE)
        await site.act("/jobs/refund", job, "PUT")
    elif event == "restore":
        await site.restore("01-12T12:00")
        await site.release()
    await site.visit(*[DUE] * (event != "restore"), "01-12T13:00")
    if event == "pause":
        await site.act("/jobs/refund/resume")
    elif event == "expiry":
        await site.go("03-12T00:00")
        await site.expire_history()
    await repair_every_way(site)
    assert (len(site.received), await site.undone()) == (event != "restore", HELD)


@pytest.mark.parametrize(("choice", "calls"), [("unskip", 2), ("move", 2), ("mark", 1)])
@story
async def test_a_choice_leaves_no_entry_and_outlasts_a_repeated_request(site, choice, calls):
    await add_refund(site, **ONCE)
    trigger = ("POST", "/jobs/refund/trigger", {}, {"idempotency-key": "now"})
    await site.send(*trigger)
    await asyncio.sleep(STEP)
    if choice == "unskip":
        await site.act("/jobs/refund/unskip")
    elif choice == "move":
        await site.edit("refund", schedule={"at": rfc3339(at("01-12T11:00"))})
    else:
        await site.mark("refund", "skipped", "next")
    await site.send(*trigger)
    await site.visit(DUE, "01-12T11:00")
    assert (len(site.received), await site.undone(), await site.incidents()) == (calls, [], [])


@story
async def test_a_refund_whose_trigger_has_failed_is_listed_and_can_be_repaired(site):
    await add_refund(site, **ONCE)
    site.failures["refund"] = 1
    await site.trigger("refund")
    await site.visit(DUE)
    assert (site.successes("refund"), await site.undone()) == ([], HELD)
    await site.select("refund", DUE)
    assert (site.successes("refund"), await site.undone()) == ([DUE], [])


@story
async def test_a_run_that_jitter_delays_is_held_back_after_its_time(site):
    await site.add_job("refund", schedule={"at": rfc3339(at(DUE)), "jitter": "12h"}, **ONCE)
    await site.world.go(at(DUE) + 0.01)
    await site.trigger("refund")
    await site.visit("01-12T22:00")
    assert (site.called(), await site.undone()) == (["refund"], HELD)


@story
async def test_a_trigger_leaves_a_persons_skip_alone(site):
    await add_refund(site, **ONCE)
    await site.act("/jobs/refund/skip")
    await site.trigger("refund")
    assert not site.warning
    await site.visit(DUE)
    assert (site.called(), await site.undone()) == (["refund"], [])


@pytest.mark.parametrize(
    ("fields", "request_body"),
    [({}, {}), (TRACKED, {}), (ONCE, {"body": {"amount": 1}}), ({"track": "latest"}, {})],
    ids=["plain", "tracked", "other-body", "reminder"],
)
@story
async def test_any_other_job_runs_again_and_says_so(site, fields, request_body):
    await add_refund(site, **fields)
    await site.trigger("refund", **request_body)
    assert "runs again at 2027-01-12 10:00" in site.warning
    await site.visit(DUE)
    assert (len(site.received), await site.undone()) == (2, [])


@story
async def test_moving_a_refund_to_the_present_pays_once_and_lists_nothing(site):
    await add_refund(site, **ONCE)
    await site.go("01-12T09:00")
    await site.edit("refund", schedule={"at": rfc3339(at("01-12T09:00"))})
    await site.visit(DUE)
    assert (site.called(), await site.undone(), await site.incidents()) == (["refund"], [], [])
