"""Callers share a commit, and nothing else."""

import asyncio
from collections.abc import Sequence

import pytest

from tests.support.build import NO_LIMITS, job, new_job
from tests.support.store.stores import InMemory
from tocsin.domain.errors import InvalidInput, StoreUnavailable
from tocsin.group_commit import GroupCommit
from tocsin.services.jobs.creation import make_job_writer
from tocsin.store.port import CreateOutcome, JobBatch, StorageLimits
from tocsin.store.port.write_cost import MAX_WRITE_COST


class Gate(InMemory):
    """A store whose commits wait to be let through."""

    def __init__(self) -> None:
        super().__init__()
        self.groups: list[int] = []
        self.arrived = asyncio.Event()
        self.open_ = asyncio.Event()
        self.error: Exception | None = None

    async def create_job_batches(
        self, sets: Sequence[JobBatch], *, limits: StorageLimits
    ) -> Sequence[CreateOutcome]:
        self.groups.append(len(sets))
        self.arrived.set()
        await self.open_.wait()
        if self.error is not None:
            raise self.error
        return await super().create_job_batches(sets, limits=limits)


def one(name: str) -> JobBatch:
    return JobBatch(jobs=[new_job(job(name, id=job().id))])


async def settled(*tasks: asyncio.Task[object]) -> list[object]:
    return await asyncio.gather(*tasks, return_exceptions=True)


async def begun(commit: GroupCommit, *sets: JobBatch) -> list[asyncio.Task[object]]:
    """Callers that have come as far as they can."""
    tasks: list[asyncio.Task[object]] = [asyncio.create_task(commit.submit(new)) for new in sets]
    for _ in range(5):
        await asyncio.sleep(0)
    return tasks


async def test_callers_that_arrive_during_a_commit_share_the_next() -> None:
    store = Gate()
    commit = make_job_writer(store, NO_LIMITS)
    tasks = await begun(commit, one("a"))
    tasks += await begun(commit, one("b"), one("c"))
    tasks += await begun(commit, one("d"))
    assert store.groups == [1]
    store.open_.set()
    assert await settled(*tasks) == [None] * 4
    assert store.groups == [1, 3]


async def test_no_caller_returns_before_the_commit() -> None:
    store = Gate()
    tasks = await begun(make_job_writer(store, NO_LIMITS), one("a"), one("b"))
    await store.arrived.wait()
    assert not any(task.done() for task in tasks)
    store.open_.set()
    assert await settled(*tasks) == [None, None]


async def test_the_error_of_one_caller_does_not_reach_the_others() -> None:
    store = Gate()
    store.open_.set()
    tasks = await begun(make_job_writer(store, NO_LIMITS), one("a"), one("a"), one("b"))
    first, second, third = await settled(*tasks)
    assert (first, third) == (None, None)
    assert isinstance(second, InvalidInput)


async def test_a_store_that_fails_fails_all_of_a_group_and_no_later_one() -> None:
    store = Gate()
    commit = make_job_writer(store, NO_LIMITS)
    store.error = StoreUnavailable("gone")
    tasks = await begun(commit, one("a"), one("b"))
    store.open_.set()
    assert [type(outcome) for outcome in await settled(*tasks)] == [StoreUnavailable] * 2
    store.error = None
    assert await settled(*await begun(commit, one("a"))) == [None]


async def test_a_cancelled_caller_does_not_affect_the_others() -> None:
    store = Gate()
    commit = make_job_writer(store, NO_LIMITS)
    first, second = await begun(commit, one("a"), one("b"))
    first.cancel()
    store.open_.set()
    outcome, stored = await settled(first, second)
    assert isinstance(outcome, asyncio.CancelledError)
    assert stored is None
    assert sorted(found.name for found in store.table("jobs").values()) == ["a", "b"]


async def test_a_group_is_bounded() -> None:
    store = Gate()
    commit = make_job_writer(store, NO_LIMITS)
    tasks = await begun(commit, one("first"))
    many = [
        JobBatch(
            jobs=[new_job(job(f"{number}-{n}", id=job().id)) for n in range(MAX_WRITE_COST // 2)]
        )
        for number in range(3)
    ]
    tasks += await begun(commit, *many)
    store.open_.set()
    assert await settled(*tasks) == [None] * 4
    assert store.groups == [1, 2, 1]


@pytest.mark.slow
@pytest.mark.parametrize("size", [MAX_WRITE_COST, MAX_WRITE_COST + 1])
async def test_an_oversized_request_is_committed_alone(size: int) -> None:
    store = Gate()
    store.open_.set()
    big = JobBatch(jobs=[new_job(job(f"big-{n}", id=job().id)) for n in range(size)])
    tasks = await begun(make_job_writer(store, NO_LIMITS), big, one("a"))
    assert await settled(*tasks) == [None, None]
    assert store.groups == [1, 1]


async def test_busy_callers_stop_taking_turns() -> None:
    groups: list[int] = []
    began = asyncio.Event()

    async def write(given: Sequence[int]) -> Sequence[int]:
        groups.append(len(given))
        began.set()
        for _ in range(5):
            await asyncio.sleep(0)
        return given

    async def caller(number: int) -> None:
        if number % 2:
            await began.wait()
        for _ in range(3):
            assert await commit.submit(number) == number

    commit = GroupCommit(write, max_size=100)
    await asyncio.gather(*map(caller, range(16)))
    assert max(groups) == 16
