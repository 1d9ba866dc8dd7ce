"""Whether ten times the input costs much more than ten times the work.

Work is this process's CPU time, because most of it is done in C, where no calls can be counted.
Other processes do not add to it. Linear work grows tenfold and quadratic work a hundredfold, so the
limit leaves a wide margin, and growth only counts if every repetition shows it.
"""

import gc
import math
import resource
import signal
import statistics
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

LIMIT = 35
"""How many times the work may grow with ten times the input."""

_REPETITIONS = 3

_PAIRS = 7

_FIRST_SIZE = 30_000

GIVE_UP = 5.0
"""The CPU seconds after which a call is interrupted, since exponential work would never end."""


Read = Callable[[Any], object]
Make = Callable[[int], Any]


class _Interrupted(BaseException):
    pass


@contextmanager
def _interrupted_after(seconds: float) -> Iterator[None]:
    def interrupt(*_: object) -> None:
        raise _Interrupted

    previous = signal.signal(signal.SIGVTALRM, interrupt)
    signal.setitimer(signal.ITIMER_VIRTUAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, previous)


@contextmanager
def without_collector() -> Iterator[None]:
    """A collection's cost depends on what other tests have left in memory."""
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def _cpu_time() -> float:
    # While a timer is set, `time.process_time` advances only with the scheduler's tick.
    usage = resource.getrusage(resource.RUSAGE_SELF)
    return usage.ru_utime + usage.ru_stime


def measure(read: Read, text: object) -> float:
    """Return the CPU seconds of a call, or infinity if it had to be interrupted."""
    try:
        with without_collector(), _interrupted_after(GIVE_UP):
            start = _cpu_time()
            read(text)
            return _cpu_time() - start
    except _Interrupted:
        return math.inf


def cost_ratio(read: Read, costly: Make, plain: Make, *, read_plain: Read | None = None) -> float:
    """Return how many times the work for a plain input a costly one takes.

    A shared core can halve or double its speed at any moment. Each call is therefore compared with
    the next one, and the median leaves out the pairs during which the speed changed. Each pair
    makes its inputs from another number, so that no cache has the result.
    """
    return statistics.median(
        measure(read, costly(number)) / measure(read_plain or read, plain(number))
        for number in range(_PAIRS)
    )


def find_growth(read: Read, make: Make, size: int, *, floor: float) -> str | None:
    """Describe how the work grows from ``size`` to ten times that, if it grows too much.

    A call of less than ``floor`` CPU seconds at ``size`` is cheap enough not to be compared.
    """
    before = after = math.inf
    # The sizes differ a little each time, so that no cache has the result.
    step = size // 25 + 1
    for extra in range(_REPETITIONS):
        before = min(before, measure(read, make(size + extra * step)))
        if before < floor:
            return None
        if before == math.inf:
            break
        after = min(after, measure(read, make(10 * size - (extra + 1) * step)))
        if after < LIMIT * before:
            return None
        if after == math.inf:
            break
    return f"{before:.4f} s at size {size:,}, {after:.4f} s at {10 * size:,}"


def find_growth_up_to(read: Read, make: Make, limit: int, *, floor: float) -> str | None:
    """The same for an input of any size up to ``limit``, with one call if it is cheap."""
    size = min(limit, _FIRST_SIZE)
    cost = measure(read, make(size))
    if cost < floor:
        return None
    is_linear = cost < LIMIT * measure(read, make(max(1, size // 10 - 1))) < math.inf
    if not is_linear and (growth := find_growth(read, make, size // 10, floor=0)):
        return growth
    return find_growth(read, make, limit // 10, floor=0) if limit > size else None
