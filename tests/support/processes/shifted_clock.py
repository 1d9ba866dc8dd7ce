"""A prelude that lets a test move a node's clocks ahead, as if its machine had slept."""

import mmap
import struct
import time
from pathlib import Path

from tests.support.processes.preludes import prelude


class ShiftedClock:
    """Give ``env`` to a node. Change the time only while that node is stopped or frozen."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / "clock-shift"
        self._path.write_bytes(bytes(8))
        self._seconds = 0
        self.env = prelude(follow_shift, str(self._path))

    def advance(self, seconds: int) -> None:
        self._seconds += seconds
        with self._path.open("r+b") as file:
            file.write(struct.pack("q", self._seconds))


def follow_shift(path: str) -> None:
    """Shift the clocks that go on during a suspend, which that of the event loop does not."""
    with Path(path).open("r+b") as file:
        shared = mmap.mmap(file.fileno(), 8)
    time_ns, clock_gettime = time.time_ns, time.clock_gettime

    def shift() -> int:
        return int(struct.unpack_from("q", shared)[0])

    replacements = {
        "time_ns": lambda: time_ns() + shift() * 10**9,
        "time": lambda: time_ns() / 1e9 + shift(),
        "clock_gettime": lambda which: (
            clock_gettime(which) + (shift() if which == time.CLOCK_BOOTTIME else 0)
        ),
    }
    vars(time).update(replacements)
