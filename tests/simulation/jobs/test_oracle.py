"""The oracle notices when a true history is falsified."""

import asyncio
from copy import deepcopy
from dataclasses import replace

import pytest

from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.world import World
from tests.support.stories.clock import to_rfc3339

MINUTELY = {"cron": "* * * * *"}


def simulate():
    """The run at 60 s fails, a bulk retry at 90 s succeeds, and the job is paused at 130 s."""
    world = World()

    async def run():
        job = await world.add_job("reject", schedule=MINUTELY)
        await asyncio.sleep(90)
        world.targets.behaviours[job.id] = "succeed"
        await world.send("POST /executions:retry", body={"since": to_rfc3339(0)})
        await asyncio.sleep(40)
        await world.send("POST /jobs/{ref}/pause", job.id)
        await asyncio.sleep(10)

    return world.run(run)


def show_incident_at(history, time):
    open_incidents = next(listed for _, listed in history.listings if listed)
    history.listings.insert(0, (time, open_incidents))


def hide_incidents(history, _job):
    history.listings[:-1] = [(at, []) for at, _ in history.listings[:-1]]


def retry_an_older_period(_history, job):
    job.runs[1].period = job.runs[1].calls[0].period = 0


def lower_severity(history, _job):
    next(listed for _, listed in history.listings if listed)[0]["severity"] = "warning"


def call_again(_history, job):
    job.runs[2].calls.append(replace(job.runs[2].calls[0], started=135))


def count_a_failure_as_uncertain(history, _job):
    history.actions[1].response.update(found=0, uncertain=1)


FALSIFICATIONS = {
    "bulk retry overlooks runs": count_a_failure_as_uncertain,
    "unreported: failure": hide_incidents,
    "hidden by a warning": lower_severity,
    "false recovery": retry_an_older_period,
    "retry of another period": retry_an_older_period,
    "alert for a healthy job": lambda history, _: show_incident_at(history, 30),
    "alert for a stopped job": lambda history, _: show_incident_at(history, 139),
    "recovered while paused by rule": lambda _, job: job.state.set(61, "paused by rule"),
    "paused by rule without an incident": lambda _, job: job.state.set(61, "paused by rule"),
    "call of a stopped job": call_again,
    "call after a success": call_again,
    "period lost": lambda _, job: job.runs.pop(),
    "period ran twice": lambda _, job: setattr(job.runs[0], "ended", 95),
    "bulk retry miscounts": lambda history, _: history.actions[1].response.update(found=2),
    "wrong success_rate in the report": lambda history, _: history.report["current"].update(
        success_rate=1
    ),
}


@pytest.mark.slow
def test_each_falsification_is_noticed():
    true_history = simulate()
    assert judge(true_history).violations == {}
    for violation, falsify in FALSIFICATIONS.items():
        history = deepcopy(true_history)
        falsify(history, *history.jobs.values())
        assert violation in judge(history).violations


def test_a_backfill_may_leave_out_only_the_periods_of_calls_without_a_response():
    world = World()

    async def run():
        fields = {"delivery": "at_most_once", "target": {"timeout": 5}}
        job = await world.add_job("hang", schedule=MINUTELY, **fields)
        await asyncio.sleep(80)
        await world.send("POST /jobs/{ref}/backfills", job.id, {"from": to_rfc3339(30)})
        await asyncio.sleep(10)

    history = world.run(run)
    ((backfill,), (job,)) = history.backfills.values(), history.jobs.values()
    assert (backfill["uncertain"], judge(history).violations) == (1, {})
    job.runs[0].listed["error_kind"] = "http_status"
    assert "backfill misses a period" in judge(history).violations


@pytest.mark.slow
def test_an_edit_may_release_a_run_only_if_its_new_parents_have_succeeded():
    world = World()

    async def run():
        failing = await world.add_job("reject", schedule=MINUTELY)
        working = await world.add_job("succeed", schedule=MINUTELY)
        child = await world.add_job("succeed", schedule=MINUTELY, after=[failing.name])
        await asyncio.sleep(70.0005)
        await world.send("PATCH /jobs/{ref}", child.id, {"after": [working.name]})
        await asyncio.sleep(5)

    history = world.run(run)
    assert judge(history).violations == {}
    _, working, _ = history.jobs.values()
    working.runs[0].ended = 74
    assert "call before a parent's success" in judge(history).violations


@pytest.mark.slow
def test_a_waiting_child_may_alert_alone_only_if_its_parent_blocks_it():
    world = World()

    async def run():
        parent = await world.add_job("succeed", schedule=MINUTELY, track="every")
        await world.add_job("succeed", schedule=MINUTELY, after=[parent.name])
        await world.send("POST /jobs/{ref}/skip", parent.id)
        await asyncio.sleep(65)

    history = world.run(run)
    assert judge(history).violations == {}
    parent, _ = history.jobs.values()
    parent.runs[0].ended = 64
    assert "alert for a healthy job" in judge(history).violations


@pytest.mark.slow
def test_the_runs_of_a_downstream_backfill_are_judged_by_its_request():
    world = World()

    async def run():
        parent = await world.add_job("succeed", schedule=MINUTELY, overlap="allow")
        child = await world.add_job(
            "succeed", schedule=MINUTELY, after=[parent.name], overlap="allow"
        )
        for job, first in ((child, -30), (parent, -90)):
            body = {"from": to_rfc3339(first), "downstream": True}
            await world.send("POST /jobs/{ref}/backfills", job.id, body)
            await asyncio.sleep(10)

    history = world.run(run)
    assert judge(history).violations == {}
    _, child = history.jobs.values()
    child.runs[-1].period = -120
    assert "backfill outside its range" in judge(history).violations
