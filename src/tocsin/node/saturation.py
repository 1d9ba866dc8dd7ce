"""The check for a lasting backlog, which measures what limits the node."""

import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tocsin.domain.components.problem import Problem
from tocsin.domain.components.saturation import Usage, describe_saturation
from tocsin.domain.instant import Millis
from tocsin.engine.backlog import Backlog


class CpuTimes(NamedTuple):
    """Seconds, summed over this process's threads."""

    running: float
    waiting: float
    """For a core. Only Linux counts this."""


def read_cpu_times() -> CpuTimes:
    """Return the times since the start of the process."""
    waiting = 0
    with suppress(OSError):
        for thread in Path("/proc/self/task").iterdir():
            with suppress(OSError):  # It has ended.
                waiting += int((thread / "schedstat").read_text().split()[1])
    return CpuTimes(time.process_time(), waiting / 1e9)


class SaturationCheck:
    """Reports a saturated node. Usage is averaged over the whole backlog, to be stable."""

    def __init__(
        self, backlog: Backlog, slots_in_use: Callable[[], float], *, node: str, scales_out: bool
    ) -> None:
        self._backlog = backlog
        self._slots_in_use = slots_in_use
        self._node = node
        self._scales_out = scales_out
        self._began: tuple[Millis, CpuTimes] | None = None
        self._slots = 0.0
        self._samples = 0

    def __call__(self, now: Millis) -> list[Problem]:
        """Take a sample if the node is behind, and return its problems."""
        if not self._backlog.is_lagging:
            self._began = None
            return []
        if self._began is None or now < self._began[0]:
            self._began, self._slots, self._samples = (now, read_cpu_times()), 0.0, 0
        self._slots += self._slots_in_use()
        self._samples += 1
        if (saturation := self._backlog.saturation) is None:
            return []
        (began, before), times = self._began, read_cpu_times()
        seconds = max(1, now - began) / 1_000
        usage = Usage(
            running=(times.running - before.running) / seconds,
            waiting=(times.waiting - before.waiting) / seconds,
            slots=self._slots / self._samples,
        )
        return describe_saturation(
            self._node, saturation.lag, saturation.namespaces, usage, scales_out=self._scales_out
        )
