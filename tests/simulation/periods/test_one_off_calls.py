"""A refund that fails stays listed until somebody settles it, and reminders make no noise."""

import asyncio

import pytest

from tests.simulation.periods.nights import ONCE
from tests.simulation.periods.site import story
from tests.simulation.periods.world import STEP, at, rfc3339

DUE, LATER, MONDAY = "01-12T10:00", "01-13T10:00", "01-15T09:00"
EVERY = {"track": "every"}
NOT_DONE, CHECK = ([("refund", "01-12", status)] for status in ("not_done", "check"))


def once_at(time):
    return {"at": rfc3339(at(time))}


async def fail_refund(site, status=500, **fields):
    await site.add_job("refund", schedule=once_at(DUE), **fields)
    site.failures["refund"], site.error_status = 1, status
    await site.visit(DUE)


@pytest.mark.slow
@pytest.mark.parametrize("fields", [EVERY, ONCE], ids=["every", "never-twice"])
@story
async def test_a_failed_refund_outlasts_its_incident_and_is_repaired_once(site, fields):
    await fail_refund(site, **fields)
    await site.visit(MONDAY)
    assert [bool(incident["closed_at"]) for incident in await site.incidents()] == [True]
    assert await site.undone() == NOT_DONE
    for _ in range(2):
        await site.repair("refund")
    assert (site.successes("refund"), await site.undone()) == ([DUE], [])


@pytest.mark.slow(except_for=["never-twice"])
@pytest.mark.parametrize("fields", [EVERY, ONCE], ids=["every", "never-twice"])
@story
async def test_a_refund_without_a_result_needs_a_check(site, fields):
    await fail_refund(site, 502, **fields)
    await site.repair("refund")
    await site.press_repair("refund")
    assert (site.called(), await site.undone()) == (["refund"], CHECK)
    await site.mark("refund", "done", "latest")
    assert await site.undone() == []


@pytest.mark.slow
@story
async def test_a_refund_that_an_outage_has_missed_needs_a_check(site):
    await site.add_job("refund", schedule=once_at(DUE), misfire={"policy": "skip"}, **EVERY)
    await site.visit("01-12T00:01")
    await site.world.kill()
    await site.go(LATER)
    await site.world.restart()
    assert (site.called(), await site.undone()) == ([], CHECK)
    await site.select("refund", DUE)
    assert (site.successes("refund"), await site.undone()) == ([DUE], [])


@pytest.mark.parametrize("times", ["owed", "skipped"])
@story
async def test_a_refund_whose_time_falls_into_a_pause_is_listed_if_it_is_owed(site, times):
    await site.add_job("refund", schedule=once_at(DUE), **EVERY)
    await site.act("/jobs/refund/pause", {"times": times})
    await site.visit(LATER)
    await site.world.review_pauses()
    expected = CHECK if times == "owed" else []
    assert await site.undone() == expected
    await site.act("/jobs/refund/resume")
    assert (site.called(), await site.undone()) == ([], expected)


@story
async def test_a_later_run_turns_the_entry_into_a_check(site):
    await fail_refund(site, **EVERY)
    await site.trigger("refund")
    await site.repair("refund")
    assert (site.days("refund"), await site.undone()) == ([12], CHECK)


@pytest.mark.slow
@pytest.mark.parametrize("track", ["every", "latest"])
@story
async def test_a_new_time_turns_the_entry_into_a_check_and_runs(site, track):
    await fail_refund(site, **EVERY, **ONCE)
    await site.edit("refund", schedule=once_at("01-12T15:00"), track=track)
    assert await site.undone() == CHECK
    await site.press_repair("refund")
    await site.visit("01-12T15:00")
    (left,) = (await site.repair("refund"))["remaining"]
    assert "2027-01-12 15:00" in left["advice"]
    assert (site.successes("refund"), await site.undone()) == (["01-12T15:00"], CHECK)


@pytest.mark.slow(except_for=["move-0.05"])
@pytest.mark.parametrize("seconds_before", [3_600, 0.05])
@pytest.mark.parametrize("change", ["move", "cancel", "delete"])
@story
async def test_moving_or_cancelling_a_refund_before_it_is_due_lists_nothing(
    site, change, seconds_before
):
    await site.add_job("refund", schedule=once_at(DUE), **EVERY)
    await site.world.go(at(DUE) - seconds_before)
    assert len(await site.executions()) == (seconds_before < 1), "runs are created a little ahead"
    if change == "move":
        await site.edit("refund", schedule=once_at(LATER))
    elif change == "cancel":
        await site.act("/jobs/refund/cancel")
    else:
        await site.act("/jobs/refund", method="DELETE")
    await site.visit("01-12T10:01", LATER)
    assert site.successes("refund") == [LATER] * (change == "move")
    assert (await site.undone(), await site.incidents()) == ([], [])


@story
async def test_deleting_a_failed_refund_says_what_is_forgotten(site):
    await fail_refund(site, **ONCE)
    await site.act("/jobs/refund", method="DELETE")
    assert (site.warning, await site.undone()) == ("this forgets 1 undone period", [])


@pytest.mark.slow
@pytest.mark.parametrize(
    "fields",
    [{"track": "latest"} | fields for fields in ({}, ONCE, {"after": ["bill"]})],
    ids=["plain", "once", "child"],
)
@story
async def test_an_untracked_one_off_is_not_listed_and_its_alert_says_how_to_run_it(site, fields):
    await site.add_job("bill", "0 2 * * *", **EVERY)
    await site.visit("01-12T02:00")
    await fail_refund(site, **fields)
    await asyncio.sleep(60)
    ((subject,),) = (incident["subjects"] for incident in await site.incidents())
    assert await site.undone() == []
    *command, run, option, namespace = subject["hint"].split("`")[1].split()
    assert (*command, option, namespace) == ("tocsin", "runs", "retry", "--namespace", site.name)
    await site.act(f"/executions/{run}/retry")
    assert site.successes("refund") == [DUE]


@story
async def test_a_failure_from_before_the_tracking_is_not_listed(site):
    """That is how an earlier version has left the failures of tracked one-off jobs."""
    await fail_refund(site, track="latest")
    await site.edit("refund", **EVERY)
    await site.world.review_pauses()
    await site.edit("refund", schedule=once_at(LATER))
    assert await site.undone() == []


@pytest.mark.slow(except_for=["trigger-504"])
@pytest.mark.parametrize("status", [500, 504])
@pytest.mark.parametrize("recovery", ["trigger", "move"])
@story
async def test_the_retry_of_an_incident_treats_a_refund_like_a_recurring_job(
    site, status, recovery
):
    await site.add_job("refund", schedule=once_at(DUE), **ONCE)
    await site.add_job("bill", "0 10 * * *", **ONCE)
    site.failures.update(refund=1, bill=1)
    site.error_status = status
    await site.visit(DUE)
    await asyncio.sleep(60)
    for name, schedule in (("refund", once_at("01-12T11:00")), ("bill", {"cron": "0 11 * * *"})):
        await (site.trigger(name) if recovery == "trigger" else site.edit(name, schedule=schedule))
    if (status, recovery) == (504, "move"):
        await site.act("/jobs/bill/unskip")
    await site.visit("01-12T11:00")
    assert site.days("refund") == site.days("bill") == [12]
    for incident in await site.incidents():
        await site.act(f"/incidents/{incident['id']}/retry", {})
        assert "whose work a later run has done" in site.warning
    await asyncio.sleep(STEP)
    assert site.days("refund") == site.days("bill") == [12]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "revives"),
    [("put", False), ("put-body", True), ("batch", True), ("patch-time", True), ("patch", False)],
)
@story
async def test_a_change_that_revives_a_cancelled_refund_warns(site, change, revives):
    await site.add_job("refund", schedule=once_at(DUE), **ONCE)
    job = site.definition("refund", schedule=once_at(DUE), **ONCE)
    edited = job | {"target": job["target"] | {"body": {"amount": 2}}}
    await site.act("/jobs/refund/cancel")
    if change.startswith("patch"):
        await site.edit("refund", **({"schedule": once_at(DUE)} if revives else {"tags": ["a"]}))
    elif change == "batch":
        await site.act("/jobs:batch", {"jobs": [edited]}, "PUT")
    else:
        await site.act("/jobs/refund", job | {"tags": ["a"]} if change == "put" else edited, "PUT")
    warns = "was cancelled, and now runs at 2027-01-12 10:00" in (site.warning or "")
    await site.visit(DUE)
    assert (len(site.received), warns) == (revives, revives)


@story
async def test_a_batch_gives_three_warnings_and_names_the_other_jobs(site):
    jobs = [site.definition(name, schedule=once_at(DUE), target={"log": "new"}) for name in "abcd"]
    for name in "abcd":
        await site.add_job(name, schedule=once_at(DUE))
        await site.act(f"/jobs/{name}/cancel")
    await site.act("/jobs:batch", {"jobs": jobs}, "PUT")
    assert site.warning.count("the job was cancelled") == 3
    assert site.warning.endswith('there are also warnings for "d"')


@story
async def test_moving_a_refund_between_its_retries_says_that_it_was_attempted(site):
    await fail_refund(site, 503, retry={"max_attempts": 3, "initial": "1h", "max": "1h"}, **EVERY)
    await site.edit("refund", schedule=once_at(LATER))
    assert site.warning == (
        "this drops the remaining retries of the period 2027-01-12 10:00 UTC, which had "
        "already been attempted"
    )
