"""Runs with many attempts or long parameters are claimed and listed in parts, and whole."""

import pytest

from tests.support.build import HOUR, NOW, SECOND, at, failed_attempt, job, triggered
from tests.support.store.drive import add, claim, join, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.executions.run_context import RunContext
from tocsin.store.port import ExecutionQuery

ATTEMPTS = tuple(failed_attempt(number) for number in range(1, 100))


@pytest.fixture(autouse=True)
async def _node(store):
    await join(store)


async def add_runs(store, count, name="job", due=NOW, large=None, **fields):
    target = job(name, at(NOW + HOUR), **fields)
    await add(store, target)
    runs = [
        triggered(target, due - count + n, **(large or {"attempts": ATTEMPTS}))
        for n in range(count)
    ]
    for run in runs:
        await trigger(store, run)
    return [run.id for run in runs]


@pytest.mark.parametrize("fields", [{}, {"pool": "db"}], ids=["plain", "pool"])
async def test_a_claim_takes_a_few_and_the_next_ones_follow(store, fields):
    await put_pool(store, concurrency=100)
    expected, runs = await add_runs(store, 20, **fields), []
    while len(runs) < len(expected):
        claimed = await claim(store)
        assert 0 < len(claimed.claims) <= 12
        runs += [each.execution for each in claimed.claims]
        assert len(runs) == len(expected) or claimed.more or claimed.wake_at < NOW + SECOND
    assert [run.id for run in runs] == expected
    assert {run.attempts for run in runs} == {ATTEMPTS}


async def test_a_pool_that_opens_admits_a_few_at_once(store):
    await put_pool(store, concurrency=0)
    expected = await add_runs(store, 20, pool="db")
    while (await claim(store)).more:
        pass
    await put_pool(store, concurrency=100)
    claimed = await claim(store)
    assert [each.execution.id for each in claimed.claims] == expected[:6]
    assert {each.execution.attempts for each in claimed.claims} == {ATTEMPTS}
    assert claimed.wake_at < NOW + SECOND


async def test_another_namespace_does_not_wait_for_the_older_runs(store):
    await add_runs(store, 20, due=NOW - SECOND)
    (quiet,) = await add_runs(store, 1, "other", namespace="quiet")
    assert quiet in [each.execution.id for each in (await claim(store)).claims]


@pytest.mark.parametrize(("bounded", "sizes"), [(True, [3, 3, 1]), (False, [7])])
async def test_the_pages_of_a_list_have_every_run(store, monkeypatch, bounded, sizes):
    monkeypatch.setattr("tocsin.store.sql.executions.listing.MAX_UNREAD", 300)
    expected, pages, cursor = await add_runs(store, 7), [], None
    while not pages or cursor is not None:
        query = ExecutionQuery(namespace="default", ascending=True, bounded=bounded, cursor=cursor)
        page = await store.list_executions(query)
        pages.append(page.items)
        cursor = page.next
    assert [len(page) for page in pages] == sizes
    assert [(run.id, run.attempts) for page in pages for run in page] == [
        (run_id, ATTEMPTS) for run_id in expected
    ]


@pytest.mark.slow(except_for=["sqlite-pool"])
@pytest.mark.parametrize("fields", [{}, {"pool": "db"}], ids=["plain", "pool"])
async def test_runs_with_long_parameters_are_listed_and_claimed_in_parts(
    store, monkeypatch, fields
):
    monkeypatch.setattr("tocsin.store.sql.executions.listing.MAX_UNREAD", 300)
    context = RunContext(params={f"p{number}": "é" * 1_000 for number in range(20)})
    await put_pool(store, concurrency=100)
    expected = await add_runs(store, 50, large={"context": context}, **fields)
    page = await store.list_executions(ExecutionQuery(namespace="default", bounded=True))
    assert 0 < len(page.items) < 50
    assert page.next is not None
    runs = []
    while len(runs) < len(expected):
        claimed = await claim(store)
        assert 0 < len(claimed.claims) < 50
        runs += [each.execution for each in claimed.claims]
    assert [run.id for run in runs] == expected
    assert all(run.context == context for run in [*runs, *page.items])
