"""The job limit of a namespace, and the search for expired one-off jobs."""

from dataclasses import replace

import pytest

from tests.support.build import (
    NO_LIMITS,
    NOW,
    at,
    changed,
    claim_request,
    job,
    new_job,
    node,
    succeed,
)
from tests.support.store.drive import add
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import CapacityExceeded
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobBatch


async def test_a_namespace_at_its_limit_does_not_affect_others(store):
    limits = replace(NO_LIMITS, max_jobs_by_namespace={"a": 2})
    batches = [JobBatch(jobs=[new_job(job(namespace=name))]) for name in "aabab"]
    outcomes = await store.create_job_batches(batches, limits=limits)
    assert [one and one.limit for one in outcomes] == [None, None, None, "namespace_jobs", None]
    with pytest.raises(CapacityExceeded):
        await store.create_jobs([new_job(job(namespace="a"))], limits=limits)
    assert (await store.storage_usage()).by_namespace == {"a": 2, "b": 2}


async def test_only_finished_one_off_jobs_expire(store):
    names = ("done", "running", "cancelled", "paused", "future")
    jobs = {name: job(name, schedule=at(NOW + 9_000 * (name in names[2:]))) for name in names}
    jobs["recurring"] = job("recurring")
    await add(store, *jobs.values())
    for name, status in (
        ("cancelled", JobStatus.CANCELLED),
        ("recurring", JobStatus.CANCELLED),
        ("paused", JobStatus.PAUSED),
    ):
        after = changed(jobs[name], now=NOW + 5, status=status)
        await store.change_job(after, if_version=1, timer=None, limits=NO_LIMITS, now=NOW)
    await store.register(node())
    claims = (await store.claim(claim_request(NOW), plan_fires)).claims
    done = [succeed(one, NOW + 100) for one in claims if one.job.name == "done"]
    await store.record("inc-a", done, now=NOW + 100, cancel_check=cancellation_reason)

    async def expired(before):
        found, after = [], None
        while True:
            some, after = await store.find_finished_jobs(before=before, after=after, limit=2)
            found += [one.name for one in some]
            if after is None:
                return sorted(found)

    assert await expired(NOW + 5) == []
    assert await expired(done[0].finished_at) == ["cancelled"]
    assert await expired(NOW + 99_000) == ["cancelled", "done"]
    await store.delete_history(before=NOW + 99_000, limit=10)
    assert await expired(NOW) == []
    assert await expired(NOW + 99_000) == ["cancelled", "done"]
