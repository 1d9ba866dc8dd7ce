"""The worker processes of a node: whose turn it is, and how much time and memory it gets."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Protocol, TypeVar
from weakref import WeakValueDictionary

import structlog

from tocsin.domain.duration import format_duration
from tocsin.domain.errors import CapacityExceeded, TocsinError, WorkerFailed
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import active_rules
from tocsin.services.common.heap import release_memory
from tocsin.services.common.scope import CallerScope
from tocsin.services.workers.messages import Call, Message, Result, is_own_error
from tocsin.services.workers.process import WorkerProcess, used_memory

log = structlog.stdlib.get_logger("tocsin.workers")

T = TypeVar("T")

MIB = 1_048_576

MAX_WORKERS = 2
"""A namespace uses one at a time, apart from urgent work, so it makes no other wait for long."""

URGENT_WAIT = 2.0
"""Seconds; well below a webhook sender's timeout, and the time that requests get at shutdown."""

MEMORY_SHARE = 0.8
"""The part of the memory limit at which work is stopped. The rest is for growth between two
checks, for the code, and for etcd."""

MEMORY_SHARE_WHILE_SAVING = 0.87
"""Higher, so that a file whose plan has fitted is not applied by half."""

TRIM_SHARE = 0.2
"""A larger node first gives back what earlier requests have freed, so that it does not count."""

CHECK_INTERVAL = 0.01

IDLE_SECONDS = 60.0

MAX_IDLE_MEMORY = 128 * MIB
"""A worker that has grown beyond this is not kept, because Python returns little memory."""


@dataclass(frozen=True, kw_only=True, slots=True)
class WorkerLimits:
    """The budget of heavy work."""

    memory: int
    """The bytes available to this process and its workers together."""
    timeout: Millis
    """The time of one turn."""


class Offload(Protocol):
    """Runs a pure function where it cannot hold up the node."""

    async def __call__(self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """Return the function's result. Both must be picklable."""


class Turn:
    """One request's use of a worker."""

    def __init__(self, process: WorkerProcess, limits: WorkerLimits) -> None:
        self.process = process
        self.timeout = asyncio.timeout(limits.timeout / 1_000)
        self.is_saving = self.is_handed_over = False
        self.failure: TocsinError | None = None
        self._limits = limits

    async def call(self, function: Callable[..., T], *arguments: object, host: object = None) -> T:
        """Run a function in the worker. What it passes to ``call_node`` receives ``host``."""
        rules = None if self.process.zone_rules is active_rules() else active_rules()
        self.process.zone_rules = active_rules()
        try:
            message = await self._exchange(Call(function, arguments, rules))
            while isinstance(message, Call):
                message = await self._exchange(await _serve(message, host))
        except BaseException:
            self.process.stop()  # It is in the middle of a call.
            raise
        if message.error is not None:
            raise message.error
        value: T = message.value
        return value

    async def offload(self, _scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` for code that runs during this turn, and so cannot wait for another."""
        return await self.call(function)

    def note_saving(self) -> None:
        """Record that changes are being stored. Each part gets the time limit anew."""
        self.is_saving = True
        self.timeout.reschedule(asyncio.get_running_loop().time() + self._limits.timeout / 1_000)

    def hand_over(self) -> None:
        """Record that the node does the rest itself, so that stopping the worker is of no use."""
        self.is_handed_over = True
        self.timeout.reschedule(None)
        if self.process.memory > MAX_IDLE_MEMORY:
            self.process.stop()

    def exceed(self, limit: str, cause: str, setting: str) -> TocsinError:
        """Stop the worker because of a limit, and return the error for the caller."""
        remedy = f"ask for less at once, such as one of several file sets, or {setting}"
        return self._fail(CapacityExceeded(f"{cause}; {remedy} ({self._outcome})", limit=limit))

    @property
    def _outcome(self) -> str:
        if self.is_saving:
            return "a part was applied; applying again makes the remaining changes"
        return "nothing was changed"

    def _fail(self, error: TocsinError) -> TocsinError:
        if self.failure is None:
            log.warning("worker.stopped", error=str(error))
            self.failure = error
            self.process.stop()
        return self.failure

    async def _exchange(self, message: Message) -> Message:
        try:
            return await self.process.exchange(message)
        except ChildProcessError as error:
            text = f"the node's worker process {error}; try again ({self._outcome})"
            raise self._fail(WorkerFailed(text)) from None


async def _serve(call: Call, host: object) -> Result:
    try:
        return Result(await call.function(host, *call.arguments))
    except Exception as error:
        if not is_own_error(error):
            raise
        return Result(error=error)


class WorkerPool:
    """Gives requests their turns, and stops those that exceed the limits.

    Workers start when they are needed. ``idle`` holds those that wait for more work.
    """

    def __init__(self, limits: WorkerLimits, *, idle: list[WorkerProcess] | None = None) -> None:
        self._limits = limits
        self._idle = [] if idle is None else idle
        self._turns: list[Turn] = []
        self._queues: WeakValueDictionary[object, asyncio.Lock] = WeakValueDictionary()
        self._slots = asyncio.Semaphore(MAX_WORKERS)
        self._idle_timer: asyncio.TimerHandle | None = None

    @asynccontextmanager
    async def turn(self, scope: CallerScope) -> AsyncIterator[Turn]:
        """Wait for a worker. Namespaces take turns, and so do the callers of a namespace.

        Raises ``CapacityExceeded`` at a limit, and ``WorkerFailed`` if the worker ends by itself.
        """
        of_caller = self._queues.setdefault((scope.namespace, scope.actor.name), asyncio.Lock())
        of_namespace = self._queues.setdefault(scope.namespace, asyncio.Lock())
        async with of_caller, of_namespace, self._use_worker() as turn:
            yield turn

    @asynccontextmanager
    async def _use_worker(self) -> AsyncIterator[Turn]:
        async with self._slots:
            if used_memory(os.getpid()) > self._limits.memory * TRIM_SHARE:
                await asyncio.to_thread(release_memory)
            turn = Turn(self._take_process(), self._limits)
            self._turns.append(turn)
            watching = asyncio.create_task(self._watch_memory(turn))
            try:
                async with turn.timeout:
                    yield turn
            except TimeoutError:
                if not turn.timeout.expired():
                    raise
                cause = f"this request takes longer than {format_duration(self._limits.timeout)}"
                raise turn.exceed("time", cause, "raise TOCSIN_HEAVY_REQUEST_TIMEOUT") from None
            finally:
                watching.cancel()
                self._turns.remove(turn)
                self._keep_process(turn.process)

    async def offload(self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` that takes a turn."""
        async with self.turn(scope) as turn:
            return await turn.call(function)

    async def offload_urgent(self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` for short work that must not be lost, and so passes other requests.

        If no worker is free soon, or it fails, a thread does the work and may delay the node.
        """
        deadline = asyncio.get_running_loop().time() + URGENT_WAIT
        async with self._queues.setdefault((scope.namespace,), asyncio.Lock()):
            with suppress(TimeoutError, CapacityExceeded, WorkerFailed):
                async with asyncio.timeout_at(deadline) as waiting, self._use_worker() as turn:
                    waiting.reschedule(None)
                    return await turn.call(function)
            return await asyncio.to_thread(function)

    def require_memory(self, turn: Turn, more: int) -> None:
        """Raise ``CapacityExceeded`` unless a turn's worker has room to grow by so many bytes."""
        if not self._has_room(turn, more):
            raise self._exceed_memory(turn)

    def close(self) -> None:
        """Stop all workers."""
        self._stop_idle()
        for turn in self._turns:
            turn.process.stop()

    def _take_process(self) -> WorkerProcess:
        while self._idle:
            if not (process := self._idle.pop()).has_ended:
                return process
            process.stop()
        return WorkerProcess()

    def _keep_process(self, process: WorkerProcess) -> None:
        if process.has_ended or process.memory > MAX_IDLE_MEMORY:
            process.stop()
            return
        self._idle.append(process)
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        self._idle_timer = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._stop_idle)

    def _stop_idle(self) -> None:
        while self._idle:
            self._idle.pop().stop()

    async def _watch_memory(self, turn: Turn) -> None:
        """Stop a turn's worker if memory is short and no other worker is larger."""
        while not (turn.is_handed_over or turn.failure):
            if not self._has_room(turn) and turn is max(self._turns, key=_worker_memory):
                self._exceed_memory(turn)
            await asyncio.sleep(CHECK_INTERVAL)

    def _has_room(self, turn: Turn, more: int = 0) -> bool:
        share = MEMORY_SHARE_WHILE_SAVING if turn.is_saving else MEMORY_SHARE
        used = used_memory(os.getpid()) + sum(map(_worker_memory, self._turns))
        room = self._limits.memory * share - used - more
        if self._idle and room < sum(process.memory for process in self._idle):
            self._stop_idle()
        return room >= 0

    def _exceed_memory(self, turn: Turn) -> TocsinError:
        cause = (
            "this request needs more memory than the node has free "
            f"(its limit is {self._limits.memory // MIB:,} MiB)"
        )
        return turn.exceed("memory", cause, "give the node more memory, see TOCSIN_MEMORY_LIMIT")


def _worker_memory(turn: Turn) -> int:
    return turn.process.memory
