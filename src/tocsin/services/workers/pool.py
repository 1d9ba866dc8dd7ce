"""The worker processes of a node: whose turn it is, and how much time and memory it gets."""

import asyncio
import os
import pickle
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Protocol
from weakref import WeakValueDictionary

import structlog

from tocsin.domain.duration import format_duration
from tocsin.domain.errors import CapacityExceeded, TocsinError, WorkerFailed
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import active_rules
from tocsin.services.common.heap import release_memory
from tocsin.services.common.scope import CallerScope
from tocsin.services.workers.messages import Call, Message, Result, is_own_error
from tocsin.services.workers.process import WorkerProcess, WorkerThread, used_memory

log = structlog.stdlib.get_logger("tocsin.workers")


MIB = 1_048_576

MAX_WORKERS = 2
"""A namespace uses one at a time, apart from urgent work, so it makes no other wait for long."""

SMALL_INPUT = 65_536
"""A request with so few bytes begins in a thread. That is a file of a hundred jobs or more, whose
plan takes a tenth of the time that starting a process does."""

SMALL_WORK = MIB
"""It starts again in a process if it reads more than this before it saves."""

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

_ASK_FOR_LESS = "ask for less at once, such as one of several file sets"
_UNCHANGED = "nothing was changed"


@dataclass(frozen=True, kw_only=True, slots=True)
class WorkerLimits:
    """The budget of heavy work."""

    memory: int
    """The bytes available to this process and its workers together."""
    timeout: Millis
    """The time of one turn."""


class Offload(Protocol):
    """Runs a pure function where it cannot hold up the node."""

    async def __call__[T](self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """Return the function's result. Both must be picklable."""


class NeedsProcess(Exception):
    """Work that began in a thread is too large for it, and has changed nothing."""


class Turn:
    """One request's use of a worker."""

    def __init__(self, process: WorkerProcess, limits: WorkerLimits, *, is_small: bool) -> None:
        self.process = process
        self.is_small = is_small
        self._sent = 0
        self.timeout = asyncio.timeout(limits.timeout / 1_000)
        self.is_saving = self.is_handed_over = False
        self.failure: TocsinError | None = None
        self._limits = limits

    async def call[T](
        self, function: Callable[..., T], *arguments: object, host: object = None
    ) -> T:
        """Run a function in the worker. What it passes to ``call_node`` receives ``host``."""
        rules = (
            None if self.is_small or self.process.zone_rules is active_rules() else active_rules()
        )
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

    async def offload[T](self, _scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` for code that runs during this turn, and so cannot wait for another."""
        return await self.call(function)

    def require_process(self) -> None:
        """Raise ``NeedsProcess`` in a thread, unless it is too late to start again."""
        if self.is_small and not self.is_saving:
            raise NeedsProcess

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

    @asynccontextmanager
    async def limit_time(self) -> AsyncIterator[None]:
        """Stop the worker and raise ``CapacityExceeded`` if a block takes too long."""
        try:
            async with self.timeout:
                yield
        except TimeoutError:
            if not self.timeout.expired():
                raise
            message = (
                f"this request takes longer than {format_duration(self._limits.timeout)}; "
                f"{_ASK_FOR_LESS}, or raise TOCSIN_HEAVY_REQUEST_TIMEOUT ({self.outcome})"
            )
            raise self.fail(CapacityExceeded(message, limit="time")) from None

    @property
    def outcome(self) -> str:
        """What a failure at this point means for the caller."""
        if self.is_saving:
            return "a part was applied; applying again makes the remaining changes"
        return _UNCHANGED

    def fail(self, error: TocsinError) -> TocsinError:
        """Stop the worker, and return the first error for the caller."""
        if self.failure is None:
            log.warning("worker.stopped", error=str(error))
            self.failure = error
            self.process.stop()
        return self.failure

    async def _exchange(self, message: Message) -> Message:
        if self.is_small:
            self._sent += len(pickle.dumps(message))
            if self._sent > SMALL_WORK:
                self.require_process()
        try:
            return await self.process.exchange(message)
        except ChildProcessError as error:
            text = f"the node's worker process {error}; try again ({self.outcome})"
            raise self.fail(WorkerFailed(text)) from None


async def _serve(call: Call, host: object) -> Result:
    try:
        return Result(await call.function(host, *call.arguments))
    except Exception as error:
        if isinstance(error, NeedsProcess) or not is_own_error(error):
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
        self._uploads: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._slots = asyncio.Semaphore(MAX_WORKERS)
        self._thread_slots = asyncio.Semaphore(MAX_WORKERS)
        self._idle_timer: asyncio.TimerHandle | None = None

    async def run[T](
        self, scope: CallerScope, work: Callable[[Turn], Awaitable[T]], size: int
    ) -> T:
        """Do the work for an input of ``size`` bytes, without a second interpreter if possible."""
        if size <= SMALL_INPUT:
            with suppress(NeedsProcess):
                async with self.turn(scope, is_small=True) as turn:
                    return await work(turn)
        async with self.turn(scope) as turn:
            return await work(turn)

    @asynccontextmanager
    async def receive(
        self, scope: CallerScope, body: AsyncIterator[bytes]
    ) -> AsyncIterator[list[bytes]]:
        """Read a body ahead of its turn. A namespace has one large body in memory at a time."""
        chunks, size = [], 0
        async with AsyncExitStack() as stack:
            async for chunk in body:
                if size <= MIB < size + len(chunk):
                    lock = self._uploads.setdefault(scope.namespace, asyncio.Lock())
                    await stack.enter_async_context(lock)
                chunks.append(chunk)
                size += len(chunk)
                if size > MIB and not self._has_room():
                    raise self._memory_error(_UNCHANGED)
            yield chunks

    @asynccontextmanager
    async def turn(self, scope: CallerScope, *, is_small: bool = False) -> AsyncIterator[Turn]:
        """Wait for a worker. Namespaces take turns, and so do the callers of a namespace.

        Raises ``CapacityExceeded`` at a limit, and ``WorkerFailed`` if the worker ends by itself.
        """
        of_caller = self._queues.setdefault((scope.namespace, scope.actor.name), asyncio.Lock())
        of_namespace = self._queues.setdefault(scope.namespace, asyncio.Lock())
        worker = self._use_thread() if is_small else self._use_process()
        async with of_caller, of_namespace, worker as turn:
            yield turn

    @asynccontextmanager
    async def _use_thread(self) -> AsyncIterator[Turn]:
        async with self._thread_slots:
            turn = Turn(WorkerThread(), self._limits, is_small=True)
            try:
                async with turn.limit_time():
                    yield turn
            finally:
                turn.process.stop()

    @asynccontextmanager
    async def _use_process(self) -> AsyncIterator[Turn]:
        async with self._slots:
            if used_memory(os.getpid()) > self._limits.memory * TRIM_SHARE:
                await asyncio.to_thread(release_memory)
            turn = Turn(self._take_process(), self._limits, is_small=False)
            self._turns.append(turn)
            watching = asyncio.create_task(self._watch_memory(turn))
            try:
                async with turn.limit_time():
                    yield turn
            finally:
                watching.cancel()
                self._turns.remove(turn)
                self._keep_process(turn.process)

    async def offload[T](self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` that takes a turn."""
        async with self.turn(scope) as turn:
            return await turn.call(function)

    async def offload_urgent[T](self, scope: CallerScope, function: Callable[[], T], /) -> T:
        """An ``Offload`` for short work that must not be lost, and so passes other requests.

        If no worker is free soon, or it fails, a thread does the work and may delay the node.
        """
        deadline = asyncio.get_running_loop().time() + URGENT_WAIT
        async with self._queues.setdefault((scope.namespace,), asyncio.Lock()):
            with suppress(TimeoutError, CapacityExceeded, WorkerFailed):
                async with asyncio.timeout_at(deadline) as waiting, self._use_process() as turn:
                    waiting.reschedule(None)
                    return await turn.call(function)
            return await asyncio.to_thread(function)

    def require_memory(self, turn: Turn, more: int) -> None:
        """Raise ``CapacityExceeded`` unless a turn's worker has room to grow by so many bytes."""
        if more > SMALL_WORK:
            turn.require_process()
        if not (turn.is_small or self._has_room(turn, more)):
            raise turn.fail(self._memory_error(turn.outcome))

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
                turn.fail(self._memory_error(turn.outcome))
            await asyncio.sleep(CHECK_INTERVAL)

    def _has_room(self, turn: Turn | None = None, more: int = 0) -> bool:
        share = MEMORY_SHARE_WHILE_SAVING if turn and turn.is_saving else MEMORY_SHARE
        used = used_memory(os.getpid()) + sum(map(_worker_memory, self._turns))
        room = self._limits.memory * share - used - more
        if self._idle and room < sum(process.memory for process in self._idle):
            self._stop_idle()
        return room >= 0

    def _memory_error(self, outcome: str) -> CapacityExceeded:
        message = (
            "this request needs more memory than the node has free "
            f"(its limit is {self._limits.memory // MIB:,} MiB); {_ASK_FOR_LESS}, "
            f"or give the node more memory, see TOCSIN_MEMORY_LIMIT ({outcome})"
        )
        return CapacityExceeded(message, limit="memory")


def _worker_memory(turn: Turn) -> int:
    return turn.process.memory
