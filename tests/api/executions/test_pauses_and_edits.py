"""A pause or an edit applies to every run that has not started."""

import asyncio

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import quick
from tests.api.single_job import JOB, api, once_at, outcomes
from tests.support import build
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tocsin.domain.instant import format_instant

__all__ = ["api"]

__all__ = ["quick"]

POOL = "/api/v1/pools/db"


async def trigger(api):
    api.clock.now += 1
    await api.ask("POST", f"{JOB}/trigger", status=202)


async def waiting_one_off(api, waits_for):
    await api.ask("PUT", POOL, status=201, json={"concurrency": 0})
    await api.create(name="job", pool="db" if waits_for == "pool" else None, **once_at(NOW))
    return await api.claim() if waits_for == "response" else await api.run(ok=False)


@pytest.mark.parametrize("waits_for", ["pool", "retry", "response"])
async def test_a_postponed_one_off_job_runs_at_the_new_time_only(api, waits_for):
    started = await waiting_one_off(api, waits_for)
    await api.ask("PATCH", JOB, json=once_at(NOW + HOUR))
    if waits_for == "response":
        await api.record(build.fail(started[0], NOW))
    await api.ask("PUT", POOL, json={"concurrency": 1})
    api.clock.now += HOUR
    assert [one.fire_time for one in await api.run()] == [NOW + HOUR]
    assert await outcomes(api) == [("cancelled", "changed"), ("succeeded", None)]


async def test_a_one_off_job_is_active_and_can_be_paused_until_its_run_has_ended(api):
    await waiting_one_off(api, "pool")
    assert (await api.get(JOB))["status"] == (await api.get(f"{JOB}/status"))["status"] == "active"
    assert (await api.ask("POST", f"{JOB}/pause")).json()["status"] == "paused"
    assert await outcomes(api) == [("cancelled", "paused")]
    assert (await api.ask("POST", f"{JOB}/resume")).json()["status"] == "completed"


async def test_a_job_its_list_and_the_counts_agree_on_the_status_during_the_last_run(api):
    async def expect(status):
        assert (await api.get(JOB))["status"] == status
        counts = (await api.get("/api/v1/stats"))["jobs"]
        for one in ("active", "completed"):
            assert counts[one] == (one == status)
            for sort in ("name", "next_fire_at", "last_result"):
                assert len((await api.get(JOBS, status=one, sort=sort))["items"]) == counts[one]

    (claim,) = await waiting_one_off(api, "response")
    await expect("active")
    await api.ask("POST", f"{JOB}/pause")
    assert (await api.ask("POST", f"{JOB}/resume")).json()["status"] == "active"
    await api.record(build.succeed(claim, NOW))
    api.clock.now += MINUTE
    await trigger(api)
    await expect("completed")


async def test_a_new_schedule_cancels_the_waiting_runs_that_it_lacks(api):
    await api.ask("PUT", POOL, status=201, json={"concurrency": 0})
    await api.create(name="job", pool="db", overlap="queue", schedule={"cron": "* * * * *"})
    for _ in range(3):
        api.clock.now += MINUTE
        await api.claim()
    await api.ask("PATCH", JOB, json={"schedule": {"cron": "*/2 * * * *"}, "pool": None})
    assert [one.fire_time for one in await api.run()] == [NOW + 2 * MINUTE]
    changed = ("cancelled", "changed")
    assert await outcomes(api) == [changed, ("succeeded", None), changed]


async def test_a_new_schedule_keeps_the_retries_of_a_recurring_job(api):
    await api.create(name="job")
    api.clock.now += 15 * MINUTE
    await api.run(ok=False)
    await api.ask("PATCH", JOB, json={"schedule": {"cron": "7 3 * * *"}})
    assert await outcomes(api) == [("pending", None)]


async def test_a_pause_stops_the_retries_of_runs_requested_before_it(api):
    await api.create(name="job", overlap="allow")
    await trigger(api)
    (before,) = await api.claim()
    await api.ask("POST", f"{JOB}/pause")
    await trigger(api)
    (during,) = await api.claim()
    await api.ask("PATCH", JOB, json={"description": "edited during the pause"})
    await api.record(build.fail(before, NOW), build.fail(during, NOW))
    assert await outcomes(api) == [("cancelled", "paused"), ("pending", None)]
    api.clock.now += MINUTE
    assert len(await api.run()) == 1


@pytest.mark.parametrize("edit", [{"retry": {"max_attempts": 1}}, {"delivery": "at_most_once"}])
async def test_a_waiting_retry_that_an_edit_forbids_is_not_made(api, edit):
    await api.create(name="job")
    await trigger(api)
    await api.run(ok=False)
    await api.ask("PATCH", JOB, json=edit)
    assert await outcomes(api) == [("failed", None)]
    assert (await api.get(JOB))["failures_in_a_row"] == 1


SUCCEEDED = ("succeeded", None)


@pytest.mark.parametrize(
    ("overlap", "expected"),
    [
        ("skip", [SUCCEEDED, *[("skipped", "overlap")] * 2]),
        ("queue", [SUCCEEDED] * 3),
        ("replace", [*[("cancelled", "replaced")] * 2, SUCCEEDED]),
    ],
)
async def test_a_new_overlap_policy_applies_to_the_backlog_of_a_pool(api, overlap, expected):
    await api.ask("PUT", POOL, status=201, json={"concurrency": 0})
    await api.create(name="job", pool="db", overlap="allow", schedule={"every": "1m"})
    for _ in range(3):
        api.clock.now += MINUTE
        await api.claim()
    await api.ask("PATCH", JOB, json={"overlap": overlap})
    await api.ask("PUT", POOL, json={"concurrency": 8})
    assert max([len(await api.run()) for _ in range(3)]) == 1
    assert await outcomes(api) == expected


async def test_concurrent_retries_of_a_period_run_it_once(api):
    await api.create(name="job", retry={"max_attempts": 1})
    await trigger(api)
    await api.run(ok=False)
    (failed,) = (await api.get(EXECUTIONS))["items"]
    api.clock.now += SECOND
    one, bulk = f"{EXECUTIONS}/{failed['id']}/retry", {"since": format_instant(NOW)}
    responses = await asyncio.gather(
        *(api.client.post(one) for _ in range(3)),
        *(api.client.post(f"{EXECUTIONS}:retry", json=bulk) for _ in range(2)),
    )
    assert all(response.is_success for response in responses)
    assert await outcomes(api) == [("failed", None), ("pending", None)]


async def test_retries_take_turns_after_overlap_is_forbidden(api):
    await api.create(name="job")
    for _ in range(3):
        await trigger(api)
    await api.run(ok=False)
    await api.ask("PATCH", JOB, json={"overlap": "skip"})
    api.clock.now += MINUTE
    assert [len(await api.run()) for _ in range(3)] == [1, 1, 1]


async def test_an_edit_applies_to_commands_that_wait_for_a_runner(quick):
    api, runner = quick.api, await quick.runner("db-1")
    await quick.job(name="job")
    for _ in range(2):
        await quick.trigger("job")
    await api.ask("PATCH", JOB, json={"overlap": "queue"})
    run = await runner.start()
    assert await quick.fire() == 0
    await runner.send(run, "result", exit_code=0)
    assert await quick.fire() == 1
    await api.ask("PATCH", JOB, json={"target": {"url": "https://example.com/hook"}})
    api.clock.now += SECOND
    assert await runner.poll() == []
    await api.run()
    assert await outcomes(api) == [SUCCEEDED] * 2
