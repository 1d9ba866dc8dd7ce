"""Pausing a job until a time, and skipping its next run."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.single_job import JOB, api, once_at, outcomes
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tocsin.domain.instant import format_instant
from tocsin.services.jobs.timed_pauses import JobResumer

__all__ = ["api"]

HOURLY = {"schedule": {"cron": "0 * * * *"}}


def hours(count):
    return format_instant(NOW + count * HOUR)


async def post(api, action, status=200, **body):
    return (await api.ask("POST", f"{JOB}/{action}", status=status, json=body)).json()


async def run_at(api, instant):
    """Do what a node does at an instant; return the hours of the fire times that it calls."""
    api.clock.now = instant
    resumer = JobResumer(store=api.store, jobs=api.context.services.jobs)
    if resumer.has_work(await api.store.pending_work(instant, key=""), instant):
        await resumer.step(instant)
    return sorted((one.fire_time - NOW) / HOUR for one in await api.run())


async def test_a_pause_ends_at_its_time_and_outlasts_edits(api):
    await api.create(name="job", **HOURLY)
    assert (await post(api, "pause", until=hours(2)))["paused_until"] == hours(2)
    await api.ask("PUT", JOB, json={"target": {"log": "edited"}, **HOURLY})
    assert await run_at(api, NOW + 2 * HOUR - 1) == []
    assert await run_at(api, NOW + 2 * HOUR + SECOND) == [2]
    job = await api.get(JOB)
    assert (job["status"], job.get("paused_until")) == ("active", None)


async def test_pausing_again_replaces_the_end(api):
    await api.create(name="job", **HOURLY)
    await post(api, "pause", until=hours(1))
    await post(api, "pause", until=hours(3))
    assert await run_at(api, NOW + 2 * HOUR) == []
    assert "paused_until" not in await post(api, "pause")
    assert await run_at(api, NOW + 4 * HOUR) == []


@pytest.mark.parametrize(("policy", "called"), [("all", [2, 3]), ("latest", [3]), ("skip", [])])
async def test_fire_times_since_the_end_of_a_pause_are_misfires(api, policy, called):
    await api.create(name="job", misfire={"policy": policy}, overlap="allow", **HOURLY)
    await post(api, "pause", until=hours(2))
    assert await run_at(api, NOW + 3 * HOUR + 30 * MINUTE) == called


@pytest.mark.parametrize(
    ("until", "outcome"), [(1, ("succeeded", None)), (2, ("skipped", "paused"))]
)
async def test_a_one_off_job_runs_unless_its_time_is_within_the_pause(api, until, outcome):
    await api.create(name="job", **once_at(NOW + HOUR))
    await post(api, "pause", until=hours(until))
    await run_at(api, NOW + 2 * HOUR)
    assert await outcomes(api) == [outcome]


@pytest.mark.parametrize("overlap", ["allow", "replace"])
async def test_one_run_is_skipped(api, overlap):
    await api.create(name="job", overlap=overlap, **HOURLY)
    await post(api, "skip")
    job = await post(api, "skip")
    assert (job["skipped_fire_at"], job["next_fire_at"], job["version"]) == (hours(1), hours(2), 2)
    assert await run_at(api, NOW + HOUR) == []
    assert "skipped_fire_at" not in await post(api, "unskip")
    assert await run_at(api, NOW + 2 * HOUR) == [2]
    assert await outcomes(api) == [("skipped", "requested"), ("succeeded", None)]


@pytest.mark.parametrize(
    ("requests", "called"),
    [
        ([("POST", "/unskip", None)], [1]),
        ([("POST", "/pause", None), ("POST", "/resume", None)], []),
        ([("POST", "/pause", None), ("POST", "/unskip", None), ("POST", "/resume", None)], [1]),
        ([("PATCH", "", {"schedule": {"cron": "0 1 * * *"}})], []),
        ([("PATCH", "", {"schedule": {"cron": "0 2 * * *"}}), ("PATCH", "", HOURLY)], [1]),
    ],
)
async def test_a_skip_lasts_until_it_is_undone_or_its_fire_time_is_gone(api, requests, called):
    await api.create(name="job", **HOURLY)
    await post(api, "skip")
    for method, path, body in requests:
        job = (await api.ask(method, f"{JOB}{path}", json=body)).json()
    assert job.get("skipped_fire_at") == (None if called else hours(1))
    assert await run_at(api, NOW + HOUR) == called


async def test_a_skipped_one_off_job_is_no_misfire_and_can_be_made_up_for(api):
    await api.create(name="job", **once_at(NOW + HOUR))
    assert (await post(api, "skip"))["next_fire_at"] is None
    assert await run_at(api, NOW + 3 * HOUR) == []
    assert await outcomes(api) == [("skipped", "requested")]
    assert (await post(api, "skip", 409))["code"] == "wrong_status"
    assert len((await api.get(JOBS, status="completed"))["items"]) == 1
    (skipped,) = (await api.get(EXECUTIONS))["items"]
    await api.ask("POST", f"{EXECUTIONS}/{skipped['id']}/retry", status=202)
    assert [one.logical_time for one in await api.run()] == [NOW + HOUR]
