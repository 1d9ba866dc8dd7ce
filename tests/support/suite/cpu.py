"""The CPU time of this process and of all that it started: nodes, servers and the browser."""

import os
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

SCAN_INTERVAL = 0.5
"""Seconds between two scans of /proc. A scan costs more than the smallest tests."""

_adopted: list[str] = []


def adopt(pid: int) -> None:
    """Count a process that works for this one as its child."""
    _adopted.append(str(pid))


class CpuMeter:
    """Divides the CPU time of this process and its descendants into laps.

    Without /proc, a descendant counts only once it has ended.
    """

    def __init__(self) -> None:
        self._descendants = _descendant_seconds()
        self._scanned_at = time.monotonic()
        self._total = time.process_time() + self._descendants

    def lap(self) -> float:
        """Return the CPU seconds since the previous lap."""
        if time.monotonic() - self._scanned_at >= SCAN_INTERVAL:
            self._descendants = _descendant_seconds()
            self._scanned_at = time.monotonic()
        previous, self._total = self._total, time.process_time() + self._descendants
        # A process whose parent is killed leaves the tree, and takes its time along.
        return max(0, self._total - previous)


@dataclass(frozen=True, kw_only=True)
class Finished:
    """How a command ended."""

    code: int
    output: str
    cpu_seconds: float


def run_measured(command: list[str], *, capture: bool = False, **env: str) -> Finished:
    """Run a command. Its CPU time includes that of the processes that it waited for."""
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} if capture else {}
    with subprocess.Popen(command, env=os.environ | env, text=True, **streams) as process:
        output = process.stdout.read() if capture else ""
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = code = os.waitstatus_to_exitcode(status)
    return Finished(code=code, output=output, cpu_seconds=usage.ru_utime + usage.ru_stime)


def _descendant_seconds() -> float:
    times = os.times()
    running = sum(map(_tree_ticks, _children("self") + _adopted)) / os.sysconf("SC_CLK_TCK")
    return times.children_user + times.children_system + running


def _tree_ticks(pid: str) -> int:
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return 0
    # Its own user and system time, then that of its ended children.
    return sum(map(int, fields[11:15])) + sum(map(_tree_ticks, _children(pid)))


def _children(pid: str) -> list[str]:
    children = []
    with suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                children += (thread / "children").read_text().split()
    return children
