"""What a graceful shutdown does with running calls, unstarted claims and the node's entry."""

import asyncio

import pytest

from tests.support.build import NOW, at
from tests.support.engine.engine_lab import INCARNATION, Bench, ids, kinds, play, target_job
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import WorkDue
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.jobs.model import Overlap
from tocsin.engine.options import EngineOptions
from tocsin.engine.shutdown import Shutdown


class StoppingNode(Bench):
    def __init__(self, **options):
        super().__init__(follows=True)
        self.requests, self.failures = [], 0
        self.store = InMemory(before=self.before_request)
        self.recorder = self.make_recorder(self.store)
        self.shutdown = Shutdown(
            store=self.store,
            claimer=self.make_claimer(self.store),
            recorder=self.recorder,
            bus=self.bus,
            options=EngineOptions(node_name="node-a", **options),
        )

    async def __aenter__(self):
        self.begin()
        await drive.join(self.store)
        return self

    async def __aexit__(self, *_):
        await self.store.close()

    async def before_request(self, method):
        self.requests.append(method)
        if method == "release_claims" and self.failures:
            self.failures -= 1
            raise StoreUnavailable("down")

    async def claim(self, due_in=0):
        job = target_job(None, schedule=at(NOW + due_in), overlap=Overlap.ALLOW)
        await drive.add(self.store, job)
        return await drive.claim_one(self.store)

    async def start_call(self, seconds):
        await self.hold(claim := await self.claim())

        def respond():
            if claim.execution.id not in self.caller.aborted:
                self.caller.succeed(claim.execution.id)

        asyncio.get_running_loop().call_later(seconds, respond)
        return claim

    async def stop(self, drain=None):
        """Return how many seconds it took."""
        recording = asyncio.create_task(self.recorder.run())
        await self.shutdown.drain_and_record(drain)
        recording.cancel()
        await asyncio.wait([recording])
        return (self.clock.now() - NOW) / 1_000


@pytest.mark.parametrize(
    ("grace", "drain", "limit"), [(30, None, 30), (2, None, 2), (30, 10, 30), (30, 60, 61)]
)
def test_calls_may_last_for_the_grace_or_until_a_second_after_the_drain(grace, drain, limit):
    async def story():
        async with StoppingNode(shutdown_grace=grace * 1_000) as node:
            in_time, late = await node.start_call(limit - 0.1), await node.start_call(limit + 0.1)
            await node.stop(drain and (lambda: asyncio.sleep(drain)))
            assert node.caller.aborted == ids([late])
            assert (await drive.stored(node.store, in_time)).state is State.SUCCEEDED
            cut_off = await drive.stored(node.store, late)
            assert (cut_off.state, kinds(cut_off)) == (State.PENDING, [ErrorKind.TIMEOUT])

    play(story)


def test_a_shutdown_ends_with_the_last_call():
    async def story():
        async with StoppingNode() as node:
            await node.start_call(1)
            await node.start_call(3)
            assert await node.stop() == pytest.approx(3, abs=0.2)

    play(story)


@pytest.mark.parametrize(
    ("options", "limit"),
    [({"poll": 500}, 750), ({"horizon": 400}, 400), ({"shutdown_grace": 200}, 200)],
)
def test_claims_run_here_only_if_they_are_too_soon_for_another_node(options, limit):
    async def story():
        async with StoppingNode(**options) as node:
            soon, later = await node.claim(limit - 10), await node.claim(limit + 10)
            await node.hold(soon, later)
            await node.stop()
            assert node.caller.ids == ids([soon])
            released = await drive.stored(node.store, later)
            assert (released.state, kinds(released)) == (State.PENDING, [])
            assert WorkDue(at=NOW) in node.news

    play(story)


def test_a_claim_that_waits_for_a_slot_is_released():
    async def story():
        async with StoppingNode() as node:
            for _ in range(10):
                await node.start_call(2)
            await node.hold(waiting := await node.claim())
            await node.stop()
            released = await drive.stored(node.store, waiting)
            assert (released.state, kinds(released)) == (State.PENDING, [])

    play(story)


@pytest.mark.parametrize(("failures", "state"), [(2, State.PENDING), (1_000, State.CLAIMED)])
def test_a_release_is_retried_until_the_deadline(failures, state):
    async def story():
        async with StoppingNode(shutdown_grace=1_000) as node:
            await node.hold(claim := await node.claim(900))
            node.failures = failures
            assert await node.stop() <= 6
            assert (await drive.stored(node.store, claim)).state is state

    play(story)


def test_leaving_releases_only_claims_that_never_reached_the_dispatcher():
    async def story():
        async with StoppingNode() as node:
            running = await node.start_call(1)
            await node.claim()
            await node.shutdown.deregister()
            assert list(await node.store.owned_job_versions(INCARNATION)) == ids([running])
            assert "leave" in node.requests
            await node.stop()

    play(story)


def test_a_node_with_unstored_results_stays_registered():
    async def story():
        async with StoppingNode() as node:
            await node.start_call(1)
            await asyncio.sleep(2)
            await node.shutdown.deregister()
            assert "leave" not in node.requests

    play(story)
