"""A child that waits for its parents either runs or alerts, and each action says what it did."""

import asyncio

import pytest

from tests.simulation.periods.site import ALERT, story
from tests.simulation.periods.world import STEP

NIGHTLY = "0 1 * * *"
NIGHT = "01-12T01:00"
MISSED_HOUR, PAYDAY = "01-25T06:00", "01-25T06:30"


async def _outage(site):
    await site.world.kill()
    await site.go("01-25T07:10")
    await site.world.restart()


async def _overlap(site):
    await site.go("01-25T05:59:25")  # Before the scheduled run is claimed.
    site.slow.add("sync")
    await site.post("/jobs/sync/trigger")
    await site.visit(MISSED_HOUR, PAYDAY)


async def _timed_pause(site):
    await site.post("/jobs/sync/pause", {"until": "2027-01-25T06:10:00Z"})
    await site.visit(MISSED_HOUR, "01-25T06:10", PAYDAY)


async def _skip(site):
    await site.post("/jobs/sync/skip")
    await site.visit(MISSED_HOUR, PAYDAY)


async def _block_payroll(site, cause):
    await site.go("01-25T04:30")
    await site.add_job("sync", "0 * * * *", overlap="skip")
    await site.add_job("payroll", "30 6 25 * *", after=["sync"])
    await site.visit("01-25T05:00")
    await cause(site)
    await asyncio.sleep(ALERT - STEP)
    warned = dict.fromkeys(("undone/sync", "outage/tocsin"), "degraded") if cause is _outage else {}
    assert await site.down() == {"payroll": "late", **warned}
    await site.visit("01-25T07:00", "01-25T08:00")
    assert site.successes("sync")[-1] == "01-25T08:00"
    assert await site.down() | warned == {"payroll": "late", **warned}
    assert site.successes("payroll") == []


@pytest.mark.slow
@pytest.mark.parametrize("cause", [_outage, _overlap, _timed_pause])
@story
async def test_a_monthly_child_alerts_when_its_hourly_parent_drops_the_period(site, cause):
    await _block_payroll(site, cause)
    await site.repair("payroll")
    assert site.successes("payroll") == []  # The parent's period needs a check.
    await site.select("sync", MISSED_HOUR)
    assert site.successes("sync")[-1] == MISSED_HOUR
    assert site.successes("payroll") == [PAYDAY]
    assert (await site.down()).keys() <= {"undone/sync"}


@pytest.mark.slow
@story
async def test_a_blocked_child_is_announced_under_a_rule_with_late(site):
    settings = {"url": f"https://app.example.com/{site.name}/alerts"}
    await site.require("PUT", "/channels/ops", {"kind": "webhook", "settings": settings})
    rule = {"when": {"names": ["payroll"]}, "late": "10m", "channels": ["ops"]}
    await site.require("PUT", "/rules/payroll", rule)
    await _block_payroll(site, _outage)
    subjects = [message["data"]["incident"]["subjects"] for message in site.messages]
    assert "payroll" in [subject["name"] for listed in subjects for subject in listed]


@pytest.mark.slow
@story
async def test_a_monthly_child_alerts_and_needs_a_decision_when_its_parent_is_skipped(site):
    await _block_payroll(site, _skip)
    remaining = (await site.repair("payroll"))["remaining"]
    assert {entry["job_name"] for entry in remaining} == {"sync", "payroll"}
    assert site.successes("payroll") == []
    await site.trigger("sync", f"2027-{MISSED_HOUR}:00Z")
    assert site.successes("payroll") == [PAYDAY]


async def _fail_orders(site):
    await site.add_job("orders", NIGHTLY)
    await site.add_job("billing", after=["orders"])
    site.failures["orders"] = 1
    await site.visit(NIGHT)


@pytest.mark.slow
@story
async def test_a_child_that_is_due_after_a_plain_trigger_recovered_its_parent_alerts(site):
    await site.add_job("orders", NIGHTLY)
    await site.add_job("billing", "0 2 * * *", after=["orders"])
    site.failures["orders"] = 1
    await site.visit(NIGHT)
    await site.trigger("orders")
    assert await site.down() == {}
    await site.visit("01-12T02:00")
    await asyncio.sleep(ALERT - STEP)
    assert await site.down() == {"billing": "late"}
    await site.mark("orders", "done", "latest")
    assert site.successes("billing") == ["01-12T02:00"]


@story
async def test_a_blocked_child_stays_down_after_plain_triggers(site):
    await _fail_orders(site)
    for job in ("orders", "billing"):
        await site.trigger(job)
        assert await site.down() == {"billing": "late"}
    assert NIGHT not in site.successes("billing")
    await site.select("orders", NIGHT)
    assert [site.successes(job).count(NIGHT) for job in ("orders", "billing")] == [1, 1]
    assert await site.down() == {}


@pytest.mark.slow
@story
async def test_an_incident_retry_after_plain_triggers_does_the_failed_period_once(site):
    await _fail_orders(site)
    for job in ("orders", "billing"):
        await site.trigger(job)
    await site.retry_incident()
    assert site.called()[3:] == ["orders", "billing"]
    assert [site.successes(job).count(NIGHT) for job in ("orders", "billing")] == [1, 1]
    assert await site.down() == {}


@pytest.mark.slow
@story
async def test_an_incident_retry_does_not_repeat_the_periods_of_named_runs(site):
    await _fail_orders(site)
    (incident,) = await site.incidents()
    for job in ("billing", "orders"):
        await site.trigger(job, "2027-01-12")
    await site.send("POST", f"/incidents/{incident['id']}/retry", {})
    await asyncio.sleep(STEP)
    assert site.called() == ["orders", "billing", "orders"]


@pytest.mark.slow
@story
async def test_a_plain_trigger_warns_that_the_failed_period_stays_open(site):
    await _fail_orders(site)
    await site.trigger("orders")
    assert "2027-01-12" in site.warning
    assert (await site.states("orders"))[NIGHT] == "open"
    assert site.successes("billing") == []


@pytest.mark.slow
@story
async def test_skip_warns_that_it_leaves_the_waiting_run(site):
    await _fail_orders(site)
    await site.act("/jobs/billing/skip")
    assert "2027-01-12" in site.warning
    await site.trigger("orders", "2027-01-12")
    await site.visit("01-13T01:00")
    assert site.successes("billing") == [NIGHT]


@pytest.mark.slow
@story
async def test_a_pause_warns_that_it_cancels_the_waiting_run(site):
    await _fail_orders(site)
    await site.act("/jobs/billing/pause")
    assert "2027-01-12" in site.warning
    await site.act("/jobs/billing/resume")
    assert await site.endings("billing") == [("cancelled", "paused")]


@pytest.mark.slow
@story
async def test_rescheduling_a_running_parent_keeps_the_waiting_run_of_its_child(site):
    await site.add_job("orders", NIGHTLY)
    await site.add_job("billing", after=["orders"])
    site.slow.add("orders")
    await site.visit(NIGHT)
    await site.edit("orders", schedule={"cron": "30 0 * * *"})
    assert site.successes("billing") == [NIGHT]


async def _add_standby(site):
    await site.post("/monitors", {"name": "nightly", "schedule": {"cron": NIGHTLY}, "grace": "1m"})
    await site.add_job("backup", after=[{"monitor": "nightly", "on": "missed"}])
    await site.add_job("verify", after=["backup"], wait="10m")
    await site.add_job("ship", after=[{"monitor": "nightly"}], wait="10m")


@story
async def test_the_child_of_a_standby_is_not_needed_when_the_original_works(site):
    await _add_standby(site)
    await site.go(NIGHT)
    await site.post("/monitors/nightly/reports", {"status": "succeeded"})
    await site.visit(NIGHT, "01-12T01:01", "01-12T01:11")
    assert site.called() == ["ship"]
    assert await site.endings("verify") == [("skipped", "not_needed")]
    assert await site.incidents() == []


@pytest.mark.slow
@story
async def test_the_child_of_a_monitor_runs_when_the_standby_works(site):
    await _add_standby(site)
    await site.visit(NIGHT, "01-12T01:01")
    assert [site.successes(job) for job in ("backup", "verify", "ship")] == [[NIGHT]] * 3
