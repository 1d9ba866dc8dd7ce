"""Runs the collected tests in forks of pytest, one test file at a time in each.

The workers of pytest-xdist would each import and collect the tests again, for 20 CPU seconds.
A worker stays with neighbouring files, which share imports, caches and servers.
"""

import atexit
import os
import signal
import tempfile
import traceback
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import groupby
from multiprocessing.connection import Connection, Pipe, wait

import pytest

NICENESS = 5
"""Added for other tests beside those marked ``alone``, whose leases need the CPU at once."""

MAX_BATCH = 10
"""The tests of a longer file can be divided among the workers."""


@dataclass
class _Worker:
    """The parent's view of a fork."""

    pid: int
    batches: deque[list[int]]
    """The work that it has not begun, as positions in ``session.items``."""
    niceness: int
    assigned: deque[int] = field(default_factory=deque)


class ParallelRun:
    """Several workers share most tests, and one more runs those that are marked ``alone``."""

    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._workers: dict[Connection, _Worker] = {}
        self._shares: list[deque[list[int]]] = []

    def run(self, workers: int) -> None:
        self._session.config._tmp_path_factory.getbasetemp()  # All use the one that pytest removes.
        shared, alone = deque(), deque()
        for batch in _divide(self._session.items):
            is_alone = self._session.items[batch[0]].get_closest_marker("alone")
            (alone if is_alone else shared).append(batch)
        self._shares = [shared, *(deque() for _ in range(workers - 1))]
        try:
            if alone:
                self._start(alone, 0)
            for batches in self._shares:
                self._start(batches, NICENESS if alone else 0)
            while self._workers:
                for pipe in wait(self._workers):
                    self._serve(pipe)
        finally:
            for worker in self._workers.values():
                os.kill(worker.pid, signal.SIGINT)
                os.waitpid(worker.pid, 0)

    def _start(self, batches: deque[list[int]], niceness: int) -> None:
        ours, theirs = Pipe()
        if pid := os.fork():
            theirs.close()
            self._workers[ours] = _Worker(pid, batches, niceness)
            return
        try:
            atexit._clear()
            for pipe in (ours, *self._workers):
                pipe.close()
            os.nice(niceness)
            _Fork(self._session, theirs).run()
        except Exception:
            traceback.print_exc()
        finally:
            atexit._run_exitfuncs()  # They stop the servers that its tests have shared.
            os._exit(0)

    def _serve(self, pipe: Connection) -> None:
        """Receive a report, or a request for work."""
        worker, config = self._workers[pipe], self._session.config
        try:
            data = pipe.recv()
        except EOFError, ConnectionError:
            self._finish(pipe)
            return
        if data is None:
            batch = [] if self._session.shouldfail else self._next_batch(worker.batches)
            worker.assigned += batch
            pipe.send(batch)
            return
        report = config.hook.pytest_report_from_serializable(config=config, data=data)
        config.hook.pytest_runtest_logreport(report=report)
        if report.when == "teardown":
            worker.assigned.popleft()

    def _next_batch(self, own: deque[list[int]]) -> list[int]:
        """A worker whose share is done takes the second half of the longest one."""
        if not own and any(own is share for share in self._shares):
            longest = max(self._shares, key=len)
            own.extendleft(longest.pop() for _ in range((len(longest) + 1) // 2))
        return own.popleft() if own else []

    def _finish(self, pipe: Connection) -> None:
        """If a worker has ended during a test, fail that test and give the rest to a new worker."""
        worker = self._workers.pop(pipe)
        pipe.close()
        code = os.waitstatus_to_exitcode(os.waitpid(worker.pid, 0)[1])
        if not worker.assigned:
            return
        item = self._session.items[worker.assigned.popleft()]
        reason = f"its process ended with {code}"
        report = pytest.TestReport(item.nodeid, item.location, {}, "failed", reason, "call")
        self._session.config.hook.pytest_runtest_logreport(report=report)
        if worker.assigned:
            worker.batches.appendleft(list(worker.assigned))
        self._start(worker.batches, worker.niceness)


class _Fork:
    """Runs the tests that the parent assigns, and sends it their reports."""

    def __init__(self, session: pytest.Session, parent: Connection) -> None:
        self._session = session
        self._parent = parent

    def run(self) -> None:
        config = self._session.config
        for name in ("logstart", "logreport", "logfinish"):  # Only the parent prints and counts.
            getattr(config.hook, f"pytest_runtest_{name}")._hookimpls.clear()
        config.pluginmanager.register(self)
        _separate_captured_output(config)
        items = self._assigned()
        item = next(items, None)
        try:
            while item:
                # pytest keeps the fixtures that the following test needs.
                following = next(items, None)
                config.hook.pytest_runtest_protocol(item=item, nextitem=following)
                item = following
        finally:
            self._session._setupstate.teardown_exact(None)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        config = self._session.config
        self._parent.send(config.hook.pytest_report_to_serializable(config=config, report=report))

    def _assigned(self) -> Iterator[pytest.Item]:
        while True:
            self._parent.send(None)
            if not (batch := self._parent.recv()):
                return
            yield from (self._session.items[position] for position in batch)


def _divide(items: list[pytest.Item]) -> Iterable[list[int]]:
    def kind(position: int) -> object:
        return items[position].path, items[position].get_closest_marker("alone") is None

    for _, group in groupby(range(len(items)), kind):
        positions = list(group)
        yield from (positions[at : at + MAX_BATCH] for at in range(0, len(positions), MAX_BATCH))


def _separate_captured_output(config: pytest.Config) -> None:
    """Replace the files in which pytest captures output, which a fork shares with its parent."""
    captures = config.pluginmanager.getplugin("capturemanager")._global_capturing
    for capture in filter(None, (captures.out, captures.err)):
        with tempfile.TemporaryFile() as own:
            os.dup2(own.fileno(), capture.tmpfile.fileno())
