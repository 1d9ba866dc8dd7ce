"""Keeping the lease."""

import asyncio

import pytest

from tests.support.build import NO_LIMITS, NOW, claim_request, new_job, node
from tests.support.engine.engine_lab import Bench, play, target_job, turns
from tests.support.store.stores import InMemory
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import LeaseRevoked, StoreUnavailable
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import Millis
from tocsin.engine.maintenance.clock_sync import ClockSync
from tocsin.engine.maintenance.heartbeat import Heartbeat
from tocsin.store.port import Claim, Node

TTL = 5_000


class Beating(Bench):
    """A dispatcher with a heartbeat on a memory store."""

    def __init__(self) -> None:
        super().__init__()
        self.gates: dict[str, asyncio.Event] = {}
        self.errors: dict[str, Exception] = {}
        self.store = InMemory(after=self._after)
        self.introduced = 0
        self.heartbeat = Heartbeat(
            store=self.store,
            lease=self.lease,
            dispatcher=self.dispatcher,
            clock=self.clock,
            clock_sync=ClockSync(
                store=self.store,
                clock=self.clock,
                idleness=self.idleness,
                on_moved=self.dispatcher.on_clock_change,
            ),
            ttl=TTL,
            interval=1_000,
            introduce=self._introduce,
        )

    async def _after(self, method: str) -> None:
        if method in self.gates:
            await self.gates[method].wait()
        if method in self.errors:
            raise self.errors.pop(method)

    def _introduce(self, now: Millis) -> Node:
        self.introduced += 1
        return node(f"inc-{self.introduced}", now=now)

    async def beat(self) -> None:
        await self.heartbeat.step(self.clock.now())

    async def calling(self, name: str = "j") -> Claim:
        """A claim of this node, with its call under way."""
        await self.store.create_jobs([new_job(target_job(name))], limits=NO_LIMITS)
        request = claim_request(self.clock.now(), incarnation=self.lease.incarnation, ahead=0)
        (one,) = (await self.store.claim(request, plan_fires)).claims
        await self.hold(one)
        return one


def test_the_first_beat_joins_and_the_others_renew() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        assert bench.lease.incarnation == "inc-1"
        bench.clock.pass_by(4_000)
        await bench.beat()
        assert list(bench.store.table("nodes")) == ["inc-1"]
        bench.clock.pass_by(4_000)
        assert bench.lease.is_valid

    play(story)


def test_a_join_of_unknown_outcome_is_tried_with_another_incarnation() -> None:
    async def story() -> None:
        bench = Beating()
        bench.errors["register"] = StoreUnavailable("lost")
        with pytest.raises(StoreUnavailable):
            await bench.beat()
        assert bench.lease.incarnation == ""
        await bench.beat()
        assert bench.lease.incarnation == "inc-2"

    play(story)


def test_a_revoked_lease_is_reported_with_its_incarnation() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        await bench.store.leave("inc-1")
        with pytest.raises(LeaseRevoked) as caught:
            await bench.beat()
        assert caught.value.incarnation == "inc-1"

    play(story)


def test_a_lease_that_survives_an_outage_is_unstable_for_a_while() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        for _ in range(5):
            bench.clock.pass_by(1_000)
            await bench.beat()
        assert bench.lease.is_stable
        bench.errors["renew"] = StoreUnavailable("away")
        with pytest.raises(StoreUnavailable):
            await bench.beat()
        for _ in range(5):
            assert bench.lease.is_valid
            assert not bench.lease.is_stable
            await bench.beat()
            bench.clock.pass_by(1_000)
        assert bench.lease.is_stable

    play(story)


def test_a_renewal_counts_from_its_request() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        bench.gates["renew"] = asyncio.Event()
        beating = asyncio.create_task(bench.beat())
        await turns()
        bench.clock.pass_by(4_000)
        bench.gates["renew"].set()
        await beating
        assert bench.lease.is_valid
        bench.clock.pass_by(600)
        assert not bench.lease.is_valid

    play(story)


def test_a_slow_renewal_does_not_revive_a_lease_that_was_lost_meanwhile() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        bench.gates["renew"] = asyncio.Event()
        beating = asyncio.create_task(bench.beat())
        await turns()
        bench.lease.mark_lost()
        bench.gates["renew"].set()
        await beating
        assert not bench.lease.is_valid

    play(story)


def test_waiting_calls_start_when_the_lease_returns() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        bench.clock.pass_by(4_600)
        one = await bench.calling()
        assert bench.caller.ids == []
        await bench.beat()
        await turns()
        assert bench.caller.ids == [one.execution.id]

    play(story)


def test_a_long_call_that_was_ended_elsewhere_is_aborted() -> None:
    async def story() -> None:
        bench = Beating()
        await bench.beat()
        ended, other = await bench.calling("ended"), await bench.calling("other")
        await bench.store.cancel_executions(
            reason=Reason.REQUESTED, now=NOW, execution_id=ended.execution.id
        )
        await bench.beat()
        await turns()
        assert bench.caller.aborted == [], "it is not long yet: the news is on its way"
        bench.clock.pass_by(1_000)
        await bench.beat()
        await turns()
        assert bench.caller.aborted == [ended.execution.id]
        assert other.execution.id not in bench.caller.aborted

    play(story)


def test_an_unsynced_clock_prevents_joining_but_not_renewal() -> None:
    async def story() -> None:
        bench = Beating()
        bench.clock.ready = False
        await bench.beat()
        assert (bench.lease.incarnation, bench.store.table("nodes")) == ("", {})
        bench.clock.ready = True
        await bench.beat()
        assert bench.lease.is_valid
        bench.clock.ready = False
        for _ in range(3):
            bench.clock.pass_by(4_000)
            await bench.beat()
            assert bench.lease.is_valid

    play(story)
