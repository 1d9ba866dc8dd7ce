"""Job lists whose matches lie beyond the first step of a scan, or the first read of a page."""

from dataclasses import replace

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    NOW,
    at,
    cron,
    every,
    fail,
    job,
    succeed,
    timer,
    triggered,
)
from tests.support.store.drive import (
    add,
    change,
    claim_all,
    claim_one,
    delete,
    jobs,
    join,
    record,
    trigger,
)
from tocsin.domain.executions.model import State
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import JobStatus, Overlap
from tocsin.domain.runners.model import Runner
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.kinds import OnDemand
from tocsin.store.port import JobQuery, JobSort

ON_DEMAND = Schedule(kind=OnDemand())
LATER = every(HOUR, anchor=NOW + HOUR)


@pytest.fixture(autouse=True)
def short_steps(monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.jobs.scans.MIN_STEP", 1)
    monkeypatch.setattr("tocsin.store.sql.jobs.listing.ROWS_PER_READ", 2)


def completed_jobs(prefix, count=10, **fields):
    return [
        job(f"{prefix}{n}", at(NOW - DAY), status=JobStatus.COMPLETED, **fields)
        for n in range(count)
    ]


async def names(store, page=4, **query):
    return [found.job.name for found in await jobs(store, page=page, **query)]


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [
        ("active", ["finishing", "manual", "timed"]),
        ("paused", ["paused"]),
        ("cancelled", ["cancelled"]),
        ("retired", ["host.retired"]),
        ("deleted", ["deleted"]),
        ("paused cancelled deleted", ["cancelled", "deleted", "paused"]),
        ("active retired", ["finishing", "host.retired", "manual", "timed"]),
    ],
)
async def test_each_status_is_found_behind_many_completed_jobs(store, statuses, expected):
    await store.add_runner(Runner(namespace="default", name="host", key_hash="h", created_at=NOW))
    await add(
        store,
        *completed_jobs("a", created_at=NOW - DAY),
        job("finishing", at(NOW)),
        job("manual", ON_DEMAND),
        job("timed", LATER),
        job("foreign", LATER, namespace="ops"),
        job("paused", status=JobStatus.PAUSED),
        job("cancelled", status=JobStatus.CANCELLED),
        job("host.retired", status=JobStatus.RETIRED),
        gone := job("deleted"),
    )
    await delete(store, gone)
    await join(store)
    await claim_one(store)

    wanted = tuple(map(JobStatus, statuses.split()))
    assert await names(store, statuses=wanted) == expected
    assert sorted(await names(store, statuses=wanted, sort=JobSort.CREATED)) == expected


@pytest.mark.parametrize(
    "query", [{"kind": "at"}, {"statuses": (JobStatus.COMPLETED, JobStatus.PAUSED)}, {"text": "z"}]
)
async def test_a_filter_without_an_index_is_followed_through_several_steps(store, query):
    await add(store, *(job(f"a{n}") for n in range(18)), *completed_jobs("z", 3))

    assert await names(store, page=1, **query) == ["z0", "z1", "z2"]


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({"tags": ("red", "blue")}, "b"),
        ({"any_tags": ("red", "blue")}, "bcd"),
        ({"any_tags": ("red", "blue"), "descending": True}, "dcb"),
        ({"any_tags": ("red", "green"), "tags": ("blue",)}, "b"),
        ({"any_tags": ()}, ""),
        ({"kind": "cron"}, "cd"),
        ({"kind": "cron", "tags": ("red",)}, "c"),
        ({"kind": "cron", "statuses": tuple(JobStatus), "sort": JobSort.CREATED}, "cde"),
    ],
)
async def test_tags_and_kinds_are_found_between_many_other_jobs(store, query, expected):
    daily = cron("0 2 * * *")
    await add(
        store,
        *completed_jobs("a"),
        *completed_jobs("z"),
        job("b", tags=("blue", "red")),
        job("c", daily, tags=("red",), created_at=NOW + 1),
        job("d", daily, tags=("blue",), created_at=NOW + 2),
        gone := job("e", daily, tags=("red",), created_at=NOW + 3),
        job("f", daily, tags=("blue", "red"), namespace="ops"),
    )
    await delete(store, gone)

    assert await names(store, **query) == list(expected)


async def test_matches_around_the_end_of_a_step_are_listed_once(store):
    await add(store, *completed_jobs("a", 8), *(job(name) for name in "bcde"))

    assert await names(store, kind="every") == list("bcde")


async def test_each_last_result_is_found_behind_many_jobs_without_one(store):
    await add(
        store, *completed_jobs("a"), job("good"), job("bad", retry=RetryPolicy(max_attempts=1))
    )
    await join(store)
    for claimed in await claim_all(store):
        await record(store, (succeed if claimed.job.name == "good" else fail)(claimed, NOW))

    assert await names(store, last_state=State.FAILED) == ["bad"]
    assert await names(store, last_state=State.SUCCEEDED) == ["good"]


async def test_only_a_scheduled_run_keeps_a_job_without_fire_times_active(store):
    await add(
        store,
        job("finishing", at(NOW)),
        job("foreign", at(NOW), namespace="ops"),
        rerun := job("rerun", status=JobStatus.COMPLETED),
    )
    await join(store)
    await trigger(store, triggered(rerun))
    await claim_all(store)

    assert await names(store, statuses=(JobStatus.ACTIVE,)) == ["finishing"]
    assert await names(store, statuses=(JobStatus.COMPLETED,)) == ["rerun"]
    stats = await store.stats(since=NOW, now=NOW, namespace="default")
    assert stats.jobs == {JobStatus.ACTIVE: 1, JobStatus.COMPLETED: 1}


async def test_a_page_that_ends_early_continues_with_the_next_job(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.jobs.listing.MAX_PAGE_SIZE", 100_000)
    await add(store, *map(job, "abde"), job("c", description="x" * 100_000))

    assert len((await store.list_jobs(JobQuery())).items) == 3
    assert await names(store) == list("abcde")


async def test_the_next_fires_are_the_earliest_of_the_namespace_that_are_not_skipped(store):
    await add(
        store,
        skipped := job("skipped"),
        job("foreign", namespace="ops"),
        job("first", at(NOW + 1), overlap=Overlap.SKIP),
        job("second", at(NOW + 2)),
        job("third", at(NOW + 3)),
    )
    await change(store, replace(skipped, skipped_fire_at=NOW), timer=timer(skipped))

    stats = await store.stats(since=NOW, now=NOW, namespace="default", next_fires=2)

    assert [found.name for found, _ in stats.next_fires] == ["first", "second"]


async def test_removing_tags_leaves_the_jobs_other_tags_and_those_of_other_jobs(store):
    tags = "blue", "green", "red"
    await add(store, edited := job("a", tags=tags), job("b", tags=tags))

    await change(store, edited, tags=("green",))

    assert [await names(store, tags=(tag,)) for tag in tags] == [["b"], ["a", "b"], ["b"]]
