"""The checks of a batch of jobs that is stored in several transactions."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, NO_LIMITS, NOW, new_job, request
from tests.support.store.drive import add
from tests.support.store.staged_batches import names, stage_each_job
from tests.unit.store.scenarios import add_monitor, hourly, start
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.errors import CapacityExceeded, InvalidInput
from tocsin.domain.jobs.model import JobStatus


@pytest.fixture(autouse=True)
async def stages(store, monkeypatch):
    stage_each_job(monkeypatch)
    await start(store, hourly("old"))


@pytest.mark.parametrize(
    "unknown",
    [
        "foreign",
        "feed",
        Parent(kind=SubjectKind.MONITOR, name="foreign"),
        Parent(kind=SubjectKind.MONITOR, name="a"),
    ],
)
async def test_one_unknown_parent_refuses_the_whole_batch(store, unknown):
    await add(store, hourly("foreign", namespace="other"))
    await add_monitor(store, "foreign", namespace="other")
    await add_monitor(store, "feed")

    with pytest.raises(InvalidInput, match=r"after\.1"):
        await add(store, hourly("a"), hourly("b", "old", unknown))

    assert (await names(store), store.rows["job_batch_sections"]) == (["old"], 0)


async def test_a_batch_may_reach_the_limit_of_jobs_but_not_pass_it(store):
    batch, limits = [new_job(hourly(name)) for name in "abc"], replace(NO_LIMITS, max_jobs=3)

    with pytest.raises(CapacityExceeded):
        await store.create_jobs(batch, limits=limits)
    await store.create_jobs(batch[:2], limits=limits)

    assert (await store.stats(since=NOW, now=NOW)).jobs[JobStatus.ACTIVE] == 3


async def test_a_batch_may_not_pass_the_limit_of_bytes(store):
    batch = [new_job(hourly(name, description="é" * 2_000)) for name in "ab"]

    with pytest.raises(CapacityExceeded):
        await store.create_jobs(batch, limits=replace(NO_LIMITS, max_bytes=8_000))


async def test_a_repeated_batch_gets_the_stored_request(store):
    batch = [new_job(hourly(name)) for name in "ab"]

    for expected in (None, request()):
        assert await store.create_jobs(batch, limits=NO_LIMITS, request=request()) == expected


async def test_children_may_precede_their_parents_and_be_paused(store):
    await add(
        store, hourly("a", "old", "b", status=JobStatus.PAUSED), hourly("b", "c"), hourly("c")
    )

    assert await names(store) == ["a", "b", "c", "old"]


async def test_a_cycle_across_sections_is_refused(store):
    with pytest.raises(InvalidInput):
        await add(store, hourly("a", "b"), hourly("b", "a"))


async def test_uncommitted_sections_are_deleted_after_an_hour(store):
    for batch, number, created_at in [("a", 0, NOW - 1), ("a", 1, NOW - 1), ("b", 0, NOW)]:
        store.put(
            "job_batch_sections",
            batch=f"default/{batch}",
            number=number,
            created_at=created_at,
            jobs="",
        )

    await store.delete_abandoned_batches(NOW + HOUR)

    assert list(store.table("job_batch_sections")) == [("default/b", 0)]
