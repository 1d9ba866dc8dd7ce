"""The other jobs that a request can start, which its key must therefore reach."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.periods.chain import NIGHTLY, local
from tests.support.build import URL
from tocsin.services.jobs import started_jobs
from tocsin.services.jobs.indirect_changes import IndirectChanges
from tocsin.services.jobs.started_jobs import Runs, StartedJobs

__all__ = ["local"]


async def started(site, *names, day=12):
    jobs = await site.api.store.find_jobs("default", names)
    time = instant(f"{day}T01:00")
    runs = [Runs(job, time, time) for job in jobs.values()]
    return sorted([job.name async for job in StartedJobs(site.api.store).after_runs(runs)])


@pytest.fixture
async def unscheduled(local):
    await local.job("deploy")
    for name, parent in (
        ("check", "deploy"),
        ("mail", "check"),
        ("paused", "deploy"),
        ("below", "paused"),
    ):
        await local.job(name, after=[parent])
    await local.job("nightly", NIGHTLY, after=["deploy"])
    await local.api.context.services.jobs.pause("paused")
    return local


async def test_a_run_of_an_unscheduled_job_starts_its_active_followers(unscheduled):
    assert await started(unscheduled, "deploy") == ["check", "mail"]


async def test_a_trigger_url_also_reaches_paused_followers(unscheduled):
    jobs = unscheduled.api.context.services.jobs
    deploy = (await jobs.get("deploy")).job
    entries = await IndirectChanges.of(jobs).review_trigger_source("job.link", deploy)
    assert {entry.subject.name for entry in entries} == {"check", "mail", "paused", "below"}


async def test_each_waiting_descendant_is_found_once_unless_it_was_requested(local, monkeypatch):
    monkeypatch.setattr(started_jobs, "JOBS_PER_READ", 2)
    await local.job("dump", NIGHTLY)
    for name in "abc":
        await local.job(name, after=["dump"])
    await local.job("mail", after=["a", "b"])
    await local.go("12T01:00")
    assert await started(local, "dump") == ["a", "b", "c", "mail"]
    assert await started(local, "dump", "a") == ["b", "c", "mail"]


@pytest.mark.parametrize(("query", "found"), [("", []), ("?from={{ since }}", ["mail"])])
async def test_only_a_window_starts_the_children_of_an_earlier_period(local, query, found):
    await local.job("dump", NIGHTLY, target={"url": URL + query})
    await local.job("mail", after=["dump"])
    await local.go("12T01:00")
    assert await started(local, "dump", day=13) == found


async def test_a_miss_starts_the_standby_and_then_the_children_of_the_monitor(local):
    await local.monitor("dump", schedule={"cron": NIGHTLY})
    await local.job("mail", after=[{"monitor": "dump"}])
    await local.job("spare", after=[{"monitor": "dump", "on": "missed"}])
    await local.go("12T01:00")
    dump = (await local.api.store.find_monitor("default", "dump")).monitor
    assert [job.name async for job in StartedJobs(local.api.store).after_miss(dump)] == [
        "spare",
        "mail",
    ]
