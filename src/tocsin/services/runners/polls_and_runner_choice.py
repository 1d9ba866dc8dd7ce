"""Long polling, by which idle runners learn of commands that are waiting to be run."""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Protocol

import structlog

from tocsin.cluster.bus import Bus, ChangeEvent, CommandsWaiting
from tocsin.domain.deferred.attempts import DeferredRun, Phase
from tocsin.domain.errors import NodeStopping, StoreError, StoreUnavailable
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.runners import command_runs
from tocsin.domain.runners.command_runs import ALL_RUNNERS, command_target
from tocsin.domain.runners.model import Runner, RunnerHost
from tocsin.domain.runners.output_files import leaves_to_newer_runner
from tocsin.domain.runners.progress import progress_by_runner
from tocsin.domain.runners.run_admission import is_worth_offering, overlap_per_runner
from tocsin.domain.targets.base import lane_for_key
from tocsin.domain.targets.command import CommandTarget
from tocsin.services.executions.deferred_reports import DeferredService
from tocsin.services.runners.presence import RunnerPresence, UnconfirmedRuns
from tocsin.services.runners.takes_and_results import MAX_LISTED, run_id
from tocsin.store.port import DeferredStore, RunnerStore
from tocsin.store.port.deferred import UpcomingAttempt

log = structlog.stdlib.get_logger("tocsin.api")

SCAN_INTERVAL: Millis = SECOND
"""Between searches for waiting commands, which catch lost events. Also how long an offer holds."""

LOOKAHEAD: Millis = SCAN_INTERVAL + 500
"""How long before its fire time a run is announced at most; at least 350 ms are left to prepare."""

MAX_UPCOMING = 2_000

QUIET_BEFORE: Millis = 100
QUIET_AFTER: Millis = 50
"""The period around an announced fire time in which a search would slow the prepared runs.

It begins early because runners fork for the runs that a search announces.
"""

LONG_POLL: Millis = 5 * SECOND
"""Polls of this length or more end with the last search in their time. Their runners then poll
again together, and share one query for their keys."""

STORE_TIMEOUT = 5.0
"""Seconds without a response from the store after which runners are sent to another node."""


class _Store(DeferredStore, RunnerStore, Protocol): ...


@dataclass(eq=False, kw_only=True, slots=True)
class Poll:
    """A runner's long-poll request for work, with the ids of the runs offered in response."""

    runner: Runner
    capacity: int
    """How many more commands the runner can run."""
    max_upcoming: int
    """How many runs it would prepare before their fire time."""
    ends_by: float = math.inf
    """When the wait of a long poll is over, by the event loop's clock."""
    offers: list[str] = field(default_factory=list)
    upcoming: list[str] = field(default_factory=list)
    unconfirmed: dict[str, str] = field(default_factory=dict)
    """The claims, by run id, that the runner should look up in its journal."""
    offered_jobs: Counter[str] = field(default_factory=Counter)
    done: asyncio.Event = field(default_factory=asyncio.Event)
    failed: bool = False

    @property
    def free_slots(self) -> int:
        """How many more runs can be offered to the runner in this response."""
        return self.capacity - len(self.offers) - len(self.upcoming)

    def has_slot_for(self, job_id: str, running: int) -> bool:
        """Whether more slots are free than a job uses, so that one that hangs cannot fill all."""
        return self.free_slots > running + self.offered_jobs[job_id]


class RunnerPolls:
    """Holds runners' long-poll requests, and answers them with the runs that are waiting.

    An offer does not reserve a run, so several nodes may offer the same one. The store is searched
    once per namespace, and only while runners poll. Runners are also told of runs that are almost
    due, so that they can prepare them.
    """

    def __init__(
        self,
        *,
        store: _Store,
        bus: Bus,
        deferred: DeferredService,
        now: Callable[[], Millis],
        is_held: Callable[[], bool],
    ) -> None:
        self._is_held = is_held
        self._store = store
        self._deferred = deferred
        self._now = now
        self._polls: dict[str, dict[str, Poll]] = {}
        """The latest poll of each runner, by namespace and name, oldest first."""
        self._offered: dict[tuple[str, str], Millis] = {}
        """Recent offers, by run and, with ``all_runners``, runner.

        An announcement counts as an offer that is made at the fire time.
        """
        self._upcoming: dict[str, list[UpcomingAttempt]] = {}
        """By namespace, the runs that were due soon at the last search."""
        self._announcing = False
        """Whether any runner has asked for upcoming runs."""
        self._idle: set[str] = set()
        """The namespaces in which nothing waited at the last search."""
        self._presence = RunnerPresence(store=store, now=now)
        self._unconfirmed = UnconfirmedRuns(store=store, now=now)
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._store_timer: asyncio.TimerHandle | None = None
        self._closed = False
        bus.listen(self._on_event)

    async def poll(
        self, runner: Runner, host: RunnerHost, *, capacity: int, max_upcoming: int, wait: float
    ) -> Poll:
        """Wait up to ``wait`` seconds for runs that the runner can start now or soon.

        Raises ``Conflict`` if another instance holds the runner's key, or the runner is too old.
        """
        if self._closed:
            raise NodeStopping("this node is stopping; poll again")
        runner = await self._presence.admit(runner, host)
        poll = Poll(runner=runner, capacity=capacity, max_upcoming=max_upcoming)
        self._announcing |= max_upcoming > 0
        polls = self._polls.setdefault(runner.namespace, {})
        polls.pop(runner.name, None)  # The connection of an earlier poll may be dead.
        polls[runner.name] = poll
        try:
            if not wait:
                await self._offer_waiting_runs(runner.namespace)
                if not self._searching:
                    await self._load_upcoming_runs()
                await self._unconfirmed.refresh(runner.namespace)
                await self._store_last_seen()
            self._ask_about_unconfirmed_runs([poll])
            self._announce_upcoming_runs(runner.namespace, [poll])
            if not wait:
                return poll
            if wait * SECOND >= LONG_POLL:
                poll.ends_by = asyncio.get_running_loop().time() + wait
            if runner.namespace not in self._idle:
                self._wake.set()
            if not self._searching:
                self._task = asyncio.create_task(self._run_offer_loop(), name="runner-polls")
            with suppress(TimeoutError):
                async with asyncio.timeout(wait):
                    await poll.done.wait()
            if poll.failed:
                raise StoreUnavailable("this node cannot search for commands; poll again")
            return poll
        finally:
            if polls.get(runner.name) is poll:
                del polls[runner.name]

    def end_poll(self, runner: Runner) -> None:
        """End the poll of a runner that has changed, and of those with its name as a label."""
        polls = self._polls.get(runner.namespace, {}).values()
        for poll in _index_by_label(polls).get(runner.name, ()):
            poll.done.set()

    def fail_polls(self) -> None:
        """Fail the waiting polls, so that their runners try another node.

        A node that is cut off sees no new runs, and would hold its runners until their polls end.
        """
        for polls in self._polls.values():
            for poll in polls.values():
                if not poll.done.is_set():
                    poll.failed = True
                    poll.done.set()

    def close(self) -> None:
        """End all polls, so that the runners move to another node."""
        self._closed = True
        for polls in self._polls.values():
            for poll in polls.values():
                poll.done.set()
        if self._task is not None:
            self._task.cancel()
        self._stop_store_timer()

    @property
    def _searching(self) -> bool:
        return self._task is not None and not self._task.done()

    def _on_event(self, event: ChangeEvent) -> None:
        if isinstance(event, CommandsWaiting):
            self._idle.discard(event.namespace)
            if delay := self._search_delay(self._now(), before=0):
                asyncio.get_running_loop().call_later(delay, self._wake.set)
            else:
                self._wake.set()

    def _search_delay(self, at: Millis, *, before: Millis) -> float:
        """Return by how many seconds to postpone a search, so that announced runs start first."""
        ahead = (
            attempt.due_at - at for attempts in self._upcoming.values() for attempt in attempts
        )
        delays = (ms + QUIET_AFTER for ms in ahead if -QUIET_AFTER < ms <= before)
        return min(delays, default=0) / SECOND

    def _end_long_polls(self, next_scan: float) -> None:
        for polls in self._polls.values():
            for poll in polls.values():
                if poll.ends_by < next_scan:
                    poll.done.set()

    def _restart_store_timer(self) -> None:
        """Fail the polls unless this is called again in time. A slow search is not interrupted."""
        self._stop_store_timer()
        self._store_timer = asyncio.get_running_loop().call_later(STORE_TIMEOUT, self.fail_polls)

    def _stop_store_timer(self) -> None:
        if self._store_timer is not None:
            self._store_timer.cancel()

    async def _run_offer_loop(self) -> None:
        loop, next_scan = asyncio.get_running_loop(), 0.0
        self._restart_store_timer()
        while any(self._polls.values()):
            self._wake.clear()
            if scan_due := loop.time() >= next_scan:
                next_scan = loop.time() + SCAN_INTERVAL / SECOND
                self._idle.clear()
            try:
                for namespace in [name for name, polls in self._polls.items() if polls]:
                    if namespace not in self._idle:
                        await self._offer_waiting_runs(namespace)
                if scan_due:
                    await self._load_upcoming_runs()
                    for namespace in [name for name, polls in self._polls.items() if polls]:
                        await self._unconfirmed.refresh(namespace)
                        self._ask_about_unconfirmed_runs(self._polls[namespace].values())
                    self._restart_store_timer()
                    scan_at = self._now() + round((next_scan - loop.time()) * SECOND)
                    next_scan += self._search_delay(scan_at, before=QUIET_BEFORE)
                    self._end_long_polls(next_scan)
                await self._store_last_seen()
            except StoreError as error:  # The engine reports it.
                log.debug("runners.not_offered", error=str(error))
            except Exception:
                log.exception("runners.not_offered")
            with suppress(TimeoutError):
                async with asyncio.timeout_at(next_scan):
                    await self._wake.wait()
        self._stop_store_timer()
        self._idle.clear()

    async def _offer_waiting_runs(self, namespace: str) -> None:
        self._idle.add(namespace)  # First, so that an event during the search is not lost.
        if self._is_held():
            return
        waiting = await self._store.list_runs(namespace, Phase.WAITING, limit=MAX_LISTED)
        shared = await self._store.list_runs(
            namespace, Phase.RUNNING, worker=ALL_RUNNERS, limit=MAX_LISTED
        )
        incomplete = list(filter(command_runs.awaits_runner, shared))
        if not (waiting or incomplete):
            return
        self._idle.discard(namespace)
        running = shared
        # Only a runner that has half of its slots in use asks for no upcoming runs.
        if any(poll.capacity and not poll.max_upcoming for poll in self._polls[namespace].values()):
            running = await self._store.list_runs(namespace, Phase.RUNNING, limit=MAX_LISTED)
        registered: Sequence[Runner] = ()
        has_old = not all(own.runner.host.reads_outputs for own in self._polls[namespace].values())
        if has_old and any(run.job and run.job.spec.outputs for run in waiting):
            registered = await self._store.list_runners(namespace)
        self._offer_runs(namespace, [*incomplete, *waiting], running, registered)
        for run in incomplete:
            if command_runs.expire_unclaimed(run, self._now()) is not run:
                attempt = run.attempt
                await self._deferred.update(
                    attempt.execution_id, attempt.number, command_runs.expire_unclaimed
                )

    async def _load_upcoming_runs(self) -> None:
        if not self._announcing or self._is_held():
            return
        now = self._now()
        found = await self._store.upcoming_attempts(
            lane_for_key(CommandTarget.kind), after=now, until=now + LOOKAHEAD, limit=MAX_UPCOMING
        )
        self._upcoming = {}
        for attempt in found:
            self._upcoming.setdefault(attempt.job.namespace, []).append(attempt)
        self._forget_old_offers(now)
        for namespace, polls in self._polls.items():
            self._announce_upcoming_runs(namespace, polls.values())

    def _announce_upcoming_runs(self, namespace: str, polls: Iterable[Poll]) -> None:
        if namespace not in self._upcoming:
            return
        now, by_label = self._now(), _index_by_label(polls)
        for attempt in self._upcoming[namespace]:
            ref, target = run_id(attempt), attempt.job.spec.target
            if attempt.due_at > now and isinstance(target, CommandTarget):
                if target.same_runner or target.at_once:
                    continue  # Which host may take it is known only once its attempt is stored.
                able = [
                    poll
                    for poll in self._eligible_polls(ref, target, by_label)
                    if len(poll.upcoming) < poll.max_upcoming
                    and poll.runner.matches(target)
                    and poll.runner.allows(target)
                    and (poll.runner.host.reads_outputs or not attempt.job.spec.outputs)
                ]
                for poll in self._choose_polls(ref, target, able, attempt.due_at):
                    poll.upcoming.append(ref)

    def _offer_runs(
        self,
        namespace: str,
        runs: Sequence[DeferredRun],
        running: Sequence[DeferredRun],
        registered: Sequence[Runner],
    ) -> None:
        now, by_label = self._now(), _index_by_label(self._polls[namespace].values())
        self._forget_old_offers(now)
        in_use = Counter(
            (name, run.attempt.job_id)
            for run in running
            for name, progress in progress_by_runner(run).items()
            if progress.running
        )
        exclusive: dict[str, dict[str, DeferredRun]] = {}
        for run in (*running, *runs):
            if overlap_per_runner(run) is not Overlap.ALLOW:
                exclusive.setdefault(run.attempt.job_id, {})[run.execution.id] = run
        for run in runs:
            ref, target, job_id = run_id(run.attempt), command_target(run), run.attempt.job_id
            if target is None or not (candidates := self._eligible_polls(ref, target, by_label)):
                continue
            others = [
                other for key, other in exclusive.get(job_id, {}).items() if key != run.execution.id
            ]
            able = [
                poll
                for poll in candidates
                # A run of an exclusive job takes no slot beside another: it queues or is skipped.
                if (
                    job_id in exclusive
                    or poll.has_slot_for(job_id, in_use[poll.runner.name, job_id])
                )
                and is_worth_offering(run, poll.runner, others, now)
                and not leaves_to_newer_runner(run, poll.runner, registered, now)
            ]
            for poll in self._choose_polls(ref, target, able, now):
                poll.offers.append(ref)
                poll.offered_jobs[job_id] += 1

    def _ask_about_unconfirmed_runs(self, polls: Iterable[Poll]) -> None:
        for poll in polls:
            if claims := self._unconfirmed.pop(poll.runner):
                poll.unconfirmed |= claims
                poll.done.set()

    def _eligible_polls(
        self, ref: str, target: CommandTarget, by_label: dict[str, list[Poll]]
    ) -> list[Poll]:
        """Return the polls of runners that have spare capacity and were not yet offered a run."""
        if (ref, "") in self._offered:
            return []
        return [
            poll
            for poll in min((by_label.get(label, []) for label in target.runner), key=len)
            if poll.free_slots > 0 and (ref, poll.runner.name) not in self._offered
        ]

    def _choose_polls(
        self, ref: str, target: CommandTarget, able: list[Poll], at: Millis
    ) -> list[Poll]:
        """Offer a run to the runner with the most free slots, or to all with ``all_runners``."""
        if able and not target.all_runners:
            able = [max(able, key=lambda poll: poll.free_slots)]
        for poll in able:
            self._offered[ref, poll.runner.name if target.all_runners else ""] = at
            poll.done.set()
        return able

    def _forget_old_offers(self, now: Millis) -> None:
        self._offered = {
            key: at for key, at in self._offered.items() if -LOOKAHEAD <= now - at < SCAN_INTERVAL
        }

    async def _store_last_seen(self) -> None:
        waiting = any(polls and name not in self._idle for name, polls in self._polls.items())
        await self._presence.store_last_seen(runs_waiting=waiting)


def _index_by_label(polls: Iterable[Poll]) -> dict[str, list[Poll]]:
    """Group the unanswered polls by runner label; a runner's name counts as one of its labels."""
    by_label: dict[str, list[Poll]] = {}
    for poll in polls:
        if not poll.done.is_set():
            for label in {poll.runner.name, *poll.runner.labels}:
                by_label.setdefault(label, []).append(poll)
    return by_label
