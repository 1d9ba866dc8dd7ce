"""The probe that checks whether the store is writable."""

import asyncio
from typing import cast

import pytest

from tests.support.stories.manual_clock import manual_clock
from tocsin.domain.errors import StoreUnavailable
from tocsin.services.stats import store_probe
from tocsin.services.stats.store_probe import CACHE_TTL, StoreProbe
from tocsin.store.port import Store


class Slow:
    """A store that counts how often it was asked, and answers when it is let."""

    def __init__(self) -> None:
        self.asked = 0
        self.problem: str | None = None
        self.let = asyncio.Event()

    async def ping(self) -> None:
        self.asked += 1
        await self.let.wait()
        if self.problem is not None:
            raise StoreUnavailable(self.problem)


class Watch:
    now = 0.0

    def __call__(self) -> float:
        return self.now


def made() -> tuple[StoreProbe, Slow, Watch]:
    store, watch = Slow(), Watch()
    return StoreProbe(cast("Store", store), monotonic=watch), store, watch


async def test_concurrent_probes_share_one_write() -> None:
    pulse, store, watch = made()
    asking = [asyncio.create_task(pulse.check_writable()) for _ in range(100)]
    await asyncio.sleep(0)
    asking[0].cancel()
    store.let.set()
    answers = await asyncio.gather(*asking, return_exceptions=True)
    assert answers[1:] == [""] * 99, "who leaves does not take the answer of the others along"
    assert await pulse.check_writable() == ""
    assert store.asked == 1
    watch.now += CACHE_TTL
    assert await pulse.check_writable() == ""
    assert store.asked == 2


async def test_the_probe_reports_a_failure_and_the_recovery() -> None:
    pulse, store, watch = made()
    store.let.set()
    store.problem = "it is on fire"
    assert await pulse.check_writable() == "it is on fire"
    store.problem = None
    watch.now += CACHE_TTL
    assert await pulse.check_writable() == ""


async def test_a_check_times_out_if_the_store_does_not_respond() -> None:
    pulse, store, _ = made()
    with manual_clock() as clock:
        for _ in range(3):
            assert "has not responded" in await clock.run(pulse.check_writable())
    assert clock.elapsed == pytest.approx(3 * store_probe.PROBE_TIMEOUT)
    assert store.asked == 1
    store.let.set()
    assert await pulse.check_writable() == ""
