"""Decides whether a node is too slow to lead.

Timeouts replace a leader that is dead. One that is merely slow still sends its heartbeats, and
delays every write in the cluster, so it has to step down by itself.

It times its own disk, because the latency of a commit does not show whose disk is at fault.
"""

import asyncio
import os
import time
from collections import deque
from contextlib import suppress
from pathlib import Path
from statistics import median

INTERVAL = 1.0

SLOW_SYNC = 0.2
"""Seconds. A commit waits for several syncs, and fires are claimed one second ahead."""

SAMPLES = 5

LEASE_PENALTY = 30.0
"""Seconds for which a leader that could not renew its lease counts as impaired."""


class DiskProbe:
    """Detects a slow disk by timing an ``fsync`` every second.

    The disk counts as slow once 3 of the last 5 samples are slow, and recovers when all 5 are fast.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._samples = deque([0.0] * SAMPLES, maxlen=SAMPLES)
        self.problem = ""

    async def measure_periodically(self) -> None:
        """Measure the disk's ``fsync`` latency every second until cancelled."""
        while True:
            sync = asyncio.get_running_loop().run_in_executor(None, self._time_fsync)
            while not (await asyncio.wait([sync], timeout=INTERVAL))[0]:
                self.observe(INTERVAL)
            self.observe(seconds := sync.result())
            await asyncio.sleep(INTERVAL - seconds)

    def observe(self, seconds: float) -> None:
        """Record the duration of an ``fsync``, and update whether the disk counts as slow."""
        self._samples.append(seconds)
        if (typical := median(self._samples)) >= SLOW_SYNC:
            self.problem = f"its disk is slow: a sync takes {typical:.1f} s or more"
        elif max(self._samples) < SLOW_SYNC:
            self.problem = ""

    def _time_fsync(self) -> float:
        # The store reports a full or failing disk.
        with (
            suppress(OSError),
            self._path.open("wb", buffering=0) as file,
        ):
            started = time.monotonic()
            file.write(b"\n")
            os.fsync(file.fileno())
            return time.monotonic() - started
        return 0.0


class LeaseProbe:
    """Detects a leader that is too slow to renew its lease. Times are in seconds."""

    def __init__(self, ttl: float) -> None:
        self._ttl = ttl
        self._missing = self._penalty = 0.0

    def observe(self, elapsed: float, *, missing: bool, writing_for: float) -> None:
        """Record that ``elapsed`` seconds passed, and whether the leader's lease was missing."""
        # One large transaction delays renewals too, and would take as long on any other node.
        self._missing = self._missing + elapsed if missing and writing_for < self._ttl else 0
        self._penalty = LEASE_PENALTY if self._missing > self._ttl else self._penalty - elapsed

    @property
    def problem(self) -> str:
        """The reason why this node is unfit to lead, or an empty string if it is healthy."""
        if self._penalty <= 0:
            return ""
        return "its writes as the leader were too slow to renew its lease (--lease-ttl)"
