"""A job's pause and its skipped fire time are stored with it."""

from dataclasses import replace

from tests.support.build import NO_LIMITS, NOW, changed, job
from tests.support.store.drive import add
from tocsin.domain.jobs.model import JobStatus


async def test_pauses_are_stored_and_listed_when_they_have_ended(store):
    jobs = [job(), job(namespace="other"), job()]
    await add(store, *jobs)
    for one, until in zip(jobs, (NOW + 2, NOW + 1, None), strict=True):
        paused = changed(one, now=NOW, status=JobStatus.PAUSED)
        paused = replace(paused, paused_version=2, paused_until=until, skipped_fire_at=NOW)
        await store.change_job(paused, if_version=1, timer=None, limits=NO_LIMITS, now=NOW)
        assert await store.get_jobs([one.id]) == {one.id: paused}
    assert (await store.pending_work(NOW, key="")).resume_at == NOW + 1
    ended = [("other", jobs[1].id), ("default", jobs[0].id)]
    assert await store.list_ended_pauses(now=NOW + 1, limit=9) == ended[:1]
    assert await store.list_ended_pauses(now=NOW + 2, limit=9) == ended
    assert await store.list_ended_pauses(now=NOW + 2, limit=1) == ended[:1]
