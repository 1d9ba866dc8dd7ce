"""Makes the wall clock of a Python process wrong by ``SKEWED_CLOCK_BY`` seconds.

Put this directory on ``PYTHONPATH``: Python imports a module of this name before anything else.
The monotonic clocks stay right, as they do on a machine whose clock was set wrong. (``datetime``
stays right too: it cannot be replaced without harm, and Tocsin does not take the time from it.)
"""

import os
import sys
import time

_time, _time_ns, _clock_gettime = time.time, time.time_ns, time.clock_gettime


def _skew() -> float:
    # Read each time, because a fork gets its environment after the imports.
    return float(os.environ.get("SKEWED_CLOCK_BY", "0"))


def _skewed_time() -> float:
    # gRPC hands its deadlines to C code, whose clock is right.
    caller = sys._getframe().f_back
    is_grpc = caller is not None and caller.f_globals.get("__name__", "").startswith("grpc.")
    return _time() + (0 if is_grpc else _skew())


def _skewed_clock_gettime(clock: int) -> float:
    return _clock_gettime(clock) + (_skew() if clock == time.CLOCK_REALTIME else 0)


time.time = _skewed_time
time.time_ns = lambda: _time_ns() + round(_skew() * 1e9)
time.clock_gettime = _skewed_clock_gettime
