"""Runs that began side by side take turns once an edit has forbidden overlap."""

import asyncio
from itertools import pairwise

import pytest

from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.world import World

RETRY = {"max_attempts": 3, "initial": 1, "factor": 1, "jitter": 0, "on": ["5xx", "exit"]}


async def add_job(world, **fields):
    return await world.add_job(
        "fail slowly", schedule={"every": "1h"}, retry=RETRY, overlap="allow", **fields
    )


async def trigger_twice(world, job):
    for _ in range(2):
        await world.send("POST /jobs/{ref}/trigger", job.id)
        await asyncio.sleep(0.5)


async def calls(world):
    job = await add_job(world, target={"timeout": 10})
    await trigger_twice(world, job)
    return job


async def calls_in_a_pool(world):
    await world.send("PUT /pools/{name}", "db", {"concurrency": 2})
    job = await add_job(world, target={"timeout": 10}, pool="db")
    await trigger_twice(world, job)
    return job


async def deferred_calls(world):
    job = await add_job(world, target={"deferred": {"deadline": 10}})
    await trigger_twice(world, job)
    return job


async def commands(world):
    _, runner = await world.send("POST /runners", body={"name": "db-1", "labels": ["db"]})
    world.targets.runner_key = runner["key"]
    await asyncio.sleep(6)
    target = {"url": None, "command": "work", "args": ["rev-0"], "runner": ["db"], "timeout": 10}
    job = await add_job(world, target=target)
    await trigger_twice(world, job)
    return job


@pytest.mark.slow(except_for=["calls-queue"])
@pytest.mark.parametrize(
    ("begin", "overlap"),
    [(calls, "queue"), (calls_in_a_pool, "skip"), (deferred_calls, "replace"), (commands, "queue")],
)
def test_runs_that_began_under_allow_retry_one_at_a_time(begin, overlap):
    async def story():
        job = await begin(world)
        assert len(job.calls) == 2
        await world.send("PATCH /jobs/{ref}", job.id, {"overlap": overlap})
        await asyncio.sleep(80)

    world = World()
    history = world.run(story)
    assert judge(history).violations == {}
    (job,) = history.jobs.values()
    assert [(run.state, len(run.calls)) for run in job.runs] == [("failed", 3)] * 2


def test_retries_that_are_claimed_but_not_yet_due_take_turns_too():
    async def story():
        job = await world.add_job(
            "fail slowly",
            schedule={"every": "1h"},
            retry=RETRY | {"initial": 60},
            overlap="allow",
            target={"timeout": 10},
        )
        for _ in range(2):
            await world.send("POST /jobs/{ref}/trigger", job.id)
        for state in ("pending", "claimed"):
            while await list_states() != [state] * 2:
                await asyncio.sleep(1)
        assert len(job.calls) == 2
        await world.send("PATCH /jobs/{ref}", job.id, {"overlap": "queue"})
        await asyncio.sleep(200)

    async def list_states():
        _, listed = await world.send("GET /executions")
        return [run["state"] for run in listed["items"]]

    world = World(seed=2)  # Its nodes claim 30 s ahead.
    history = world.run(story)
    (job,) = history.jobs.values()
    retries = sorted((call.started, call.ended) for run in job.runs for call in run.calls[1:])
    assert len(retries) == 4
    assert all(earlier[1] <= later[0] for earlier, later in pairwise(retries))
