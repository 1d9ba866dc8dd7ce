"""Claims for the other namespaces while one is behind."""

import asyncio

import pytest

from tests.support.build import DAY, HOUR, NO_LIMITS, NOW, SECOND, at, execution, job, new_job, node
from tests.support.engine.engine_lab import INCARNATION, Bench, play, turns
from tests.support.store.stores import InMemory
from tocsin.domain.jobs.model import Overlap
from tocsin.engine.backlog import INTERVAL
from tocsin.engine.fair_claims import FairClaimLoop

FLOOD = job("flood", namespace="flood")


class Overload(Bench):
    """Only the fair loop claims, and the results of ``flood`` pile up."""

    async def start(self, *jobs):
        self.store = InMemory()
        claimer = self.make_claimer(self.store)
        self.fair = FairClaimLoop(claimer=claimer, store=self.store, poll=500)
        await self.store.register(node(INCARNATION))
        self.begin()
        await self.add(FLOOD)
        await self.add(job("idle", at(NOW + DAY)), *jobs)
        self.dispatcher.backlog.note_results([execution(FLOOD)] * 500)
        await asyncio.sleep(2 * INTERVAL)
        return self

    async def add(self, *jobs):
        new = [new_job(added, after=NOW - DAY) for added in jobs]
        await self.store.create_jobs(new, limits=NO_LIMITS)

    async def step(self):
        """Claim once, and return the names of all jobs that have been claimed."""
        await self.fair.step(self.clock.now())
        await turns()
        return {run.job_name for run in self.store.executions.values() if run.owner}


@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.SKIP])
def test_a_new_job_is_found_behind_the_last_request(overlap):
    async def story():
        bench, late = await Overload().start(), job("late", at(NOW - 500), overlap=overlap)
        await bench.step()
        await bench.add(late)
        bench.fair.notify_jobs([FLOOD], NOW - 500)
        assert await bench.step() == set()
        bench.fair.notify_jobs([FLOOD, late], NOW - 500)
        assert await bench.step() == {"late"}

    play(story)


def test_the_job_of_another_node_is_found_within_a_second():
    async def story():
        bench = await Overload().start()
        await bench.step()
        await bench.add(job("remote", at(NOW + 500)))
        bench.fair.notify_due(NOW + 500)
        bench.clock.pass_by(SECOND)
        assert await bench.step() == {"remote"}

    play(story)


def test_a_pending_run_is_found_behind_the_last_request():
    async def story():
        bench = await Overload().start(job("retried", at(NOW + 100)))
        await bench.step()
        bench.clock.pass_by(500)
        await bench.step()
        await bench.store.release_claims(INCARNATION, list(bench.store.executions), now=NOW)
        assert await bench.step() == set()
        bench.fair.notify_executions([execution(FLOOD), *bench.store.executions.values()])
        assert await bench.step() == {"retried"}

    play(story)


def test_a_full_request_is_continued():
    async def story():
        jobs = [job(str(number), at(NOW + 100 + number)) for number in range(7)]
        bench = await Overload(max_claimed=10).start(*jobs)
        assert len(await bench.step()) < 7
        assert len(await bench.step()) == 7

    play(story)


@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.SKIP])
def test_requests_follow_a_clock_that_is_set_back(overlap):
    async def story():
        bench = await Overload().start()
        await bench.step()
        bench.clock.wall -= HOUR
        await bench.step()
        await bench.add(job("soon", at(NOW - HOUR + 2 * SECOND), overlap=overlap))
        bench.clock.pass_by(2 * SECOND)
        assert await bench.step() == {"soon"}

    play(story)


@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.SKIP])
def test_work_that_found_no_room_is_read_again(overlap):
    async def story():
        bench = await Overload(max_claimed=4).start(job("later", at(NOW + 100), overlap=overlap))
        bench.clock.pass_by(200)
        bench.dispatcher.capacity.reserve_unconfirmed(4 if overlap is Overlap.SKIP else 3)
        assert await bench.step() == set()
        bench.dispatcher.capacity.clear()
        assert await bench.step() == {"later"}

    play(story)
