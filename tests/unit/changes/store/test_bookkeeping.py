"""The limits and names that new jobs must respect."""

from contextlib import nullcontext
from dataclasses import replace

import pytest

from tests.support.build import NO_LIMITS, job, new_job
from tests.support.store.drive import add
from tocsin.domain.errors import CapacityExceeded, InvalidInput
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.sql.common.ids import CHUNK


@pytest.mark.parametrize(
    ("namespaces", "full"), [("abc", None), ("cccc", None), ("aab", "a"), ("abb", "b")]
)
async def test_each_namespace_of_a_batch_is_held_to_its_own_limit(store, namespaces, full):
    await add(store, job(namespace="a"), job(namespace="a", status=JobStatus.PAUSED))
    limits = replace(NO_LIMITS, max_jobs_by_namespace={"a": 3, "b": 1})
    batch = [new_job(job(namespace=name)) for name in namespaces]

    with pytest.raises(CapacityExceeded, match=f"namespace {full} ") if full else nullcontext():
        await store.create_jobs(batch, limits=limits)

    assert (await store.storage_usage()).jobs == (2 if full else 2 + len(batch))


async def test_every_name_that_is_taken_or_repeated_in_its_namespace_is_reported(store):
    await add(store, job("x", namespace="a"), job("y", namespace="b"))
    names = ["a/x", "b/x", "a/y", "b/y", "b/x"]
    batch = [job(name[2:], namespace=name[0], id=job().id) for name in names]

    with pytest.raises(InvalidInput) as raised:
        await add(store, *batch)

    assert [problem.field for problem in raised.value.problems] == [
        f"jobs.{n}.name" for n in (0, 3, 4)
    ]


async def test_a_taken_name_is_found_beyond_the_first_chunk(store):
    await add(store, job("z"))

    with pytest.raises(InvalidInput) as raised:
        await add(store, *(job() for _ in range(CHUNK)), job("z", id=job().id))

    assert [problem.field for problem in raised.value.problems] == [f"jobs.{CHUNK}.name"]
