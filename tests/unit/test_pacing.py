"""Long work gives way to transactions."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from tests.support.virtual_loop import in_virtual_time
from tocsin import pacing


@pytest.fixture
def clock(monkeypatch):
    """A clock that advances only with ``work`` and sleeps, which it lists."""
    clock, sleep = SimpleNamespace(now=0.0, cpu=0.0, sleeps=[]), asyncio.sleep

    def work(seconds):
        clock.now += seconds
        clock.cpu += seconds

    def block(seconds):
        clock.sleeps.append(seconds)
        clock.now += seconds

    async def wait(seconds):
        block(seconds)
        await sleep(0)

    clock.work = work
    monkeypatch.setattr(pacing, "perf_counter", lambda: clock.now)
    monkeypatch.setattr(pacing, "time", SimpleNamespace(sleep=block, thread_time=lambda: clock.cpu))
    loop = SimpleNamespace(sleep=wait, get_running_loop=asyncio.get_running_loop)
    monkeypatch.setattr(pacing, "asyncio", loop)
    monkeypatch.setattr(pacing, "_awaited", set())
    monkeypatch.setattr(pacing, "_queued_reads", set())
    return clock


@pytest.fixture
async def transaction():
    """A transaction that is awaited until its result is set."""
    done = asyncio.get_running_loop().create_future()
    waiter = asyncio.create_task(pacing.with_priority(done))
    await asyncio.sleep(0)
    yield done
    waiter.cancel()
    await asyncio.wait([waiter])


@pytest.fixture
def thread():
    with ThreadPoolExecutor(1) as executor:
        yield executor


@pytest.mark.parametrize(("seconds", "turns"), [(0, 1), (0.003, 1), (0.009, 4), (5, 11)])
async def test_a_slow_item_is_followed_by_more_turns_of_the_loop(clock, seconds, turns):
    pacer = pacing.Pacer()
    clock.work(seconds)
    await pacer.pause()
    assert clock.sleeps == [0] * turns


@pytest.mark.parametrize(("seconds", "rest"), [(0.002, 0.008), (0.03, 0.12), (5, 0.2)])
async def test_a_loop_rests_beside_a_transaction_but_not_forever(clock, transaction, seconds, rest):
    pacer = pacing.Pacer()
    clock.work(seconds)
    await pacer.pause()
    assert sum(clock.sleeps) == pytest.approx(rest, abs=0.0011)


async def test_a_rest_ends_with_the_transaction(clock, transaction):
    pacer = pacing.Pacer()
    clock.work(0.05)
    asyncio.get_running_loop().call_soon(transaction.set_result, None)
    await pacer.pause()
    assert sum(clock.sleeps) < 0.005


def decode(clock, seconds):
    for _ in range(round(seconds / 0.005)):
        clock.work(0.005)
        pacing.give_way()


@pytest.mark.parametrize(("seconds", "rest"), [(0.015, 0), (0.1, 0.4)])
async def test_only_a_long_read_rests(clock, transaction, thread, seconds, rest):
    await pacing.run_paced(thread, lambda: decode(clock, seconds), is_read=True)
    assert sum(clock.sleeps) == pytest.approx(rest, abs=0.03 * bool(rest))


async def test_a_long_read_does_not_rest_for_itself(clock, thread):
    await pacing.run_paced(thread, lambda: decode(clock, 0.1), is_read=True)
    assert clock.sleeps == []


async def test_a_long_read_does_not_rest_while_another_needs_its_thread(clock, transaction, thread):
    queued = threading.Event()
    reads = [lambda: queued.wait() and decode(clock, 0.1), lambda: None]
    tasks = [asyncio.create_task(pacing.run_paced(thread, read, is_read=True)) for read in reads]
    await asyncio.sleep(0)
    queued.set()
    await asyncio.gather(*tasks)
    assert clock.sleeps == []


async def test_a_write_never_rests(clock, transaction, thread):
    await pacing.run_paced(thread, lambda: None, is_read=True)
    await asyncio.get_running_loop().run_in_executor(thread, decode, clock, 0.1)
    assert clock.sleeps == []


@in_virtual_time
async def test_the_speed_of_the_machine_does_not_affect_a_simulation():
    loop = asyncio.get_running_loop()
    transaction = asyncio.create_task(pacing.with_priority(asyncio.sleep(60)))
    await asyncio.sleep(0)
    before = loop.time(), loop.steps
    async for _ in pacing.cooperatively(range(3)):
        time.sleep(2 * pacing.SLICE_SECONDS)  # a slow item
    assert (loop.time(), loop.steps) == before
    await transaction


async def test_cancelled_work_is_no_longer_given_way_to(clock, thread):
    ended = threading.Event()
    works = [pacing.run_paced(thread, ended.wait, is_read=True) for _ in range(2)]
    works.append(pacing.with_priority(asyncio.Event().wait()))
    tasks = list(map(asyncio.create_task, works))
    await asyncio.sleep(0)
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)
    ended.set()
    thread.shutdown()
    assert (pacing._awaited, pacing._queued_reads) == (set(), set())
