"""Process-wide interpreter tuning during batch job creation."""

import asyncio
import gc
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from tocsin.services.common.heap import release_memory

SWITCH_INTERVAL = 0.000_5
"""The thread switch interval during a batch, in seconds."""

TRIM_DELAY = 1.0
"""Seconds after the last batch until free memory is returned to the OS."""

MAX_PAUSE = 1.0
"""Seconds between collections during batches. Each stops the node, for longer the later it is."""

_active_batches = 0
_collection_timer: asyncio.TimerHandle | None = None
_embedded_nodes = 0
_trim_timer: asyncio.TimerHandle | None = None
_saved_interval = sys.getswitchinterval()


@contextmanager
def disable_batch_tuning() -> Iterator[None]:
    """Stop job batches from changing interpreter settings while Tocsin is embedded in a program."""
    global _embedded_nodes  # noqa: PLW0603  # there is one per process
    _embedded_nodes += 1
    try:
        yield
    finally:
        _embedded_nodes -= 1


@contextmanager
def tune_for_batch() -> Iterator[None]:
    """Pause garbage collection and shorten the thread switch interval during a batch.

    A batch creates many objects but no cycles, so collections would waste a third of its time. The
    shorter interval lets the store's thread get the GIL and write while the next batch is
    validated. Freed memory is returned to the OS shortly after the last batch.

    Do the work in a function, so that its objects are freed before collection resumes.
    """
    global _active_batches, _saved_interval, _trim_timer  # noqa: PLW0603  # one per process
    collects = gc.isenabled()
    if _active_batches == 0:
        _saved_interval = sys.getswitchinterval()
        if _embedded_nodes or not collects:
            yield  # embedded, or collection was already disabled
            return
        _schedule_collection()
    if _trim_timer is not None:
        _trim_timer.cancel()
    _active_batches += 1
    gc.disable()
    sys.setswitchinterval(SWITCH_INTERVAL)
    try:
        yield
    finally:
        _active_batches -= 1
        if _active_batches == 0:
            gc.enable()
            sys.setswitchinterval(_saved_interval)
            _trim_timer = asyncio.get_running_loop().call_later(TRIM_DELAY, _trim_in_background)


def _schedule_collection() -> None:
    global _collection_timer  # noqa: PLW0603  # one per process
    if _collection_timer is not None:
        _collection_timer.cancel()
    _collection_timer = asyncio.get_running_loop().call_later(MAX_PAUSE, _collect_during_batch)


def _collect_during_batch() -> None:
    if _active_batches:
        gc.collect(0)
        _schedule_collection()


def _trim_in_background() -> None:
    # Trimming takes milliseconds and blocks only threads that call malloc.
    threading.Thread(target=release_memory, name="give-memory-back", daemon=True).start()
