"""Runners' requests for commands. One that is sent in advance is answered when it is due."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from tocsin.cluster.bus import Bus, ChangeEvent, CommandsWaiting, ExecutionsChanged
from tocsin.domain.deferred.attempts import DeferredAttempt, DeferredRun
from tocsin.domain.errors import NodeStopping
from tocsin.domain.instant import Millis
from tocsin.domain.runners.model import Runner
from tocsin.group_commit import GroupCommit
from tocsin.store.port import DeferredStore
from tocsin.store.port.deferred import HandOverResult, RunRequest

CHECK_INTERVAL = 1.6
"""Seconds between two searches for a run, which catch lost events.

Runs are announced less far ahead, so that these searches do not compete with their start.
"""

MAX_BATCH = 100
"""Runs that are taken in one transaction at most."""


@dataclass(eq=False, kw_only=True, slots=True)
class _Take:
    namespace: str
    request: RunRequest
    hand_over: asyncio.Future[HandOverResult] | None = None
    """A transaction of this node's engine that includes the request."""
    runs_waiting: bool = False
    """Whether runs of the namespace were stored without a runner since the last try."""
    wake: asyncio.Event = field(default_factory=asyncio.Event)


class EarlyRunRequests:
    """Holds runners' requests for commands until these are due, and has the store answer them.

    The engine stores a run only when it is due, so a request cannot start a command early. If this
    node stores the run, the same transaction assigns it. Otherwise a second transaction does.
    """

    def __init__(self, *, store: DeferredStore, bus: Bus, now: Callable[[], Millis]) -> None:
        self._store = store
        self._bus = bus
        self._now = now
        self._commit = GroupCommit(self._assign_runs, max_size=MAX_BATCH)
        self._takes: list[_Take] = []
        self._closed = False
        bus.listen(self._on_event)

    async def take(
        self, runner: Runner, execution_id: str, number: int, claim: str, wait: float
    ) -> tuple[DeferredRun, Runner] | None:
        """Ask for a run, waiting up to ``wait`` seconds until it is due.

        Returns the run and the runner as stored afterwards; ``None`` if either does not exist.
        """
        request = RunRequest(runner.key_hash, execution_id, number, claim)
        take = _Take(namespace=runner.namespace, request=request)
        self._takes.append(take)
        try:
            answer = await self._wait_for_answer(take, wait)
        finally:
            self._takes.remove(take)
        return answer or await self._commit.submit(request)

    async def defer_attempts(
        self, incarnation: str, attempts: Sequence[tuple[DeferredAttempt, int]]
    ) -> HandOverResult:
        """Store the engine's attempts, and assign them to the runners that wait for them here."""
        ids = {attempt.execution_id for attempt, _ in attempts}
        takes = [take for take in self._takes if take.request.execution_id in ids]
        hand_over = asyncio.ensure_future(
            self._store.defer_attempts(incarnation, attempts, [take.request for take in takes])
        )
        for take in takes:
            take.hand_over = hand_over
            take.wake.set()
        return await hand_over

    def close(self) -> None:
        """Fail the waiting requests, so that the runners repeat them on another node."""
        self._closed = True
        for take in self._takes:
            take.wake.set()

    async def _wait_for_answer(self, take: _Take, wait: float) -> tuple[DeferredRun, Runner] | None:
        loop, request, answer = asyncio.get_running_loop(), take.request, None
        check_at = loop.time()
        deadline = check_at + wait
        # A hand-over outlasts the deadline: it may assign the run, which must then not be refused.
        while answer is None and (take.hand_over or loop.time() < deadline):
            take.wake.clear()
            if hand_over := take.hand_over:
                take.hand_over = None
                answer = (await asyncio.shield(hand_over)).answers.get(request)
            elif self._closed:
                raise NodeStopping("this node is stopping; ask again")
            elif take.runs_waiting:
                take.runs_waiting = False
                answer = await self._commit.submit(request)
            elif loop.time() >= check_at:
                if await self._store.get_run(request.execution_id, request.number):
                    break
                check_at = loop.time() + CHECK_INTERVAL
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout_at(min(deadline, check_at)):
                        await take.wake.wait()
        return answer

    def _on_event(self, event: ChangeEvent) -> None:
        if isinstance(event, CommandsWaiting):
            for take in self._takes:
                if take.namespace == event.namespace:
                    take.runs_waiting = True
                    take.wake.set()

    async def _assign_runs(
        self, requests: Sequence[RunRequest]
    ) -> list[tuple[DeferredRun, Runner] | None]:
        answers, ended = await self._store.assign_runs(requests, now=self._now())
        if ended:
            self._bus.publish(ExecutionsChanged(executions=ended, deferred=True))
        return [answers.get(request) for request in requests]
