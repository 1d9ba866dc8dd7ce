"""Garbage collection and memory during and after batches of jobs."""

import gc
import os
import sys
import threading
import weakref

import pytest

from tests.support.processes.process import resident_bytes
from tests.support.stories.manual_clock import manual_clock, until
from tocsin.api.http import interpreter_tuning
from tocsin.api.http.interpreter_tuning import SWITCH_INTERVAL, tune_for_batch
from tocsin.services.common import heap


async def test_garbage_collection_pauses_during_a_batch() -> None:
    usual = sys.getswitchinterval()
    with tune_for_batch():
        with tune_for_batch():
            assert not gc.isenabled()
        assert not gc.isenabled(), "one of them still lasts"
        assert sys.getswitchinterval() == pytest.approx(SWITCH_INTERVAL)
    assert gc.isenabled()
    assert sys.getswitchinterval() == pytest.approx(usual)


async def test_garbage_does_not_pile_up_during_a_long_batch():
    class Cycle:
        def __init__(self):
            self.itself = self

    with manual_clock() as clock, tune_for_batch():
        for _ in range(2):
            garbage = weakref.ref(Cycle())
            assert garbage() is not None
            await clock.advance(interpreter_tuning.MAX_PAUSE)
            assert garbage() is None


async def test_an_error_resumes_garbage_collection() -> None:
    with pytest.raises(RuntimeError), tune_for_batch():
        raise RuntimeError
    assert gc.isenabled()


async def test_a_collector_that_is_off_stays_off() -> None:
    gc.disable()
    try:
        with tune_for_batch():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()


async def test_memory_is_given_back_once_after_the_last_of_several_batches(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    trims = []
    monkeypatch.setattr(
        interpreter_tuning, "_trim_in_background", lambda: trims.append(clock.elapsed)
    )
    with manual_clock() as clock:
        for _ in range(3):
            with tune_for_batch():
                pass
        with tune_for_batch():
            await clock.advance(3 * interpreter_tuning.TRIM_DELAY)
        await clock.advance(3 * interpreter_tuning.TRIM_DELAY)
    assert trims == [4 * interpreter_tuning.TRIM_DELAY]


async def test_memory_is_released_after_a_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()
    monkeypatch.setattr(interpreter_tuning, "release_memory", released.set)
    with manual_clock() as clock:
        with tune_for_batch():
            pass
        await clock.advance(interpreter_tuning.TRIM_DELAY)
    await until(released.is_set)


@pytest.mark.needs("linux")
def test_fragmented_free_memory_is_released() -> None:
    pieces = [bytearray(60_000) for _ in range(2_000)]
    kept = pieces[::20]  # the C library gives back by itself what is at the end
    del pieces
    before = resident_bytes(os.getpid())
    interpreter_tuning.release_memory()
    # Where the C library has no such function nothing happens.
    assert heap._trim is None or resident_bytes(os.getpid()) < before - 50_000_000
    assert len(kept) == 100
