"""A request that can release a child's waiting run must see that child, and is audited there."""

import pytest

from tests.api.access.callers import guarded
from tests.api.access.chains import API, ETL, LOG, Chains
from tests.api.dependencies.driver import Site, instant, site
from tests.api.harness import JOBS
from tests.api.runners.schedules import NIGHTLY

__all__ = ["site"]

PERIOD = "2027-01-12T02:00:00Z"
STANDBY = [{"monitor": "feed", "on": "missed"}]
REQUESTS = {
    "retry": ("executions/{run}/retry", None, "job.trigger"),
    "trigger": ("jobs/load/trigger", {"fire_time": PERIOD}, "job.trigger"),
    "backfill": ("jobs/load/backfills", {"from": PERIOD, "to": PERIOD}, "job.trigger"),
}


class Team(Site):
    """A site with a key that sees only the tag ``etl``."""

    async def open(self, server):
        self.api.clock.now = instant("11T12:00")
        self.editor = await server.of(role="editor", tags=["etl"])
        self.audited = Chains(server).audited
        await self.job("load", "0 2 * * *", **ETL, **LOG)
        return self

    async def fail(self, name="load", at="12T02:00"):
        """Let a scheduled run fail; return its id."""
        await self.go(at)
        await self.end(name, ok=False)
        await self.go(self.api.clock.now + 60_000)
        return (await self.runs(name))[-1]["id"]

    async def post(self, path, body=None):
        return await self.editor.post(f"{API}/{path}", json=body)


@pytest.fixture
async def team(store):
    async with guarded(store) as server:
        yield await Team(server.api).open(server)


def assert_refused(response):
    assert (response.status_code, "hidden" in response.text) == (403, False), response.text


@pytest.mark.slow(except_for=["middle-backfill"])
@pytest.mark.parametrize("request_name", REQUESTS)
@pytest.mark.parametrize("parent", ["load", "middle"])
async def test_running_a_period_again_needs_the_jobs_that_wait_for_it(team, request_name, parent):
    path, body, action = REQUESTS[request_name]
    await team.job("middle", after=["load"], **ETL)
    await team.job("hidden", after=[parent])
    path = path.format(run=await team.fail())
    assert_refused(await team.post(path, body))
    assert await team.audited(action) == {}

    await team.api.ask("POST", f"{API}/{path}", status=202, json=body)
    entries = await team.audited(action)
    assert (entries["middle"], entries["hidden"]) == ("job load", "job load")


async def test_the_store_lists_each_waiting_child_once_with_its_periods(site):
    parent = await site.job("load", "0 2 * * *", **LOG)
    child = await site.job("report", "0 3 * * *", after=["load"], wait="3d")
    await site.job("mail", "0 0 1 1 *", after=["report"])
    for day in (12, 13):
        await site.go(f"{day}T02:00")
        await site.end("load", ok=False)
        await site.go(f"{day}T03:00")

    async def waiting(first, last):
        return await site.api.store.list_waiting_children(
            parent["id"], instant(first), instant(last)
        )

    first, last = instant("12T03:00"), instant("13T03:00")
    assert await waiting("12T02:00", "13T02:00") == [(child["id"], first, last, True)]
    assert await waiting("13T02:00", "13T02:00") == [(child["id"], last, last, True)]
    assert await waiting("12T03:00", "13T01:00") == []


async def test_a_bulk_retry_leaves_out_what_a_hidden_job_waits_for(team):
    await team.job("hidden", after=["load"])
    await team.fail()
    result = (await team.post("executions:retry", {"since": PERIOD})).json()
    assert (result["started"], result["left_out"]) == (0, 1)
    assert_refused(await team.post("jobs/load/backfills:preview", REQUESTS["backfill"][1]))


@pytest.mark.slow(except_for=["cancelled-trigger"])
@pytest.mark.parametrize("request_name", REQUESTS)
@pytest.mark.parametrize("end", ["gave up", "cancelled"])
async def test_a_hidden_child_that_no_longer_waits_blocks_nothing(team, request_name, end):
    path, body, action = REQUESTS[request_name]
    await team.job("hidden", after=["load"], wait="1h")
    run = await team.fail()
    if end == "cancelled":
        (waiting,) = await team.runs("hidden")
        await team.api.ask("POST", f"{API}/executions/{waiting['id']}/cancel")
    else:
        await team.go("12T04:00")
    assert (await team.post(path.format(run=run), body)).is_success
    assert "hidden" not in await team.audited(action)


async def test_a_run_that_cannot_release_a_hidden_child_is_accepted(team):
    await team.patch("load", params={"customer": {"default": "all"}})
    await team.job("hidden", after=["load"])
    await team.fail()
    partial = {"fire_time": PERIOD, "params": {"customer": "42"}}
    for body in (None, {"fire_time": "2027-01-11T02:00:00Z"}, partial):
        assert (await team.post("jobs/load/trigger", body)).is_success
        assert await team.go() == ["load"]
        assert await team.end("load") + await team.go() == []


async def test_a_window_needs_the_jobs_that_wait_for_earlier_periods(team):
    await team.patch("load", target={"log": "from {{ since }}"})
    await team.job("hidden", after=["load"])
    await team.fail()
    assert_refused(await team.post("jobs/load/trigger"))


async def test_a_trigger_needs_the_scheduled_jobs_that_wait_for_any_success(team):
    await team.job("build", **ETL)
    await team.job("deploy", after=["build"], **ETL)
    await team.job("hidden", "0 1 * * *", after=["deploy"])
    assert (await team.post("jobs/build/trigger")).is_success
    await team.go("12T01:00")
    for name in ("build", "deploy"):
        assert_refused(await team.post(f"jobs/{name}/trigger"))


async def test_a_repair_needs_the_other_children_of_the_parents_that_it_runs(team):
    await team.job("mine", after=["load"], **ETL)
    await team.job("hidden", after=["load"])
    await team.fail()
    assert_refused(await team.post("jobs/mine/repairs"))
    await team.api.ask("POST", f"{JOBS}/mine/repairs", status=202)
    assert await team.audited("job.trigger") == {"hidden": "job mine"}


async def test_retrying_a_standby_needs_the_jobs_that_wait_for_its_monitor(team):
    await team.monitor("feed", grace="10m", **NIGHTLY, **ETL)
    await team.job("spare", after=STANDBY, **ETL, **LOG)
    await team.job("hidden", after=[{"monitor": "feed"}])
    await team.go("12T02:00")
    assert_refused(await team.post(f"executions/{await team.fail('spare', '12T02:11')}/retry"))


@pytest.mark.slow
@pytest.mark.parametrize("own_schedule", [None, "0 2 * * *"])
async def test_an_earlier_deadline_of_a_monitor_needs_its_standbys(team, own_schedule):
    path = f"{API}/monitors/feed"
    await team.monitor("feed", **NIGHTLY, **ETL)
    await team.job("hidden-reader", "0 2 * * *", after=[{"monitor": "feed"}])
    assert (await team.editor.patch(path, json={"grace": "30m"})).is_success
    await team.job("hidden", own_schedule, after=STANDBY)
    for edit in ({"grace": "1m"}, {"outage_wait": "1m"}, {"schedule": {"cron": "0 1 * * *"}}):
        assert_refused(await team.editor.patch(path, json=edit))
    for edit in ({"grace": "45m"}, {"grace": None}, {"description": "new"}):
        assert (await team.editor.patch(path, json=edit)).is_success

    await team.go("12T02:00")
    assert await team.go("12T02:05") == []
    await team.api.ask("PATCH", path, json={"grace": "1m"})
    assert await team.go() == ["hidden"]
    assert await team.audited("job.update") == {"hidden": "monitor feed"}


async def test_resuming_a_monitor_needs_the_standbys_that_wait(team):
    await team.monitor("feed", grace="10m", **NIGHTLY, **ETL)
    await team.job("hidden", after=STANDBY, wait="5h")
    for action in ("pause", "resume", "pause"):
        assert (await team.post(f"monitors/feed/{action}")).is_success
    await team.go("12T02:00")
    assert await team.go("12T03:00") == []
    assert_refused(await team.post("monitors/feed/resume"))
    await team.api.ask("POST", f"{API}/monitors/feed/resume")
    assert await team.go() == ["hidden"]
    assert await team.audited("job.trigger") == {"hidden": "monitor feed"}


async def test_cancelling_the_run_that_excuses_a_miss_needs_the_standbys_that_wait(team):
    await team.monitor("feed", grace="10m", longest_run="20h", **NIGHTLY, **ETL)
    await team.job("hidden", after=STANDBY)
    await team.report("feed", "started")
    await team.go("12T02:00")
    assert_refused(await team.post("monitors/feed/cancel"))
    await team.api.ask("POST", f"{API}/monitors/feed/cancel")
    assert await team.go("12T02:11") == ["hidden"]


async def test_a_trigger_does_not_need_a_scheduled_child_that_is_not_waiting(team):
    await team.job("build", **ETL)
    await team.job("other")
    await team.job("hidden", "0 1 * * *", after=["build"])
    await team.job("hidden-follower", after=["other", "build"])
    for action in ("trigger", "hook"):
        assert (await team.post(f"jobs/build/{action}")).is_success
