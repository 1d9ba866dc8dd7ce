"""A clock that is set back is detected and reported, and one node rewinds the timers."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
import structlog
from structlog.testing import capture_logs

from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, job, node
from tests.support.engine.engine_lab import ManualClock, play
from tests.support.store.drive import add, claim
from tests.support.store.stores import InMemory
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.instant import Millis
from tocsin.engine.claiming import Claimer
from tocsin.engine.exact_demand import ExactDemand
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.clock_rewind import (
    LOCK_KEY,
    MAX_MARK_LAG,
    WATERMARK_KEY,
    ClockRewind,
)
from tocsin.engine.work_gate import WorkGate


@pytest.fixture(autouse=True)
def _fresh_loggers() -> Iterator[None]:
    structlog.reset_defaults()
    yield
    structlog.reset_defaults()


class _Dispatcher:
    def __init__(self) -> None:
        self.moved = 0
        self.unstarted: list[str] = []
        self.capacity = self
        self.unconfirmed = 0
        self.may_have_strays = asyncio.Event()

    def reserve_unconfirmed(self, count: int) -> None:
        self.unconfirmed += count

    def on_clock_change(self) -> None:
        self.moved += 1

    def claims_being_recorded(self) -> set[object]:
        return set()

    def drop_unstarted_claims(self, *, after: Millis) -> list[str]:
        taken, self.unstarted = self.unstarted, []
        return taken


class One:
    """A node's rewind, with the clock in the test's hands."""

    def __init__(self, store: InMemory, name: str = "inc-a", clock: Any = None) -> None:
        self.store = store
        self.name = name
        self.clock: ManualClock = clock or ManualClock()
        self.dispatcher = _Dispatcher()
        lease = Lease(clock=self.clock, ttl=10**9)
        lease.mark_acquired(name, self.clock.monotonic())
        self.claiming = Claimer(
            store=store,
            dispatcher=self.dispatcher,  # type: ignore[arg-type]  # as much of it as is needed
            lease=lease,
            allowed=WorkGate().may_claim,
            exact_demand=ExactDemand(self.clock),
            clock=self.clock,
            bus=None,  # type: ignore[arg-type]  # nothing is claimed by it
            meter=None,  # type: ignore[arg-type]
            horizon=1_000,
        )
        self.rewind = ClockRewind(store=store, claimer=self.claiming)

    async def join(self) -> None:
        await self.store.register(node(self.name, now=self.clock.now()))

    async def step(self, after: Millis = SECOND) -> int:
        self.clock.pass_by(after)
        return await self.rewind.step(self.clock.now())


def test_a_steady_clock_causes_only_occasional_writes() -> None:
    async def story() -> None:
        asked: list[str] = []

        async def note(method: str) -> None:
            asked.append(method)

        one = One(InMemory(before=note))
        await one.join()
        await one.step()
        asked.clear()
        for _ in range(30):
            assert await one.step() == 0
        assert 1 <= asked.count("set_metadata") <= 3
        assert set(asked) == {"get_metadata", "set_metadata"}
        assert one.rewind.last_backward_jump == 0
        assert one.dispatcher.moved == 0

    play(story)


@pytest.mark.parametrize("ahead", [10 * MINUTE, 2 * HOUR, 3_653 * DAY])
def test_a_clock_that_was_ahead_is_reported_once_and_timers_go_back(ahead: Millis) -> None:
    async def story() -> None:
        one = One(InMemory())
        await one.join()
        await add(one.store, minutely := job("minutely"))
        await one.step()
        one.clock.wall += ahead
        await claim(one.store, one.clock.now())
        await one.step()
        assert one.store.table("timers")[minutely.id].fire_at > NOW + 9 * MINUTE
        one.clock.wall -= ahead
        with capture_logs() as logs:
            assert await one.step() == 1
            for _ in range(20):
                assert await one.step() == 0
        assert [entry["event"] for entry in logs] == ["clock.set_back", "clock.taken_back"]
        assert abs(logs[0]["by_ms"] - ahead) <= SECOND
        assert one.store.table("timers")[minutely.id].fire_at == NOW + MINUTE
        assert abs(one.rewind.last_backward_jump - ahead) <= SECOND
        one.clock.pass_by(HOUR)
        assert one.rewind.last_backward_jump == 0
        assert one.dispatcher.moved == 2, "forth and back"

    play(story)


def test_a_claim_between_steps_reveals_that_the_clock_was_set_back() -> None:
    async def story() -> None:
        one = One(InMemory())
        await one.join()
        await one.step()
        one.claiming.latest = one.clock.now() + HOUR
        with capture_logs() as logs:
            await one.step()
        assert logs[0]["event"] == "clock.set_back"

    play(story)


def test_a_correction_of_less_than_a_second_is_ignored() -> None:
    async def story() -> None:
        one = One(InMemory())
        await one.join()
        await one.step()
        with capture_logs() as logs:
            for _ in range(20):
                one.clock.wall -= 900
                await one.step(after=0)
                await one.step()
        assert logs == []

    play(story)


def test_a_node_that_starts_later_finds_that_the_time_went_back() -> None:
    async def story() -> None:
        store = InMemory()
        one = One(store)
        await one.join()
        await add(store, minutely := job("minutely"))
        await one.step()
        one.clock.wall += HOUR
        await claim(store, one.clock.now())
        await one.step()
        await store.leave(one.name)
        later = One(store, "inc-b")
        later.clock.pass_by(5 * MINUTE)
        await later.join()
        with capture_logs() as logs:
            assert await later.step() == 1
        assert [entry["event"] for entry in logs] == ["clock.set_back", "clock.taken_back"]
        assert store.table("timers")[minutely.id].fire_at == NOW + 6 * MINUTE

    play(story)


def test_only_one_node_rewinds_at_a_time() -> None:
    async def story() -> None:
        store = InMemory()
        one, other = One(store), One(store, "inc-b")
        for each in (one, other):
            await each.join()
            await each.step()
        await add(store, minutely := job("minutely"))
        for each in (one, other):
            each.clock.wall += HOUR
            await each.step()
        await claim(store, one.clock.now())
        store.put("facts", name=LOCK_KEY, value="inc-b")
        for each in (one, other):
            each.clock.wall -= HOUR
        assert await one.step() == 0, "the other one is at it"
        await store.leave("inc-b")
        assert await one.step() == 1, "it has died"
        assert store.table("facts")[LOCK_KEY].value == ""
        assert store.table("timers")[minutely.id].fire_at == NOW + MINUTE
        assert int(store.table("facts")[WATERMARK_KEY].value) - one.clock.now() < SECOND

    play(story)


def test_nothing_is_deleted_as_old_by_a_clock_that_has_jumped_ahead_by_days() -> None:
    async def story() -> None:
        one = One(InMemory())
        assert not one.rewind.is_plausible_time(NOW), "it has not looked yet"
        await one.join()
        await one.step()
        assert one.rewind.is_plausible_time(one.clock.now())
        one.clock.wall += 3_653 * DAY
        assert not one.rewind.is_plausible_time(one.clock.now())
        await one.step(after=MAX_MARK_LAG)
        for _ in range(HOUR // MAX_MARK_LAG):
            assert not one.rewind.is_plausible_time(one.clock.now())
            await one.step(after=MAX_MARK_LAG)
        await one.step(after=MAX_MARK_LAG)
        assert one.rewind.is_plausible_time(one.clock.now()), "it seems to be the time"

    play(story)


def test_claims_too_far_ahead_are_released_despite_a_store_failure() -> None:
    async def story() -> None:
        asked: list[str] = []

        async def fail_once(method: str) -> None:
            if method == "release_claims":
                asked.append(method)
                if len(asked) == 1:
                    raise StoreUnavailable("gone")

        one = One(InMemory(before=fail_once))
        await one.join()
        await one.step()
        one.clock.wall += 5 * SECOND
        await one.step()
        one.clock.wall -= 5 * SECOND
        stranded = ["019b0000-0000-7000-8000-000000000001"]
        one.dispatcher.unstarted = list(stranded)
        with pytest.raises(StoreUnavailable):
            await one.step()
        await one.step()
        assert len(asked) == 1, "whose they are is not known yet"
        # Adopting finds that they are still this node's.
        one.dispatcher.unstarted, one.dispatcher.capacity.unconfirmed = list(stranded), 0
        await one.step()
        await one.step()
        assert len(asked) == 2

    play(story)


def test_claims_being_released_are_not_adopted() -> None:
    async def story() -> None:
        answer = asyncio.Event()

        async def wait(method: str) -> None:
            if method == "release_claims":
                await answer.wait()

        one = One(InMemory(before=wait))
        await one.join()
        going = asyncio.create_task(one.claiming.release(["019b0000-0000-7000-8000-000000000001"]))
        await asyncio.sleep(0)
        settled = asyncio.create_task(one.claiming.wait_for_pending())
        await asyncio.sleep(1)
        assert not settled.done()
        answer.set()
        await going
        await settled

    play(story)


def test_a_jump_that_only_a_claim_saw_is_noticed_once_the_clock_is_ready():
    async def story():
        one = One(InMemory())
        await one.join()
        await one.step()
        one.claiming.latest, one.clock.ready = one.clock.now() + HOUR, False
        await one.step(0)
        assert one.rewind.last_backward_jump == 0
        one.clock.ready = True
        await one.step(0)
        assert one.rewind.last_backward_jump == HOUR

    play(story)


def test_a_node_resumes_replanning_under_its_own_lock():
    async def story():
        one = One(InMemory())
        await one.join()
        await add(one.store, job())
        await claim(one.store, NOW + HOUR)
        await one.store.set_metadata(WATERMARK_KEY, str(NOW + HOUR), if_value=None)
        await one.store.set_metadata(LOCK_KEY, one.name, if_value=None)
        assert await one.step() == 1

    play(story)
