"""Marks, triggers and edits of a single job, and the undone work that they leave."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.periods.actions import mark, post
from tests.api.periods.chain import NIGHTLY, ONCE, local, states
from tests.support import build

__all__ = ["local"]


async def run_at(site, time, *, ok):
    await site.go(time)
    await site.end("bill", ok=ok)


async def undone(site):
    return [entry["period"]["reason"] for entry in (await site.api.get("/api/v1/undone"))["items"]]


async def test_marking_a_success_as_done_changes_nothing(local):
    await local.job("bill", NIGHTLY)
    await run_at(local, "12T01:00", ok=True)
    assert (await mark(local, "jobs/bill", "done", 12)).is_success
    assert await states(local, "bill") == [("12T01:00", "done", "succeeded")]


async def test_the_next_period_can_be_marked_during_a_pause(local):
    await local.job("bill", NIGHTLY)
    await post(local, "bill/pause")
    await mark(local, "jobs/bill", "skipped", 12)
    await post(local, "bill/resume")
    assert await local.go("12T01:00") == []


async def test_one_date_among_its_placeholders_makes_a_job_tracked(local):
    target = {"url": "https://example.com/{{ attempt }}?day={{ fire_date }}"}
    await local.job("bill", NIGHTLY, target=target, **ONCE)
    await run_at(local, "12T01:00", ok=False)
    assert await undone(local) == ["failed"]


async def test_an_untracked_job_lists_only_its_uncertain_calls(local):
    await local.job("bill", delivery="at_most_once")
    for status in (500, 504):
        await post(local, "bill/trigger")
        (claim,) = await local.api.claim()
        await local.api.record(build.fail(claim, local.api.clock.now, http_status=status))
    assert await undone(local) == ["unconfirmed"]


async def test_an_extra_run_warns_of_a_run_that_waits_for_its_parent_and_keeps_it(local):
    await local.job("load", NIGHTLY)
    await local.job("bill", after=["load"], delivery="at_most_once", track="latest")
    await local.go("12T01:00")
    await local.go("12T01:01")
    response = await local.api.ask("POST", f"{JOBS}/bill/trigger", status=202)
    assert "does not count for" in response.headers["Tocsin-Warning"]
    await run_at(local, None, ok=True)
    assert await local.end("load") == ["bill"]


async def test_an_edit_names_the_last_run_and_its_first_repeat(local):
    await local.job("bill", "0 13,14,23 * * *")
    for time in ("11T13:00", "11T14:00"):
        await run_at(local, time, ok=True)
    edit = {"schedule": {"cron": "0 13,20,23 * * *"}}
    response = await local.api.ask("PATCH", f"{JOBS}/bill", json=edit)
    was, again = response.headers["Tocsin-Warning"].split("runs again")
    assert ("14:00" in was, "20:00" in again) == (True, True)


async def test_a_list_has_the_times_of_each_schedule_while_it_applied(local):
    await local.job("bill", NIGHTLY)
    await post(local, "bill/pause")
    await local.go("12T12:00")
    await local.patch("bill", schedule={"cron": "0 2 * * *"})
    await local.go("13T12:00")
    listed = await states(local, "bill", to="2027-01-20")
    assert [time for time, _, _ in listed] == ["13T02:00", "12T01:00"]


@pytest.mark.parametrize("done", [False, True])
async def test_a_failed_extra_run_is_retried_unless_it_tried_a_failed_period(local, done):
    await local.job("bill", NIGHTLY, track="every", **ONCE)
    await run_at(local, "12T01:00", ok=not done)
    await local.go("12T02:00")
    await post(local, "bill/trigger", fire_time="2027-01-12")
    await run_at(local, None, ok=done)
    await local.go("12T03:00")
    extra = await post(local, "bill/trigger")
    await run_at(local, None, ok=False)
    await local.go("12T04:00")
    day = {"since": "2027-01-12T00:00:00Z", "until": "2027-01-12T04:00:00Z"}
    await local.api.client.post(f"{EXECUTIONS}:retry", json=day)
    (retried,) = [run["retry_of"] for run in await local.runs("bill") if run["retry_of"]]
    assert (retried == extra["id"]) is done


@pytest.mark.parametrize(("moved", "total"), [(False, 1), (True, 0)])
async def test_a_one_off_job_is_repaired_unless_its_run_has_moved(local, moved, total):
    await local.job("bill", schedule={"at": "2027-01-12T01:00:00Z"}, **ONCE)
    await run_at(local, "12T01:00", ok=False)
    if moved:
        await local.patch("bill", schedule={"at": "2027-01-13T01:00:00Z"})
    assert (await post(local, "bill/repairs:preview"))["total"] == total


async def test_an_earlier_success_recovers_no_job_while_one_later_period_is_open(local):
    await local.job("bill", NIGHTLY, overlap="allow", **ONCE)
    for day in (12, 13, 14):
        await local.go(f"{day}T01:00")
    oldest, *later = local.running.pop("bill")
    await local.go("14T02:00")
    await post(local, "bill/trigger", fire_time="2027-01-13")
    await run_at(local, None, ok=True)
    now = local.api.clock.now
    await local.api.record(*(build.fail(claim, now) for claim in later), build.succeed(oldest, now))
    assert await local.incidents() == [{"bill": "failed"}]
