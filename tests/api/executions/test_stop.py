"""Stopping a job ends its current runs, and leaves its schedule alone."""

import pytest

from tests.api.access.callers import AUDIT
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import lab
from tests.api.single_job import JOB, api, outcomes
from tests.support.build import HOUR, NOW, SECOND
from tocsin.cluster.bus import ExecutionsChanged
from tocsin.domain.instant import format_instant
from tocsin.services.executions import cancellation

__all__ = ["api", "lab"]

HOURLY = {"schedule": {"cron": "0 * * * *"}}
STOPPED = ("cancelled", "requested")


async def trigger(api, name="job"):
    api.clock.now += 1
    return (await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)).json()["id"]


async def stop(api, name="job", **options):
    """Return the ids of the runs that have ended, and of those that are still ending."""
    result = (await api.ask("POST", f"{JOBS}/{name}/stop", **options)).json()
    assert result["job"]["status"] == "active"
    return result["stopped"], result["stopping"]


async def test_a_call_is_aborted_and_the_schedule_continues(api):
    for name in ("job", "other"):
        await api.create(name=name, **HOURLY)
    api.clock.now = NOW + HOUR
    runs = {claim.job.name: claim.execution.id for claim in await api.claim()}
    assert await stop(api, json={"note": "It hangs"}) == ([runs["job"]], [])
    # The node aborts the call when it gets this event.
    (told,) = [news for news in api.news if isinstance(news, ExecutionsChanged)][-1].executions
    assert (told.id, told.owner, told.state) == (runs["job"], "inc-a", "cancelled")
    entry = (await api.get(AUDIT))["items"][0]
    assert (entry["action"], entry["after"]["note"]) == ("execution.cancel", "It hangs")
    assert (await api.get(f"{EXECUTIONS}/{runs['other']}"))["state"] == "claimed"
    api.clock.now += HOUR
    assert "job" in {run.job_name for run in await api.run()}


async def test_a_run_that_a_node_has_claimed_ahead_is_kept_until_it_is_due(api):
    await api.create(name="job", overlap="allow", **HOURLY)
    api.clock.now = NOW + HOUR - 1
    (claim,) = await api.claim(ahead=SECOND)
    assert await stop(api) == ([], [])
    assert await outcomes(api) == [("claimed", None)]
    api.clock.now += 1
    assert await stop(api) == ([claim.execution.id], [])


async def test_queued_runs_end_before_the_run_that_holds_them_back(api, monkeypatch):
    monkeypatch.setattr(cancellation, "STOP_PAGE", 2)
    await api.create(name="job", overlap="queue", **HOURLY)
    running = await trigger(api)
    await api.claim()
    queued = [await trigger(api) for _ in range(3)]
    assert await stop(api) == ([*reversed(queued), running], [])
    assert await outcomes(api) == [STOPPED] * 4


async def test_a_run_that_waits_for_its_retry_ends(lab):
    await lab.create({}, "job")
    lab.status = 500
    run = await lab.trigger("job")
    assert await lab.outcome(run) == ("pending", None, ["http_status"])
    assert await stop(lab.api) == ([run], [])


async def test_retries_that_a_bulk_retry_has_spread_out_end(api):
    await api.create(name="job", overlap="allow", retry={"max_attempts": 1}, **HOURLY)
    for _ in range(2):
        api.clock.now += HOUR
        await api.run(ok=False)
    api.clock.now += SECOND
    await api.ask(
        "POST", f"{EXECUTIONS}:retry", json={"since": format_instant(NOW), "interval": 60}
    )
    await stop(api)
    assert (await outcomes(api))[2:] == [STOPPED] * 2


async def test_a_run_that_waits_for_a_pool_ends(api):
    await api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 0})
    await api.create(name="job", pool="db", **HOURLY)
    run = await trigger(api)
    assert not await api.claim()
    assert (await api.get("/api/v1/pools/db"))["waiting"] == 1
    assert await stop(api) == ([run], [])
    assert (await api.get("/api/v1/pools/db"))["waiting"] == 0


async def test_a_run_that_waits_for_its_parent_ends(api):
    await api.create(name="parent", **HOURLY)
    await api.create(name="job", after=["parent"], **HOURLY)
    api.clock.now = NOW + HOUR
    await api.claim()
    (waiting,) = (await api.get(f"{JOB}/executions"))["items"]
    assert waiting["reason"] == "upstream"
    assert await stop(api) == ([waiting["id"]], [])


async def test_deferred_work_is_told_to_stop_and_force_ends_it(lab):
    await lab.create({}, "job")
    run = await lab.trigger("job")
    assert await stop(lab.api) == ([], [run])
    assert (await lab.report("heartbeat"))["cancel"]
    assert await stop(lab.api, params={"force": True}) == ([run], [])


@pytest.mark.parametrize("is_taken", [False, True])
async def test_a_command_ends_or_its_runner_is_told_to_stop_it(lab, is_taken):
    runner = await lab.runner("db-1")
    await lab.job()
    run = await lab.trigger()
    if is_taken:
        attempt = await runner.start()
        assert await stop(lab.api, "export") == ([], [run])
        assert (await runner.send(attempt, "heartbeat"))["cancel"]
    else:
        assert await stop(lab.api, "export") == ([run], [])
        assert await runner.poll() == []


async def test_the_response_warns_that_a_backfill_continues(api):
    await api.create(name="job", **HOURLY)
    assert "tocsin-warning" not in (await api.ask("POST", f"{JOB}/stop")).headers
    periods = {"from": format_instant(NOW - 3 * HOUR), "to": format_instant(NOW - HOUR)}
    await api.ask("POST", f"{JOB}/backfills", status=202, json=periods | {"all": True})
    assert "backfill" in (await api.ask("POST", f"{JOB}/stop")).headers["tocsin-warning"]
