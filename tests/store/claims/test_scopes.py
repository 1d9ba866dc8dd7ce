"""Claims that pass by some namespaces, and what a claim reports about a backlog."""

import pytest

from tests.store.pools.waiters import add_due, started
from tests.support.build import HOUR, NOW, SECOND, at, job, succeed, triggered
from tests.support.store.drive import claim, claim_one, join, record, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.jobs.model import Overlap
from tocsin.store.port import ClaimScope
from tocsin.store.sql.claims import candidates

KINDS = pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.REPLACE])


@pytest.fixture(autouse=True)
async def _node(store):
    await join(store)


def past_busy(since=0, ahead_since=None):
    return ClaimScope(
        skipped_namespaces=frozenset({"busy"}),
        since=since,
        ahead_since=since if ahead_since is None else ahead_since,
    )


@KINDS
async def test_timers_and_triggers_of_a_skipped_namespace_are_left(store, overlap):
    for space in ("busy", "quiet"):
        manual = job(f"{space}-manual", at(NOW + HOUR), namespace=space, overlap=overlap)
        await add_due(store, job(space, at(NOW), namespace=space, overlap=overlap), manual)
        await trigger(store, triggered(manual))
    assert sorted(await started(store, scope=past_busy())) == ["quiet", "quiet-manual"]
    assert sorted(await started(store)) == ["busy", "busy-manual"]


async def test_queues_have_no_bound_but_those_of_a_skipped_namespace_are_left(store):
    for space in ("busy", "quiet"):
        await put_pool(store, namespace=space, concurrency=1)
        queueing = job(f"{space}-queue", at(NOW), namespace=space, overlap=Overlap.QUEUE)
        pooled = [
            job(f"{space}-pool-{number}", at(NOW - 2 + number), namespace=space, pool="db")
            for number in range(2)
        ]
        await add_due(store, queueing, *pooled)
    running = (await claim(store)).claims
    for first in running:
        if first.job.spec.pool is None:
            await trigger(store, triggered(first.job))
        await record(store, succeed(first, NOW))
    later = NOW + SECOND
    found = await started(store, later, scope=past_busy(later))
    assert sorted(found) == ["quiet-pool-1", "quiet-queue"]
    assert sorted(await started(store, later)) == ["busy-pool-1", "busy-queue"]


async def test_each_bound_applies_to_its_own_work(store):
    manual = job("manual", at(NOW + HOUR))
    await add_due(
        store,
        manual,
        *(job(f"exact{ms}", at(NOW + ms), overlap=Overlap.REPLACE) for ms in (-11, -10)),
        *(job(f"ahead{ms}", at(NOW + ms)) for ms in (499, 500)),
    )
    for ms in (-11, -10):
        await trigger(store, triggered(manual, NOW + ms, salt=str(ms)))
    claimed = await claim(store, scope=past_busy(NOW - 10, NOW + 500))
    assert sorted((each.job.name, each.execution.due - NOW) for each in claimed.claims) == [
        ("ahead500", 500),
        ("exact-10", -10),
        ("manual", -10),
    ]
    assert claimed.resume_at is None


@KINDS
async def test_a_scope_is_claimed_oldest_first_and_says_where_to_resume(store, overlap):
    await add_due(store, *(job(f"j{ms}", at(NOW - ms), overlap=overlap) for ms in range(1, 121)))
    claimed = await claim(store, scope=past_busy(), limit=8, exact_limit=8)
    assert [NOW - each.execution.due for each in claimed.claims] == list(range(120, 112, -1))
    assert (claimed.more, claimed.resume_at) == (True, NOW - 112)


@KINDS
async def test_a_scope_that_spans_too_much_keeps_its_newest_work(store, overlap, monkeypatch):
    monkeypatch.setattr(candidates, "MAX_SCOPE_ROWS", 2)
    await add_due(store, *(job(f"j{ms}", at(NOW - ms), overlap=overlap) for ms in range(4)))
    assert (
        await claim_one(store, scope=past_busy(NOW - 3), limit=1, exact_limit=1)
    ).job.name == "j1"


async def test_work_of_yielding_namespaces_goes_after_any_other_that_is_read(store):
    manual = job("manual", at(NOW + HOUR))
    await add_due(store, manual, *(job(None, at(NOW + ms), namespace="busy") for ms in (-9, 9)))
    await trigger(store, triggered(manual))
    assert (await claim_one(store, limit=1, yielding=frozenset({"busy"}))).job.name == "manual"


async def test_overdue_work_is_reported_sooner_if_some_is_left(store):
    await add_due(store, *(job(f"j{ms}", at(NOW - ms)) for ms in (300, 200, 60, 10)))
    claimed = await claim(store, limit=1)
    overdue = [(NOW - due, of.name) for due, of in claimed.overdue]
    assert overdue == [(300, "j300"), (200, "j200"), (60, "j60")]
    assert [of.name for _, of in (await claim(store)).overdue] == ["j200"]
