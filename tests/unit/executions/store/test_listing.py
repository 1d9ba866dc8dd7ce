"""Execution lists whose matches lie beyond the first scan."""

from dataclasses import replace

import pytest

from tests.store.rows import ended, history
from tests.support.build import (
    DAY,
    NOW,
    at,
    fail,
    failed_attempt,
    job,
)
from tests.support.store.drive import (
    add,
    claim_one,
    executions,
    join,
    record,
)
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.executions.retention import Retention
from tocsin.store.port import ExecutionQuery


@pytest.fixture(autouse=True)
def short_scans(monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.common.scans.SCAN_LIMIT", 3)


async def offsets(store, **query):
    return [run.fire_time - NOW for run in await executions(store, **query)]


def timed_out(of, offset, state=State.FAILED, kind=ErrorKind.TIMEOUT):
    return ended(of, NOW + offset, state, attempts=(failed_attempt(error_kind=kind),))


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({}, [20, 21, 22, 23, 24, 25]),
        ({"tags": ("red", "blue")}, [20, 23]),
        ({"any_tags": ("red", "blue", "unused")}, [20, 21, 23, 24]),
        ({"tags": ("red",), "since": NOW + 21, "until": NOW + 24}, [21, 23]),
    ],
)
@pytest.mark.parametrize(("max_merged", "ascending"), [(9, False), (9, True), (1, False)])
async def test_quiet_jobs_are_found_beside_a_busy_namespace(
    store, monkeypatch, query, expected, max_merged, ascending
):
    monkeypatch.setattr("tocsin.store.sql.executions.listing.MAX_MERGED_JOBS", max_merged)
    for of, times in [
        (job(namespace="ops", tags=("blue", "red")), [1, 2, 3, 4, 31, 32, 33, 34]),
        (job(tags=("blue", "red")), [20, 23]),
        (job(tags=("red",)), [21, 24]),
        (job(), [22, 25]),
    ]:
        await history(store, of, *(ended(of, NOW + offset) for offset in times))

    assert await offsets(store, page=3, ascending=ascending, **query) == sorted(
        expected, reverse=not ascending
    )


@pytest.mark.parametrize("ascending", [False, True])
async def test_a_rare_success_is_found_among_the_failures_of_several_jobs(store, ascending):
    for first in range(2):
        of = job()
        runs = (
            ended(of, NOW + n, State.SUCCEEDED if n in {4, 5, 14, 15} else State.FAILED)
            for n in range(first, 20, 2)
        )
        await history(store, of, *runs)

    found = await offsets(store, page=1, states=(State.SUCCEEDED,), ascending=ascending)

    assert found == sorted([4, 5, 14, 15], reverse=not ascending)


@pytest.mark.parametrize("ascending", [False, True])
async def test_the_scans_of_several_states_are_merged_without_a_loss(store, ascending):
    of = job()
    runs = [timed_out(of, n, State.FAILED if n % 3 else State.CANCELLED) for n in range(10)]
    await history(store, of, *runs, timed_out(of, 10, kind=ErrorKind.DNS))

    found = await offsets(store, job_id=of.id, error_kind=ErrorKind.TIMEOUT, ascending=ascending)

    assert found == sorted(range(10), reverse=not ascending)


async def test_only_a_bounded_query_stops_at_the_end_of_a_scan(store):
    of = job()
    others = (timed_out(of, n, kind=ErrorKind.DNS) for n in range(1, 6))
    await history(store, of, oldest := timed_out(of, 0), *others)
    query = ExecutionQuery(error_kind=ErrorKind.TIMEOUT, limit=1)

    short = await store.list_executions(replace(query, bounded=True))

    assert (short.items, short.next is None) == ([], False)
    assert (await store.list_executions(query)).items == [oldest]


async def test_an_error_is_found_while_its_retry_waits_and_runs(store):
    await add(store, job(schedule=at(NOW)))
    await join(store)
    await record(store, retry := fail(await claim_one(store), NOW))

    assert await offsets(store, error_kind=ErrorKind.HTTP_STATUS) == [0]
    await claim_one(store, retry.available_at)
    assert await offsets(store, error_kind=ErrorKind.HTTP_STATUS) == [0]


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({"tags": ("red", "blue")}, [0]),
        ({"tags": ("red", "green")}, []),
        ({"any_tags": ("green", "red")}, [0]),
        ({"tags": ("red",), "any_tags": ("green",)}, []),
        ({"any_tags": ()}, []),
        ({"namespace": "ops"}, []),
        ({"states": (State.SUCCEEDED, State.SUCCEEDED)}, [0]),
    ],
)
async def test_the_list_of_one_job_applies_the_other_filters(store, query, expected):
    of = job(tags=("blue", "red"))
    await history(store, of, ended(of, NOW))
    await add(store, job(tags=("green",)))

    assert await offsets(store, job_id=of.id, **query) == expected


@pytest.mark.parametrize("ascending", [False, True])
async def test_successes_are_found_on_both_sides_of_a_recorded_run_of_failures(store, ascending):
    of, successes = job(), [0, 1, DAY]
    failures = (ended(of, NOW + n, State.FAILED) for n in range(2, 12))
    await history(store, of, *failures, *(ended(of, NOW + n) for n in successes))
    await store.trim_job_histories(
        now=NOW + DAY, default=Retention(executions=9 * DAY), start=None, limit=9
    )

    found = await offsets(store, job_id=of.id, states=(State.SUCCEEDED,), ascending=ascending)

    assert (store.rows["success_gaps"], found) == (1, sorted(successes, reverse=not ascending))
