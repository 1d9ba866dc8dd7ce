"""Faults that seeds have found. The oracle judges each, and the named check must have applied."""

import asyncio

import pytest

from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.world import World
from tests.support.stories.clock import now, to_rfc3339

HOURLY = {"every": "1h"}


def scenario(*checks):
    def decorate(script):
        def test():
            world = World()
            verdict = judge(world.run(lambda: script(world)))
            assert verdict.violations == {}
            assert set(checks) <= verdict.checked.keys()

        return test

    return decorate


def once(delay):
    return {"at": to_rfc3339(now() + delay)}


@pytest.mark.slow
@scenario("alert for a stopped job")
async def test_a_call_that_fails_after_a_pause_opens_no_incident(world):
    job = await world.add_job("hang", retry={"max_attempts": 1}, target={"timeout": 10})
    await asyncio.sleep(65)
    await world.send("POST /jobs/{ref}/pause", job.id)
    await asyncio.sleep(15)


@scenario("paused by rule without a failure")
async def test_a_rule_does_not_pause_a_resumed_job_for_an_old_failure(world):
    await world.send("PUT /rules/{name}", "a", {"failures": 3, "pause_after": 1})
    job = await world.add_job("reject", schedule=HOURLY)
    await world.send("POST /jobs/{ref}/trigger", job.id)
    await asyncio.sleep(5)
    await world.send("POST /jobs/{ref}/resume", job.id)
    await world.send("PUT /rules/{name}", "a", {"failures": 2, "pause_after": 1})
    await asyncio.sleep(35)


@scenario("unreported: lost period")
async def test_a_one_off_job_keeps_its_deadline_when_it_is_edited(world):
    job = await world.add_job("busy", schedule=once(1), target={"timeout": 1}, retry={"initial": 1})
    await asyncio.sleep(2)
    await world.send("PATCH /jobs/{ref}", job.id, {"description": "Edited"})
    await world.send("POST /executions/{ref}/cancel", job.calls[0].execution)
    await asyncio.sleep(110)


@pytest.mark.slow
@scenario("unscheduled run is called")
async def test_a_backlog_loses_the_periods_that_a_new_schedule_lacks(world):
    await world.send("PUT /pools/{name}", "db", {"concurrency": 0})
    job = await world.add_job("succeed", schedule={"cron": "* * * * *"}, pool="db", overlap="allow")
    await asyncio.sleep(125)
    await world.send("PATCH /jobs/{ref}", job.id, {"schedule": {"cron": "*/2 * * * *"}})
    await world.send("PUT /pools/{name}", "db", {"concurrency": 1})
    await asyncio.sleep(5)


@pytest.mark.slow
@scenario("report invents an acknowledgement")
async def test_a_report_leaves_out_the_acknowledgement_of_a_failed_backfill(world):
    job = await world.add_job("reject", schedule={"cron": "*/2 * * * *"})
    await world.send("POST /jobs/{ref}/backfills", job.id, {"from": to_rfc3339(-30)})
    await asyncio.sleep(110)
    (incident,) = await world.incidents()
    await world.send("POST /incidents/{ref}/acknowledge", incident["id"])
