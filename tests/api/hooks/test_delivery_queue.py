"""Accepted deliveries wait in a long queue, run in order, and are never dropped unnoticed."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.hooks.deliveries import new_url
from tests.api.single_job import JOB, api, outcomes
from tests.growth.store.meter import Meter
from tests.support import build
from tests.support.build import MINUTE, SECOND
from tocsin.domain.executions.model import execution_id
from tocsin.services.hooks.problems import check_hooks

__all__ = ["api"]

QUEUE = {"overlap": "queue", "params": {"n": {"default": "scheduled"}}}


@pytest.fixture
async def url(api):
    await api.create(name="job", schedule=None, **QUEUE)
    return await new_url(api)


async def send(api, url, number, status=202):
    """Deliver in the same millisecond as before."""
    options = {"json": {"n": number}, "headers": {"X-GitHub-Delivery": f"id-{number}"}}
    return await api.ask("POST", url, status=status, **options)


async def send_many(api, url, count):
    for number in range(count):
        assert (await send(api, url, number)).json()["result"] == "accepted"


async def drain(api):
    """Run until nothing is due, and return the parameter of each run."""
    found = []
    while runs := await api.run():
        (run,) = runs
        found.append(run.context.params["n"] if run.context else "scheduled")
        api.clock.now += 100
    return found


def numbers(count):
    return [str(number) for number in range(count)]


async def incident_subjects(api):
    await api.store.reconcile_alerts(api.clock.now, full=False)
    found = await api.get("/api/v1/incidents", open=True)
    return [subject for incident in found["items"] for subject in incident["subjects"]]


@pytest.mark.common_sql
async def test_deliveries_of_one_millisecond_all_run_in_order(api, url):
    await send_many(api, url, 30)
    assert await drain(api) == numbers(30)


async def test_simultaneous_deliveries_run_once_each_and_before_later_ones(api, url):
    await asyncio.gather(*(send(api, url, number) for number in range(14)))
    await send(api, url, 14)
    ran = await drain(api)
    assert (sorted(ran, key=int), ran[-1]) == (numbers(15), "14")


async def test_deliveries_take_no_place_from_scheduled_runs_and_retries(api):
    await api.create(name="job", **QUEUE, retry={"max_attempts": 1})
    url = await new_url(api)
    await api.ask("POST", f"{JOB}/trigger", status=202, json={"params": {"n": "retried"}})
    (failed,) = await api.run(ok=False)
    api.clock.now += SECOND
    await send_many(api, url, 12)
    api.clock.now += SECOND
    await api.ask("POST", f"{EXECUTIONS}/{failed.id}/retry", status=202)
    api.clock.now += 15 * MINUTE
    assert await drain(api) == [*numbers(12), "retried", "scheduled"]


async def test_an_edit_to_overlap_queue_keeps_every_waiting_delivery(api, url):
    await api.ask("PATCH", JOB, json={"overlap": "allow"})
    await send_many(api, url, 14)
    await api.ask("PATCH", JOB, json={"overlap": "queue"})
    assert await drain(api) == numbers(14)


@pytest.mark.slow
async def test_deliveries_that_a_pause_cancelled_are_retried_in_bulk(api, url, monkeypatch):
    await send_many(api, url, 14)
    await api.ask("POST", f"{JOB}/pause")
    monkeypatch.setattr("tocsin.services.executions.manual_retries.MAX_SCANNED", 5)
    monkeypatch.setattr("tocsin.services.executions.manual_retries.MAX_RETRIED", 8)
    await send(api, url, 14)
    assert await outcomes(api) == [("cancelled", "paused")] * 14 + [("skipped", "paused")]
    api.clock.now += SECOND
    await api.ask("POST", f"{JOB}/resume")
    request = {"job": "job", "since": "2020-01-01T00:00:00Z", "paused": True}
    for _ in range(3):
        await api.ask("POST", f"{EXECUTIONS}:retry", json=request)
        api.clock.now += SECOND
    assert await drain(api) == numbers(15)


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_slow_child_runs_once_for_each_delivery(api, url):
    await api.create(name="child", schedule=None, after=["job"], overlap="queue")
    await send_many(api, url, 30)
    slow = []
    while claims := await api.claim():
        slow += [claim for claim in claims if claim.job.name == "child"]
        parents = [claim for claim in claims if claim.job.name == "job"]
        await api.record(*(build.succeed(claim, api.clock.now) for claim in parents))
    await api.record(*(build.succeed(claim, api.clock.now) for claim in slow))
    while await api.run():
        pass
    runs = (await api.get(f"{JOBS}/child/executions"))["items"]
    assert [run["state"] for run in runs] == ["succeeded"] * 30


async def test_a_trigger_that_meets_a_full_queue_alerts(api, url, monkeypatch):
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_QUEUED_TRIGGERS", 2)
    await send_many(api, url, 3)
    skipped = (await api.ask("POST", f"{JOB}/trigger", status=202)).json()
    assert (skipped["state"], skipped["reason"]) == ("skipped", "queue_full")
    (subject,) = await incident_subjects(api)
    assert subject["error"] == "skipped because too many runs were queued"


async def test_a_delivery_that_expires_in_its_pool_alerts(api, url):
    pool = {"concurrency": 1, "expire_after": "1m"}
    await api.ask("PUT", "/api/v1/pools/slow", status=201, json=pool)
    await api.ask("POST", "/api/v1/pools/slow/pause")
    await api.ask("PATCH", JOB, json={"pool": "slow"})
    await send_many(api, url, 1)
    for _ in range(2):
        await api.claim()
        api.clock.now += 2 * MINUTE
    assert await outcomes(api) == [("cancelled", "expired")]
    assert [subject["trouble"] for subject in await incident_subjects(api)] == ["missed"]


async def test_a_full_queue_refuses_a_delivery_and_forgets_its_id(api, url, monkeypatch):
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_QUEUED_TRIGGERS", 2)
    await send_many(api, url, 3)
    refused = await send(api, url, 3, status=429)
    assert (refused.json()["code"], refused.headers["retry-after"]) == ("queue_full", "60")
    assert (await send(api, url, 2)).json()["result"] == "duplicate"
    (problem,) = await check_hooks(api.store, [], api.clock.now)
    assert "queue is full, with 2 waiting runs" in problem.cause
    assert await drain(api) == numbers(3)
    assert (await send(api, url, 3)).json()["result"] == "accepted"
    assert await drain(api) == ["3"]


@pytest.mark.parametrize("api", ["sqlite", "postgres"], indirect=True)
async def test_10000_deliveries_wait_and_cost_other_claims_nothing(api, url):
    await send_many(api, url, 2)
    await api.claim()
    meter, store = Meter(api.store), api.store
    _, short = await meter.cost_of(api.claim())
    (run,) = (await api.get(EXECUTIONS, state="pending"))["items"]
    run = await store.get_execution(run["id"])
    times = range(run.fire_time + 1, run.fire_time + 9_999)
    more = [replace(run, id=execution_id(run.job_id, at), fire_time=at) for at in times]
    await store._db.write(lambda conn: store._statements.insert_executions(conn, more))
    _, long = await meter.cost_of(api.claim())
    assert long.rows <= short.rows + 10
    await send(api, url, "last")
    await send(api, url, "refused", status=429)


async def test_the_response_says_when_a_policy_has_dropped_a_delivery(api, url):
    async def result(number):
        response = (await send(api, url, number)).json()
        return response["result"], response["reason"]

    await api.ask("PATCH", JOB, json={"overlap": "skip"})
    assert [await result(0), await result(1)] == [("accepted", None), ("skipped", "overlap")]
    await api.ask("PATCH", JOB, json={"overlap": "replace"})
    assert [await result(2), await result(0)] == [("accepted", None), ("duplicate", "replaced")]
    await api.ask("POST", f"{JOB}/pause")
    assert await result(3) == ("skipped", "paused")
