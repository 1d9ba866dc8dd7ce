"""A job that forbids overlap is claimed ahead of its time, unless it has an unfinished run."""

import pytest
from sqlalchemy import update

from tests.support.build import MINUTE, NOW, SECOND, job, succeed, timer, triggered
from tests.support.store.drive import (
    add,
    change,
    claim,
    claim_one,
    join,
    record,
    rescue_all,
    stored,
    trigger,
)
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import Overlap
from tocsin.store.sql.jobs.tables import timers

EARLY, NEXT = NOW - SECOND, NOW + MINUTE
POLICIES = pytest.mark.parametrize("overlap", [Overlap.SKIP, Overlap.QUEUE])


@pytest.fixture(autouse=True)
async def nodes(store):
    await join(store, "inc-a", "inc-b")


async def claim_early(store, overlap):
    of = job(overlap=overlap)
    await add(store, of)
    return of, await claim_one(store, EARLY)


@POLICIES
async def test_an_idle_job_is_claimed_ahead_when_new_after_a_run_and_after_an_edit(store, overlap):
    of, first = await claim_early(store, overlap)
    assert not (await record(store, succeed(first, NOW))).has_unblocked
    await record(store, succeed(await claim_one(store, NEXT - SECOND), NEXT), now=NEXT)
    await change(store, of, now=NEXT, timer=timer(of, after=NEXT), description="Edited")
    assert (await claim_one(store, NEXT + MINUTE - SECOND)).execution.due == NEXT + MINUTE


@POLICIES
async def test_a_run_that_ends_just_in_time_costs_the_next_one_nothing(store, overlap):
    _, first = await claim_early(store, overlap)
    found = await claim(store, NEXT - 500)
    assert (found.claims, found.closed, found.made_exact_at) == ([], [], NEXT)
    await record(store, succeed(first, NEXT - 1), now=NEXT - 1)
    assert not (await claim(store, NEXT - 1)).claims
    await record(store, succeed(await claim_one(store, NEXT, limit=0), NEXT), now=NEXT)
    assert await claim_one(store, NEXT + MINUTE - SECOND), "only that one fire was exact"


@POLICIES
async def test_a_run_that_ends_before_the_next_poll_lets_that_poll_claim_ahead(store, overlap):
    _, first = await claim_early(store, overlap)
    found = await claim(store, NEXT - SECOND)
    assert (found.claims, found.closed, found.made_exact_at, found.more) == ([], [], None, False)
    await record(store, succeed(first, NEXT - 900), now=NEXT - 900)
    assert (await claim_one(store, NEXT - 500)).execution.due == NEXT


async def test_a_run_that_is_unfinished_at_the_due_time_has_the_next_one_skipped(store):
    await claim_early(store, Overlap.SKIP)
    await claim(store, NEXT - 500)
    found = await claim(store, NEXT, limit=0)
    assert (found.claims, [run.reason for run in found.closed]) == ([], [Reason.OVERLAP])


@POLICIES
async def test_a_trigger_waits_for_a_run_that_is_not_due_and_starts_after_it(store, overlap):
    of, first = await claim_early(store, overlap)
    waiting, _ = await trigger(store, triggered(of, NOW - 1), now=NOW - 1)
    assert (waiting.state, waiting.queued) == (State.PENDING, True)
    assert not (await claim(store, NOW)).claims
    assert (await record(store, succeed(first, NOW))).has_unblocked
    assert (await claim_one(store, NOW)).execution.id == waiting.id


async def test_a_trigger_is_skipped_once_that_run_is_due(store):
    of, _ = await claim_early(store, Overlap.SKIP)
    skipped, _ = await trigger(store, triggered(of, NOW), now=NOW)
    assert skipped.reason is Reason.OVERLAP


async def test_an_edit_to_skip_keeps_a_trigger_that_waits_for_a_run_that_is_not_due(store):
    of, _ = await claim_early(store, Overlap.QUEUE)
    waiting, _ = await trigger(store, triggered(of, EARLY), now=EARLY)
    await change(store, of, now=NOW - 1, timer=timer(of, after=NOW), overlap=Overlap.SKIP)
    assert (await stored(store, waiting)).state is State.PENDING


async def test_a_claim_that_was_not_due_is_rescued_without_a_lost_attempt(store):
    of, first = await claim_early(store, Overlap.SKIP)
    await store.leave("inc-a")
    await rescue_all(store, NOW - 2)
    waiting, _ = await trigger(store, triggered(of, NOW - 1), now=NOW - 1)
    again = (await claim_one(store, NOW - 1, incarnation="inc-b")).execution
    assert (again.id, again.attempts, waiting.queued) == (first.execution.id, (), True)


@POLICIES
async def test_an_exact_timer_of_0_9_0_is_claimed_ahead_after_its_next_fire(store, overlap):
    await add(store, job(overlap=overlap))
    await store._write(lambda tx: tx.conn.execute(update(timers).values(exact=True)))
    assert not (await claim(store, NOW, exact_limit=0)).claims
    await record(store, succeed(await claim_one(store, NOW, limit=0), NOW), now=NOW)
    assert await claim_one(store, NEXT - SECOND)
