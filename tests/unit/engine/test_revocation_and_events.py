"""How the parts of one node's engine work together."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest

from tests.support import build
from tests.support.build import NO_LIMITS, NOW, new_job
from tests.support.engine.engine_lab import (
    HandCaller,
    ManualClock,
    many,
    play,
    target_job,
    turns,
    with_version,
)
from tests.support.engine.engines import make_engine
from tests.support.engine.no_metrics import NoMetrics
from tests.support.engine.printer_target import PrinterTarget
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import Bus, ExecutionsChanged, JobsChanged
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.executions.model import Reason, State, close_execution
from tocsin.domain.jobs.model import JobStatus
from tocsin.engine.options import EngineOptions
from tocsin.services.common.ids import Uuid7


class Whole:
    """An engine whose loops do not run; the test steps them."""

    def __init__(
        self, *, store: InMemory | None = None, follows: bool = False, **options: Any
    ) -> None:
        self.clock = ManualClock(follows=follows)
        self.caller = HandCaller(self.clock)
        self.store = InMemory() if store is None else store
        self.bus = Bus()
        numbers: Iterator[int] = iter(range(1, 1_000))
        self.engine = make_engine(
            store=self.store,
            caller=self.caller,
            clock=self.clock,
            bus=self.bus,
            meter=NoMetrics(),
            new_id=lambda: f"inc-{next(numbers)}",
            new_entry_id=Uuid7(self.clock.now),
            options=EngineOptions(node_name="node-a", **options),
        )

    async def join(self) -> str:
        await self.engine.maintenance.heartbeat.step(self.clock.now())
        return self.engine.core.lease.incarnation


def test_a_revoked_node_drops_everything_and_joins_again() -> None:
    async def story() -> None:
        whole = Whole()
        first = await whole.join()
        await whole.store.create_jobs([new_job(target_job("j"))], limits=NO_LIMITS)
        await whole.engine.core.fire.step(NOW)
        await turns()
        whole.caller.succeed(whole.caller.ids[0])
        await turns()
        assert whole.engine.core.recorder.waiting == 1
        await whole.store.leave(first)
        await whole.engine.core.recorder.step()
        assert whole.engine.core.lease.incarnation == ""
        assert (
            whole.engine.core.dispatcher.buffered_count,
            whole.engine.core.recorder.waiting,
        ) == (0, 0)
        assert await whole.join() != first

    play(story)


def test_a_late_revocation_does_not_affect_the_next_incarnation() -> None:
    """A claim of the old one comes back when the new one has begun."""

    async def story() -> None:
        whole = Whole()
        first = await whole.join()
        await whole.store.leave(first)
        whole.engine.core.dispatcher.on_revoked(first)
        second = await whole.join()
        whole.engine.core.dispatcher.add_claims(many(target_job("j"), 1, NOW + 500))
        whole.engine.core.dispatcher.on_revoked(first)
        assert whole.engine.core.lease.incarnation == second
        assert whole.engine.core.dispatcher.buffered_count == 1

    play(story)


def test_executions_ended_elsewhere_are_dropped() -> None:
    async def story() -> None:
        whole = Whole()
        one, two = many(target_job("j"), 2, NOW + 500)
        whole.engine.core.dispatcher.add_claims([one, two])
        over = close_execution(one.execution, State.FAILED, Reason.LOST, NOW)
        whole.bus.publish(ExecutionsChanged(executions=[over]))
        assert not whole.engine.core.dispatcher.is_buffered(one.execution.id)
        assert whole.engine.core.dispatcher.is_buffered(two.execution.id)

    play(story)


@pytest.mark.parametrize("change", ["updated", "paused", "resumed", "deleted", "cancelled"])
def test_job_changes_reach_buffered_claims(change: str) -> None:
    async def story() -> None:
        whole = Whole()
        job = target_job("j")
        whole.engine.core.dispatcher.add_claims(many(job, 1, NOW + 60_000))
        paused = with_version(job, 2, status=JobStatus.PAUSED)
        whole.bus.publish(JobsChanged(change=change, jobs=[paused]))
        assert whole.engine.core.recorder.waiting == 1

    play(story)


def test_completing_a_job_does_not_cancel_its_last_claim() -> None:
    async def story() -> None:
        whole = Whole()
        job = target_job("j")
        whole.engine.core.dispatcher.add_claims(many(job, 1, NOW + 60_000))
        done = with_version(job, 2, status=JobStatus.COMPLETED)
        whole.bus.publish(JobsChanged(change="completed", jobs=[done]))
        assert whole.engine.core.recorder.waiting == 0

    play(story)


def test_a_node_without_a_lease_says_that_it_does_not_fire() -> None:
    async def story() -> None:
        whole = Whole()
        assert len(whole.engine.core.problems()) == 2
        await whole.join()
        await whole.engine.core.fire.step(NOW)
        await whole.engine.core.fire_exact.step(NOW)
        assert whole.engine.core.problems() == []
        whole.clock.pass_by(6_000)
        assert len(whole.engine.core.problems()) == 2

    play(story)


def test_a_node_that_stops_claiming_in_order_to_shut_down_reports_no_fault() -> None:
    async def story() -> None:
        whole = Whole()
        for loop in whole.engine.core.claim_loops:
            loop.stop()
        whole.clock.pass_by(6_000)
        await whole.join()
        assert whole.engine.core.problems() == []

    play(story)


def test_each_heartbeat_reports_the_load_of_the_node() -> None:
    async def story() -> None:
        whole = Whole()
        incarnation = await whole.join()
        first, second, third = many(target_job("j"), 3, NOW)
        whole.engine.core.dispatcher.add_claims([first, second, third])
        await turns()
        whole.caller.succeed(first.execution.id)
        await turns()
        await whole.join()
        (said,) = (one.load for one in await whole.store.nodes() if one.incarnation == incarnation)
        assert isinstance(said, dict)
        assert {
            "held": 3,
            "max_held": 20_000,
            "in_flight": 2,
            "max_in_flight": 1_000,
            "waiting_results": 1,
        }.items() <= said.items()

    play(story)


def test_a_stopped_node_receives_no_events() -> None:
    async def story() -> None:
        whole = Whole()
        await whole.join()
        await whole.engine.stop()
        assert whole.store.table("nodes") == {}
        job = target_job("j")
        whole.engine.core.dispatcher.add_claims(many(job, 1, NOW + 500))
        whole.bus.publish(
            JobsChanged(change="paused", jobs=[with_version(job, 2, status=JobStatus.PAUSED)])
        )
        assert whole.engine.core.recorder.waiting == 0

    play(story)


class Away(InMemory):
    """A store that is gone for good: it refuses, or (``silent``) it does not even answer."""

    def __init__(self) -> None:
        super().__init__()
        self.gone = self.silent = False

    async def _answer(self) -> None:
        if self.gone and self.silent:
            await asyncio.Event().wait()
        if self.gone:
            raise StoreUnavailable("it is gone")

    async def release_claims(self, *args: Any, **kwargs: Any) -> None:
        await self._answer()
        await super().release_claims(*args, **kwargs)

    async def record(self, *args: Any, **kwargs: Any) -> Any:
        await self._answer()
        return await super().record(*args, **kwargs)

    async def owned_job_versions(self, *args: Any, **kwargs: Any) -> Any:
        await self._answer()
        return await super().owned_job_versions(*args, **kwargs)

    async def leave(self, *args: Any, **kwargs: Any) -> None:
        await self._answer()
        await super().leave(*args, **kwargs)


@pytest.mark.parametrize("silent", [False, True])
@pytest.mark.parametrize("calls", [0, 1])
def test_a_stop_ends_within_its_grace_though_the_store_is_gone(calls: int, silent: bool) -> None:
    async def story() -> None:
        store = Away()
        whole = Whole(store=store, follows=True, shutdown_grace=10_000)
        await whole.join()
        dispatcher = whole.engine.core.dispatcher
        dispatcher.add_claims(many(target_job("called"), calls, NOW))
        dispatcher.add_claims(many(target_job("soon"), 1, NOW + 700))
        dispatcher.add_claims(many(target_job("later"), 1, NOW + 900_000))
        await turns()
        assert whole.engine.core.dispatcher.in_flight == calls
        store.gone, store.silent = True, silent
        began = asyncio.get_running_loop().time()
        await whole.engine.stop()
        assert asyncio.get_running_loop().time() - began <= 10 + 5 + 3

    play(story)


@pytest.mark.parametrize("notified", [True, False])
def test_a_claim_is_released_if_an_edit_needs_a_missing_capability(notified: bool) -> None:
    async def story() -> None:
        whole = Whole()
        await whole.join()
        old = build.job("j", build.at(NOW + 500))
        await drive.add(whole.store, old)
        await whole.engine.core.fire.step(NOW)
        assert whole.engine.core.dispatcher.buffered_count == 1
        new = await drive.change(whole.store, old, target=PrinterTarget("lobby"))
        if notified:
            whole.bus.publish(JobsChanged(change="updated", jobs=[new]))
        else:
            await whole.engine.core.reconciler.step()
        assert whole.engine.core.dispatcher.buffered_count == 0
        await whole.engine.core.reconciler.step()
        await whole.engine.core.fire.step(NOW)
        (execution,) = whole.store.executions.values()
        assert (execution.state, execution.attempts) == (State.PENDING, ())

    play(story)
