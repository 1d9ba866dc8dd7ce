"""The running totals of jobs and bytes."""

import pytest

from tests.support.build import NOW, job
from tests.support.store.drive import add, delete, pause
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.stats.counters import compute_deltas

ACTIVE, PAUSED = JobStatus.ACTIVE, JobStatus.PAUSED


@pytest.mark.parametrize("status", [PAUSED, JobStatus.COMPLETED, JobStatus.CANCELLED])
async def test_usage_sums_over_statuses_and_over_namespaces(store, status):
    await add(store, job(), job(), job(status=status))
    await add(store, job(namespace="ops"), job(namespace="ops", status=status))

    usage = await store.storage_usage()

    assert usage.by_namespace == {"default": 3, "ops": 2}
    assert (usage.jobs, usage.by_status) == (5, {ACTIVE: 3, status: 2})


async def test_usage_omits_statuses_and_namespaces_that_have_become_empty(store):
    await add(store, kept := job(), gone := job(namespace="ops"))
    await pause(store, kept)
    await delete(store, gone)

    usage = await store.storage_usage()

    assert (usage.by_status, usage.by_namespace) == ({PAUSED: 1}, {"default": 1})
    assert (await store.stats(since=NOW, now=NOW, namespace="default")).jobs == {PAUSED: 1}


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        ([(ACTIVE, 7, "ops")], {"jobs.active@ops": 0, "bytes": -3}),
        ([(ACTIVE, 7, "ops"), (ACTIVE, 8, "ops")], {"jobs.active@ops": 1, "bytes": 5}),
        ([(PAUSED, 10, "ops")], {"jobs.active@ops": -1, "jobs.paused@ops": 1, "bytes": 0}),
        ([(JobStatus.DELETED, 10, "ops")], {"jobs.active@ops": -1, "bytes": -10}),
    ],
)
def test_a_change_moves_the_counters_by_its_difference(after, expected):
    assert compute_deltas([(ACTIVE, 10, "ops")], after) == expected
