"""Group commit of results."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from tests.support.build import (
    HOUR,
    NO_LIMITS,
    NOW,
    SECOND,
    claim_request,
    fail,
    failed_attempt,
    new_job,
    node,
    succeed,
)
from tests.support.engine.engine_lab import INCARNATION, Bench, play, target_job, turns
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import ExecutionsChanged
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.domain.executions.model import Execution, State
from tocsin.engine.recorder import BUSY_LINGER, LINGER
from tocsin.engine.result_queue import BATCH, SMALL_BATCH
from tocsin.store.port import CancelCheck, Claim, RecordResult
from tocsin.store.sql.common.rows import decode_execution_counts


class Picky(InMemory):
    """Refuses the results that it is told to, and counts its transactions."""

    def __init__(self) -> None:
        super().__init__(before=self._before_method, after=self._after_method)
        self.batches: list[int] = []
        self.errors: list[Exception] = []
        self.lost: list[Exception] = []
        self.gate: asyncio.Event | None = None
        self.refuses_details = False
        self.refuses: set[str] = set()
        self.fails_with: set[str] = set()
        """Executions that make their whole transaction fail."""

    async def _before_method(self, method: str) -> None:
        if method == "record" and self.errors:
            raise self.errors.pop(0)

    async def _after_method(self, method: str) -> None:
        if method == "record":
            if self.gate is not None:
                await self.gate.wait()
            if self.lost:
                raise self.lost.pop(0)

    async def record(
        self, incarnation: str, results: Sequence[Execution], *, now: int, cancel_check: CancelCheck
    ) -> RecordResult:
        self.batches.append(len(results))
        if any(one.id in self.fails_with for one in results):
            raise StoreError("refused a statement")
        bad = [
            one.id
            for one in results
            if one.id in self.refuses
            or (self.refuses_details and one.attempts and one.attempts[-1].error == "answered 503")
        ]
        good = [one for one in results if one.id not in bad]
        recorded = await super().record(incarnation, good, now=now, cancel_check=cancel_check)
        return RecordResult(stored=recorded.stored, rejected=[*recorded.rejected, *bad])


class Desk(Bench):
    """A recorder, and claims to have results of."""

    def __init__(self) -> None:
        super().__init__(follows=True)
        self.store = Picky()
        self.told: list[Execution] = []
        self.forgotten: list[str] = []
        self.recorder = self.make_recorder(self.store)
        self.dispatcher.drop_claims = self.forgotten.extend  # type: ignore[method-assign,assignment]

        def hear(news: object) -> None:
            if isinstance(news, ExecutionsChanged):
                self.told.extend(news.executions)

        self.bus.listen(hear)

    async def claims(self, count: int) -> Sequence[Claim]:
        await self.store.register(node(INCARNATION))
        self.lease.mark_acquired(INCARNATION, self.clock.monotonic())
        jobs = [target_job(f"job-{number}") for number in range(count)]
        await self.store.create_jobs([new_job(one) for one in jobs], limits=NO_LIMITS)
        found: list[Claim] = []
        while len(found) < count:
            claimed = await self.store.claim(claim_request(NOW, ahead=0), plan_fires)
            found += claimed.claims
        return found


def test_results_of_a_few_milliseconds_are_one_transaction() -> None:
    async def story() -> None:
        desk = Desk()
        claims = await desk.claims(30)
        running = asyncio.create_task(desk.recorder.run())
        for one in claims:
            desk.queue.put(succeed(one, NOW))
            await asyncio.sleep(0.00005)
        await desk.recorder.flush()
        assert desk.store.batches == [30]
        assert desk.forgotten == [one.execution.id for one in claims]
        assert {row.state for row in desk.told} == {State.SUCCEEDED}
        running.cancel()

    play(story)


def test_a_lone_result_is_stored_promptly_and_a_steady_stream_is_batched() -> None:
    async def story() -> None:
        desk = Desk()
        loop = asyncio.get_running_loop()
        claims = await desk.claims(250)
        running = asyncio.create_task(desk.recorder.run())
        for _ in range(3):
            began = loop.time()
            desk.queue.put(succeed(claims.pop(), NOW))
            await desk.recorder.flush()
            assert loop.time() - began == pytest.approx(LINGER)
        desk.store.batches.clear()
        while claims:
            desk.queue.put(succeed(claims.pop(), NOW))
            await asyncio.sleep(0.001)
        await desk.recorder.flush()
        first, *others = desk.store.batches
        assert first == pytest.approx((LINGER + 5 * BUSY_LINGER) * 1_000, abs=3)
        assert 90 <= others[0] <= 100
        running.cancel()

    play(story)


@pytest.mark.parametrize(
    "fields",
    [{"exact": True}, {"state": State.PENDING, "finished_at": None, "available_at": NOW}],
    ids=["overlap", "retry"],
)
def test_a_result_that_a_call_waits_for_ends_the_batching_delay(fields: dict[str, Any]) -> None:
    async def story() -> None:
        desk = Desk()
        first, *others = await desk.claims(30)
        running = asyncio.create_task(desk.recorder.run())
        desk.queue.put(replace(succeed(first, NOW), **fields))
        for one in others:
            await asyncio.sleep(0.001)
            desk.queue.put(succeed(one, NOW))
        assert desk.store.batches[0] == pytest.approx(LINGER * 1_000, abs=1)
        running.cancel()

    play(story)


def test_a_batch_is_bounded() -> None:
    async def story() -> None:
        desk = Desk()
        for one in await desk.claims(BATCH + 5):
            desk.queue.put(succeed(one, NOW))
        assert await desk.recorder.step() == BATCH
        assert desk.recorder.waiting == 5
        assert await desk.recorder.step() == 5
        assert await desk.recorder.step() == 0

    play(story)


def test_a_batch_is_small_while_another_writer_waits() -> None:
    async def story() -> None:
        desk = Desk()
        for one in await desk.claims(SMALL_BATCH + 5):
            desk.queue.put(succeed(one, NOW))
        desk.exact_demand.next_at = NOW
        assert await desk.recorder.step() == SMALL_BATCH
        desk.exact_demand.next_at = None
        assert await desk.recorder.step() == 5

    play(story)


def test_results_that_the_next_fire_may_wait_for_go_before_the_others() -> None:
    async def story() -> None:
        desk = Desk()
        *others, exact = [succeed(one, NOW) for one in await desk.claims(BATCH + 2)]
        exact = replace(exact, exact=True)
        for one in (*others, exact):
            desk.queue.put(one)
        desk.store.lost = [StoreUnavailable("lost")]
        with pytest.raises(StoreUnavailable):
            await desk.recorder.step()
        assert desk.recorder.waiting == BATCH + 2
        await desk.recorder.step()
        assert desk.forgotten == [exact.id, *(one.id for one in others[: BATCH - 1])]
        await desk.recorder.step()
        assert desk.forgotten[BATCH:] == [one.id for one in others[BATCH - 1 :]]

    play(story)


def test_an_unconfirmed_batch_is_retried_before_newer_results() -> None:
    async def story() -> None:
        desk = Desk()
        first, second = await desk.claims(2)
        desk.store.lost = [StoreUnavailable("lost")]
        desk.queue.put(succeed(first, NOW))
        with pytest.raises(StoreUnavailable):
            await desk.recorder.step()
        assert desk.forgotten == []
        desk.queue.put(succeed(second, NOW))
        assert await desk.recorder.step() == 2
        assert desk.forgotten == [first.execution.id, second.execution.id]
        assert [row.id for row in desk.told] == desk.forgotten, "and told once"
        tallies = desk.store.table("tallies").values()
        assert sum(decode_execution_counts(row.data).succeeded for row in tallies) == 2

    play(story)


def test_recording_is_retried_after_store_errors() -> None:
    async def story() -> None:
        desk = Desk()
        (one,) = await desk.claims(1)
        desk.store.errors = [StoreUnavailable("away")] * 5
        running = asyncio.create_task(desk.recorder.run())
        desk.queue.put(succeed(one, NOW))
        await asyncio.wait_for(desk.recorder.flush(), 10)
        assert desk.forgotten == [one.execution.id]
        running.cancel()

    play(story)


@pytest.mark.parametrize("failing", [[0], [39], [7, 8, 30], range(40)])
def test_a_result_that_fails_its_transaction_holds_back_no_other(failing: Sequence[int]) -> None:
    async def story() -> None:
        desk = Desk()
        *claims, later = await desk.claims(41)
        desk.store.fails_with = {claims[index].execution.id for index in failing}
        running = asyncio.create_task(desk.recorder.run())
        results = [fail(one, NOW) for one in claims]
        for result in results:
            desk.queue.put(result)
        await asyncio.sleep(0.1)
        assert desk.recorder.waiting == len(failing)
        await asyncio.sleep(60)
        desk.queue.put(succeed(later, NOW))
        await asyncio.sleep(0.1)
        assert len(desk.forgotten) == 41 - len(failing)
        assert len(desk.store.batches) < 200, "the retries back off"

        desk.store.fails_with = set()
        await asyncio.wait_for(desk.recorder.flush(), 3)
        for result in results:
            assert desk.store.executions[result.id].attempts == result.attempts
        running.cancel()

    play(story)


def test_recording_detects_that_the_node_was_revoked() -> None:
    async def story() -> None:
        desk = Desk()
        (one,) = await desk.claims(1)
        await desk.store.leave(INCARNATION)
        desk.queue.put(succeed(one, NOW))
        await desk.recorder.step()
        assert (desk.lease.incarnation, desk.recorder.waiting) == ("", 0)
        assert desk.told == []

    play(story)


def test_results_of_the_incarnation_before_are_not_mixed_up_with_new_ones() -> None:
    """The answer comes after the lease was lost and another one begun."""

    async def story() -> None:
        desk = Desk()
        first, second = await desk.claims(2)
        desk.store.gate = asyncio.Event()
        desk.queue.put(succeed(first, NOW))
        stepping = asyncio.create_task(desk.recorder.step())
        await turns()
        desk.lease.mark_lost()
        desk.queue.clear()
        desk.lease.mark_acquired("inc-b", desk.clock.monotonic())
        desk.queue.put(succeed(second, NOW))
        desk.store.gate.set()
        await stepping
        assert desk.recorder.waiting == 1
        assert desk.forgotten == []

    play(story)


def test_the_result_of_an_execution_no_longer_owned_is_dropped() -> None:
    async def story() -> None:
        desk = Desk()
        (one,) = await desk.claims(1)
        await desk.store.release_claims(INCARNATION, [one.execution.id], now=NOW)
        desk.queue.put(succeed(one, NOW))
        await desk.recorder.step()
        assert desk.forgotten == [one.execution.id]
        assert desk.told == []
        assert desk.recorder.waiting == 0

    play(story)


def test_a_result_that_the_store_cannot_take_is_stored_without_its_details() -> None:
    async def story() -> None:
        desk = Desk()
        good, bad = await desk.claims(2)
        desk.store.refuses_details = True
        desk.queue.put(succeed(good, NOW))
        desk.queue.put(fail(bad, NOW))
        await desk.recorder.step()
        assert desk.forgotten == [good.execution.id]
        await desk.recorder.step()
        assert desk.forgotten == [good.execution.id, bad.execution.id]
        (attempt,) = desk.store.executions[bad.execution.id].attempts
        assert (attempt.http_status, attempt.error) == (503, "not storable")
        assert desk.queue.stripped == set()

    play(story)


def test_an_unstorable_result_stays_held_so_that_the_call_is_not_repeated() -> None:
    async def story() -> None:
        desk = Desk()
        (one,) = await desk.claims(1)
        desk.store.refuses = {one.execution.id}
        desk.queue.put(succeed(one, NOW))
        running = asyncio.create_task(desk.recorder.run())
        await asyncio.sleep(10)
        assert (desk.forgotten, desk.recorder.failed) == ([], 1)
        assert len(desk.store.batches) < 20
        desk.store.refuses = set()
        await asyncio.wait_for(desk.recorder.flush(), 10)
        assert desk.forgotten == [one.execution.id]
        running.cancel()

    play(story)


def test_only_the_last_attempt_loses_its_details():
    async def story():
        desk = Desk()
        (claim,) = await desk.claims(1)
        desk.queue.put(fail(claim, NOW))
        await desk.recorder.step()
        (retry,) = (await desk.store.claim(claim_request(NOW + 1_000), plan_fires)).claims
        desk.store.refuses_details = True
        desk.queue.put(fail(retry, NOW))
        for _ in range(2):
            await desk.recorder.step()
        assert desk.told[-1].attempts == (failed_attempt(), failed_attempt(2, error="not storable"))

    play(story)


def test_results_of_a_namespace_that_is_behind_go_last_even_if_already_queued() -> None:
    async def story() -> None:
        desk = Desk()
        bulk, other = [succeed(claim, NOW) for claim in await desk.claims(2)]
        desk.queue.put(replace(bulk, namespace="bulk", exact=True))
        desk.queue.put(other)
        desk.dispatcher.set_yielding(frozenset({"bulk"}))
        await desk.recorder.step()
        assert desk.forgotten == [other.id, bulk.id]

    play(story)


def test_a_retry_from_before_the_clock_was_set_back_waits_only_its_delay() -> None:
    async def story() -> None:
        desk = Desk()
        [claim] = await desk.claims(1)
        desk.queue.put(fail(claim, NOW + HOUR, duration_ms=0))
        await desk.recorder.step()
        assert desk.told[0].available_at == NOW + SECOND

    play(story)
