"""The results that wait to be stored, in the order in which they will be."""

import asyncio
from collections.abc import Sequence
from itertools import chain, islice

from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MAX_INSTANT
from tocsin.engine.exact_demand import ExactDemand

BATCH = 1_000
"""Results in one transaction at most."""

SMALL_BATCH = 250
"""Batch size while exact claims are expected, since they wait for the running batch."""


class ResultQueue:
    """Holds results between the dispatcher, which adds them, and the recorder, which stores them.

    Results of exact jobs go first, then those that their job's next run will soon wait for; the
    rest keep their order. While some namespaces are behind, their results go after all results of
    the other namespaces.
    """

    def __init__(self, exact_demand: ExactDemand) -> None:
        self._exact_demand = exact_demand
        self._yielding: frozenset[str] = frozenset()
        """The namespaces whose results go last."""
        self._favoured: list[Execution] = []
        self._first: list[Execution] = []
        """Results of exact jobs, whose next run may wait or be skipped until they are stored."""
        self._blocking: list[Execution] = []
        """Results that need no commit at once, but must not wait behind those of a burst."""
        self._others: list[Execution] = []
        self._queues = (self._favoured, self._first, self._blocking, self._others)
        self.set_aside: list[Execution] = []
        """Results that failed even in a batch of one. They are retried singly, in turn."""
        self.stripped: set[str] = set()
        """Executions whose result the store rejected once; these are retried without details."""
        self.retry_due = MAX_INSTANT
        """When the first retry that a queued result schedules is due."""
        self.has_results = asyncio.Event()
        self.all_stored = asyncio.Event()
        self.all_stored.set()

    @property
    def queued(self) -> int:
        """The number of results, apart from those that are set aside."""
        return sum(map(len, self._queues))

    @property
    def job_count(self) -> int:
        """The number of jobs that have a result here."""
        return len({result.job_id for result in chain(*self._queues, self.set_aside)})

    @property
    def has_urgent(self) -> bool:
        """Whether a result of an exact job or of a favoured namespace is queued."""
        return bool(self._favoured or self._first)

    @property
    def longest(self) -> Sequence[Execution]:
        """The results of the priority that has the most."""
        return max(self._queues, key=len)

    @property
    def batch_limit(self) -> int:
        """The most results that one transaction takes now."""
        return SMALL_BATCH if self._exact_demand.expects_claims() else BATCH

    def is_behind(self) -> bool:
        """Return whether more results are queued than one batch takes."""
        return self.queued > self.batch_limit

    def put(self, execution: Execution, *, is_blocking: bool = False) -> None:
        """Queue an execution's result to be written to the store. See ``blocks_next_run_soon``."""
        if self._yielding and execution.namespace not in self._yielding:
            queue = self._favoured
        elif execution.exact:
            queue = self._first
        else:
            queue = self._blocking if is_blocking else self._others
        queue.append(execution)
        if execution.finished_at is None:
            self.retry_due = min(self.retry_due, execution.available_at or 0)
        if len(queue) == 1:
            self.all_stored.clear()
            self.has_results.set()

    def set_yielding(self, namespaces: frozenset[str]) -> None:
        """Let the results of these namespaces go last, keeping each job's in order.

        This moves results, so it must not be called between ``peek`` and ``remove``.
        """
        if namespaces == self._yielding:
            return
        self._yielding, results = namespaces, list(chain(*self._queues))
        blocking = {result.id for result in self._blocking}
        for queue in self._queues:
            queue.clear()
        for result in results:
            self.put(result, is_blocking=result.id in blocking)

    def peek(self, limit: int) -> tuple[list[Execution], list[int]]:
        """Return the next results, and the queues' lengths, which ``remove`` needs."""
        return list(islice(chain(*self._queues), limit)), [len(queue) for queue in self._queues]

    def remove(self, count: int, lengths: Sequence[int]) -> None:
        """Remove the results that ``peek`` returned, and none that has arrived since."""
        for queue, length in zip(self._queues, lengths, strict=True):
            del queue[: min(count, length)]
            count -= min(count, length)

    def clear(self) -> None:
        """Discard all results, after the node's lease is revoked."""
        for queue in self._queues:
            queue.clear()
        self.set_aside.clear()
        self.stripped.clear()
        self.has_results.clear()
        self.all_stored.set()
