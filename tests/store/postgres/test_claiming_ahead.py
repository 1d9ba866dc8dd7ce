"""A claim ahead and a trigger of a job that forbids overlap see each other, whichever is first."""

import asyncio
import threading

import pytest

from tests.store.postgres.waiting import Held, until_waiting
from tests.support.build import NOW, SECOND, claim_request, job, triggered
from tests.support.processes.process import WAIT_TIMEOUT
from tests.support.store.drive import add, by_overlap, claim, join, trigger
from tocsin.domain.jobs.model import Overlap

pytestmark = pytest.mark.needs("postgres")

EARLY = NOW - SECOND


@pytest.fixture
async def poll(store):
    of = job(overlap=Overlap.SKIP)
    await add(store, of)
    await join(store)
    return of


async def test_a_trigger_waits_for_a_claim_in_progress_and_queues_behind_it(store, url, poll):
    held = Held()
    claiming = asyncio.create_task(store.claim(claim_request(EARLY), held))
    await held.reached()
    adding = asyncio.create_task(trigger(store, triggered(poll, EARLY), now=EARLY))
    waiting = asyncio.create_task(until_waiting(url))
    await asyncio.wait([adding, waiting], return_when=asyncio.FIRST_COMPLETED)
    waiting.cancel()
    held.go_on.set()
    assert len((await claiming).claims) == 1
    assert (await adding)[0].queued


async def test_a_job_is_not_claimed_ahead_while_a_trigger_is_being_added(store, poll):
    there, go_on = threading.Event(), threading.Event()

    def admit(of, live):
        there.set()
        go_on.wait(WAIT_TIMEOUT)
        return by_overlap(of, live)

    run = triggered(poll, EARLY)
    adding = asyncio.create_task(store.add_execution(run, admit=admit, now=EARLY))
    assert await asyncio.to_thread(there.wait, WAIT_TIMEOUT)
    found = await claim(store, NOW - 500)
    go_on.set()
    await adding
    assert (found.claims, found.made_exact_at) == ([], NOW)
