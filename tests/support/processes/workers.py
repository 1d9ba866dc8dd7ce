"""Worker processes for the API of tests. Starting one takes a second, so tests share them."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest.mock import patch

from tocsin.services.workers.pool import WorkerLimits, WorkerPool
from tocsin.services.workers.process import WorkerProcess, WorkerThread

AMPLE = WorkerLimits(memory=2**50, timeout=600_000)

_idle: list[WorkerProcess] = []


def shared_workers(limits: WorkerLimits = AMPLE) -> WorkerPool:
    return WorkerPool(limits, idle=_idle)


@contextmanager
def workers_in_this_process(pool: WorkerPool) -> Iterator[None]:
    """Make a pool's workers see the patches of a test."""
    with (
        patch.object(pool, "_idle", []),
        patch("tocsin.services.workers.pool.WorkerProcess", WorkerThread),
    ):
        yield
        pool.close()


def find_workers(parent: int) -> list[int]:
    """Return the ids of a process's running workers."""
    found = []
    for children in Path(f"/proc/{parent}/task").glob("*/children"):
        with suppress(OSError):
            found += filter(is_worker, map(int, children.read_text().split()))
    return found


def is_worker(pid: int) -> bool:
    with suppress(OSError):
        return b"# tocsin worker" in Path(f"/proc/{pid}/cmdline").read_bytes()
    return False
