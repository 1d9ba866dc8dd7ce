"""Jobs that leave a runner's file and return, their children, and the removal of a runner."""

import pytest

from tests.api.harness import EXECUTIONS, JOB, JOBS
from tests.api.runners.commands import RUNNERS, lab, quick
from tests.api.runners.schedules import BACKUP, NIGHTLY, allow, allowed, errors, names, send
from tocsin.domain.instant import DAY, HOUR, MINUTE, format_instant, parse_instant
from tocsin.services.jobs.dependencies import ParentFinder
from tocsin.services.runners.problems import find_runner_problems

__all__ = ["lab", "quick"]

MINUTELY = {"schedule": {"cron": "* * * * *"}}


async def history(lab):
    return (await lab.api.get(f"{BACKUP}/executions"))["items"]


@pytest.mark.parametrize("paused", [False, True])
async def test_a_returning_command_gets_its_job_back_with_pause_and_waiting_run(lab, paused):
    runner = await allowed(lab)
    await send(runner, backup=NIGHTLY)
    if paused:
        until = format_instant(lab.api.clock.now + DAY)
        await lab.api.ask("POST", f"{BACKUP}/pause", json={"until": until})
    await lab.api.ask("POST", f"{BACKUP}/trigger", status=202)
    before = await lab.api.get(BACKUP)

    await send(runner)
    retired = await lab.api.get(BACKUP)
    assert (retired["status"], retired["next_fire_at"]) == ("retired", None)
    assert "put it back there, or delete the job" in retired["warning"]
    assert (await names(lab), await names(lab, status="retired")) == ([], ["db-1.backup"])
    assert (await lab.api.get("/api/v1/stats"))["jobs"]["retired"] == 1
    for action in "trigger", "pause", "resume", "skip", "cancel":
        assert "is retired" in (await lab.api.ask("POST", f"{BACKUP}/{action}", status=409)).text

    assert await errors(runner, backup=NIGHTLY) == []
    assert await lab.api.get(BACKUP) == before | {"version": before["version"] + 2}
    assert [run["state"] for run in await history(lab)] == ["pending"]


async def test_the_fire_times_of_a_brief_retirement_stay_due(quick):
    runner = await allowed(quick)
    await send(runner, backup=MINUTELY)
    due = (await quick.api.get(BACKUP))["next_fire_at"]
    await send(runner)
    quick.api.clock.now += 5 * MINUTE
    await send(runner, backup=MINUTELY)
    assert ((await quick.api.get(BACKUP))["next_fire_at"], await history(quick)) == (due, [])


@pytest.mark.parametrize("gap", [2 * HOUR, 30 * DAY])
async def test_the_fire_times_of_a_long_retirement_are_recorded_as_skipped(quick, gap):
    runner, clock = await allowed(quick), quick.api.clock
    await send(runner, backup=MINUTELY)
    await send(runner)
    clock.now += gap
    await send(runner, backup=MINUTELY)
    (skipped,) = await history(quick)
    assert (skipped["reason"], skipped["skipped_count"]) == ("retired", gap // MINUTE)
    following = parse_instant((await quick.api.get(BACKUP))["next_fire_at"])
    assert following == parse_instant(skipped["skipped_until"]) + MINUTE > clock.now


async def test_a_job_that_ended_and_returns_has_no_fire_time_before_its_new_start(quick):
    runner, clock = await allowed(quick), quick.api.clock
    await send(runner, backup=MINUTELY)
    ending = MINUTELY["schedule"] | {"ends_at": format_instant(clock.now)}
    assert await errors(runner, backup={"schedule": ending}) == []
    await send(runner)
    clock.now += 5 * MINUTE
    start = format_instant((clock.now // MINUTE + 2) * MINUTE)
    await send(runner, backup={"schedule": MINUTELY["schedule"] | {"starts_at": start}})
    job = await quick.api.get(BACKUP)
    assert (job["status"], job["next_fire_at"], await history(quick)) == ("active", start, [])


async def test_a_retired_job_stays_retired_until_it_is_replaced_or_deleted(quick):
    runner = await allowed(quick)
    await send(runner, backup=NIGHTLY, other=NIGHTLY)
    await send(runner)
    await runner.poll()  # The command is back, without a schedule.
    await quick.api.ask("PATCH", BACKUP, json={"description": "old"})
    await quick.api.ask("PATCH", BACKUP, status=409, json={"name": "old"})
    await allow(quick, False)
    await allow(quick, True)
    assert await names(quick, status="retired") == ["db-1.backup", "db-1.other"]
    await quick.api.ask("DELETE", BACKUP, status=204)
    await quick.api.ask("PUT", f"{JOBS}/db-1.other", json=JOB)
    await send(runner)
    assert await names(quick, status=["active", "retired"]) == await names(quick) == ["db-1.other"]


async def test_renaming_a_parents_command_blocks_nothing_and_warns_on_its_child(quick):
    runner = await allowed(quick)
    await send(runner, backup=NIGHTLY)
    await quick.api.create(name="report", after=["db-1.backup"])
    assert await errors(runner, dump=NIGHTLY) == []
    assert await names(quick) == ["db-1.dump", "report"]
    assert "its parent db-1.backup is retired" in (await quick.api.get(f"{JOBS}/report"))["warning"]


@pytest.mark.parametrize("concurrent", [False, True])
async def test_a_runner_is_removed_with_all_its_jobs_or_not_at_all(lab, monkeypatch, concurrent):
    async def see_no_children(*_, **__):
        pass

    if concurrent:
        monkeypatch.setattr(ParentFinder, "require_no_children", see_no_children)
    runner = await allowed(lab)
    await send(runner, old=NIGHTLY)
    await send(runner, backup=NIGHTLY, upload={"after": ["backup"]})
    await lab.api.create(name="report", after=["db-1.upload"])
    refusal = await lab.api.ask("DELETE", f"{RUNNERS}/db-1", status=409)
    assert "db-1.upload cannot be deleted" in refusal.text
    await runner.poll()
    assert len(await names(lab, status=["active", "retired"])) == 4
    await lab.api.ask("DELETE", f"{JOBS}/report", status=204)
    await lab.api.ask("DELETE", f"{RUNNERS}/db-1", status=204)
    assert await names(lab, status=["active", "retired"]) == []


async def test_a_retired_job_is_listed_once_among_many_others(lab):
    await lab.api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": [JOB] * 500})
    await allowed(lab)
    runner = await allowed(lab, "db-1.eu")
    await send(runner, backup=NIGHTLY)
    await send(runner)
    for sort in "name", "updated_at", "next_fire_at":
        page = await lab.api.get(JOBS, status="retired", sort=sort, limit=2)
        assert [job["name"] for job in page["items"]] == ["db-1.eu.backup"]


async def test_a_delivery_to_a_retired_job_can_be_retried_after_its_return(lab):
    runner = await allowed(lab)
    await send(runner, backup=NIGHTLY)
    url = (await lab.api.ask("POST", f"{BACKUP}/hook", status=201)).json()["url"]
    await send(runner)
    await lab.api.ask("POST", url, status=202)
    (run,) = await history(lab)
    assert (run["state"], run["reason"]) == ("skipped", "retired")
    await lab.api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=409)
    await send(runner, backup=NIGHTLY)
    await lab.api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=202)


@pytest.mark.parametrize("before", [NIGHTLY, MINUTELY], ids=["changed", "same"])
async def test_a_returning_child_has_the_same_next_fire_time_as_its_parent(lab, before):
    runner, child = await allowed(lab), {"after": ["backup"]}
    await send(runner, backup=before, upload=child)
    await send(runner)
    lab.api.clock.now += 5 * MINUTE
    assert await errors(runner, backup=MINUTELY, upload=child) == []
    backup, upload = (await lab.api.get(JOBS))["items"]
    assert upload["next_fire_at"] == backup["next_fire_at"]


async def test_a_deleted_job_dismisses_only_the_problem_of_its_own_namespace(quick):
    for namespace in ("default", "shop"):
        runner = await allowed(quick, namespace=namespace)
        await send(runner, backup=MINUTELY)
        await send(runner)
    now = quick.now() + HOUR
    known = await find_runner_problems(quick.api.store, [], now)
    await quick.api.client.delete(f"{BACKUP}?namespace=shop")
    found = await find_runner_problems(quick.api.store, known, now)
    assert [
        (problem.namespace, problem.dismissed) for problem in found if problem.name == "db-1.backup"
    ] == [("default", False), ("shop", True)]
