"""Runs that had begun when an edit forbade overlap make their further attempts in turn."""

import pytest

from tests.support.build import MINUTE, NOW, fail, job, succeed, triggered
from tests.support.store.drive import (
    add,
    change,
    claim,
    claim_one,
    ids,
    join,
    record,
    rescue_all,
    trigger,
)
from tocsin.domain.jobs.model import Overlap

LATER = NOW + MINUTE


async def begin_two_runs(store, **edit):
    of = job()
    await add(store, of, after=LATER)
    await join(store, "inc-a", "inc-b")
    for at in (NOW - 2, NOW - 1):
        await trigger(store, triggered(of, at))
    older, newer = (await claim(store, incarnation="inc-b")).claims
    await change(store, of, **edit)
    return older, newer


async def calls_fail(store, claims):
    await record(store, *(fail(taken, NOW) for taken in claims), incarnation="inc-b")


async def claims_are_released(store, claims):
    await store.release_claims("inc-b", sorted(ids(claims)), now=NOW)


async def node_is_lost(store, _):
    await store.leave("inc-b")
    await rescue_all(store)


@pytest.mark.parametrize(
    ("interrupt", "overlap"),
    [
        (calls_fail, Overlap.QUEUE),
        (claims_are_released, Overlap.SKIP),
        (node_is_lost, Overlap.REPLACE),
    ],
)
async def test_interrupted_runs_continue_one_at_a_time_and_oldest_first(store, interrupt, overlap):
    began = await begin_two_runs(store, overlap=overlap)
    await interrupt(store, began)
    assert not (await claim(store, LATER)).claims
    for expected in began:
        taken = await claim_one(store, LATER, limit=0)
        assert taken.execution.id == expected.execution.id
        assert not (await claim(store, LATER)).claims
        await record(store, succeed(taken, LATER), now=LATER)


async def test_a_retry_waits_for_a_call_that_began_before_the_edit(store):
    older, newer = await begin_two_runs(store, overlap=Overlap.SKIP)
    await calls_fail(store, [older])
    for _ in range(2):
        assert not (await claim(store, LATER)).claims
    await record(store, succeed(newer, LATER), now=LATER, incarnation="inc-b")
    assert (await claim_one(store, LATER)).execution.id == older.execution.id


async def test_an_edit_that_still_allows_overlap_separates_no_runs(store):
    began = await begin_two_runs(store, description="Edited")
    await calls_fail(store, began)
    assert ids((await claim(store, LATER)).claims) == ids(began)
