"""Ended pauses and expired jobs are handled in every namespace."""

from tests.api.harness import JOB
from tests.support.build import DAY, HOUR, NOW, at, job
from tests.support.store.drive import add
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs import one_off_expiry
from tocsin.services.jobs.timed_pauses import JobResumer


async def test_one_step_ends_the_pauses_of_all_namespaces(api):
    jobs = api.context.services.jobs
    teams = [jobs.with_scope(CallerScope(namespace=name)) for name in ("red", "blue")]
    for team in teams:
        await team.put("load", JOB)
        await team.pause("load", until=NOW + HOUR)
    api.clock.now += HOUR
    await JobResumer(store=api.store, jobs=jobs).step(api.clock.now)
    assert [(await team.get("load")).job.status for team in teams] == ["active", "active"]


async def test_one_step_expires_several_batches_but_no_recent_job(api, monkeypatch):
    monkeypatch.setattr(one_off_expiry, "BATCH", 1)
    times = {"a": NOW, "b": NOW + DAY, "c": NOW}
    await add(api.store, *(job(name, at(time), namespace="team") for name, time in times.items()))
    for elapsed in (DAY, HOUR):
        await api.run()
        api.clock.now += elapsed
    expiry = one_off_expiry.JobExpiry(
        store=api.store, jobs=api.context.services.jobs, keep=DAY, trusts=lambda _: True
    )
    await expiry.step(api.clock.now)
    assert list(await api.store.find_jobs("team", list(times))) == ["b"]
