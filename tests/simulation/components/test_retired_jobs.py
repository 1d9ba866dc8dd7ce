"""What users are notified of when a job leaves its runner's file."""

from asyncio import sleep

import pytest

from tests.simulation.components.runners import add_runner
from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.components import retired_jobs

BACKUP = "/jobs/db-1.backup"
YEARLY = {"schedule": {"every": "365d"}, "retry": {"max_attempts": 1}}
CLAIM = {"claim": "c" * 16}


async def schedule(runner, **schedules):
    runner.host |= {"schedules": schedules, "retire_others": True}
    await runner.poll()


async def add_scheduling_runner(site, **schedules):
    runner = await add_runner(site)
    await site.api("PATCH", "/runners/db-1", {"allow_schedules": True})
    await schedule(runner, **schedules)
    return runner


async def start_run(site, runner):
    await sleep(2)
    (run,) = await runner.poll()
    await site.api("POST", f"/runner/runs/{run}/take", CLAIM, key=runner.key)
    return run


@pytest.mark.slow
@pytest.mark.parametrize("returns", [True, False])
def test_a_retirement_is_reported_and_only_a_return_recovers(monkeypatch, returns):
    monkeypatch.setattr(retired_jobs, "REPORTED_FOR", 2 * MINUTE * 1_000)

    async def story(site):
        runner = await add_scheduling_runner(site, backup=YEARLY, off=YEARLY | {"paused": True})
        await schedule(runner)
        await sleep(100)
        (problem,) = await site.problems()
        assert (problem["kind"], problem["name"]) == ("job_retired", "db-1.backup")
        assert site.events() == ["opened"]
        if returns:
            await schedule(runner, backup=YEARLY)
        await sleep(MINUTE)
        (incident,) = await site.incidents()
        assert incident["closing"] == ("recovered" if returns else "paused")

    simulate(story)


@pytest.mark.slow
def test_a_brief_retirement_keeps_the_open_incident_and_the_run_that_fell_due():
    async def story(site):
        backup = YEARLY | {"schedule": {"every": "1m"}}
        runner = await add_scheduling_runner(site, backup=backup)
        await site.api("POST", f"{BACKUP}/trigger")
        run = await start_run(site, runner)
        failure = CLAIM | {"exit_code": 1}
        await site.api("POST", f"/runner/runs/{run}/result", failure, key=runner.key)
        await sleep(15)
        await schedule(runner)
        await sleep(45)
        assert await runner.poll() == []
        await schedule(runner, backup=backup)
        await start_run(site, runner)
        assert [incident["closing"] for incident in await site.incidents()] == [None]
        assert site.events() == ["opened"]

    simulate(story)


@pytest.mark.slow
def test_the_child_of_a_retired_job_alerts_and_names_it():
    async def story(site):
        runner = await add_scheduling_runner(site, backup={"schedule": {"every": "1m"}})
        child = {"after": ["db-1.backup"], "wait": "10s", "target": {"log": "x"}}
        await site.api("PUT", "/jobs/report", child)
        await schedule(runner)
        await sleep(2 * MINUTE)
        subjects = [message["data"]["incident"]["subjects"][0] for message in site.messages["ops"]]
        errors = {subject["name"]: subject["error"] for subject in subjects}
        assert "db-1.backup" in errors["report"]

    simulate(story)


def test_removing_a_runner_ends_the_running_execution_of_its_job():
    async def story(site):
        runner = await add_scheduling_runner(site, backup=YEARLY)
        execution = await site.api("POST", f"{BACKUP}/trigger")
        await start_run(site, runner)
        await site.api("DELETE", "/runners/db-1")
        ended = await site.api("GET", f"/executions/{execution['id']}")
        assert ended["finished_at"] is not None
        assert "the runner db-1 was removed" in ended["error"]

    simulate(story)


@pytest.mark.slow
def test_a_late_run_of_a_retired_job_alerts():
    async def story(site):
        await site.api("PUT", "/rules/late", {"late": "30s", "channels": ["ops"]})
        runner = await add_scheduling_runner(site, backup=YEARLY | {"start_timeout": "1h"})
        await site.api("POST", f"{BACKUP}/trigger")
        await schedule(runner)
        await sleep(3 * MINUTE)
        subjects = [message["data"]["incident"]["subjects"][0] for message in site.messages["ops"]]
        assert "late" in [subject["trouble"] for subject in subjects]

    simulate(story)


def test_a_job_that_has_always_been_paused_owes_nothing_after_a_return():
    paused = {"schedule": {"every": "1m"}, "track": "every", "paused": True}

    async def story(site):
        runner = await add_scheduling_runner(site, backup=paused)
        await schedule(runner)
        await schedule(runner, backup=paused)
        await sleep(2 * MINUTE)
        await site.api("POST", f"{BACKUP}/resume")
        assert (await site.api("GET", "/undone"))["items"] == []

    simulate(story)
