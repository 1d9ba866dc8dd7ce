"""Wiring and lifecycle of the engine's loops."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import Any

import structlog

from tocsin.cluster.bus import (
    Bus,
    CallsStarted,
    ChangeEvent,
    ExecutionsChanged,
    JobsChanged,
    WorkDue,
)
from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.domain.executions.model import State
from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import active_rules
from tocsin.domain.value import Json
from tocsin.engine.caller_port import Caller, WaitForSecrets
from tocsin.engine.claim_loops import DueClaimLoop, PrefetchLoop
from tocsin.engine.claim_recovery import ClaimReconciler
from tocsin.engine.claiming import Claimer
from tocsin.engine.clock import Clock
from tocsin.engine.deferred_start import DeferAttempts, DeferredAttemptStarter
from tocsin.engine.dispatch import Dispatcher
from tocsin.engine.fair_claims import FairClaimLoop
from tocsin.engine.idleness import Idleness
from tocsin.engine.lease import Lease
from tocsin.engine.loop import LoopBackoff, MaintenanceTask, run_periodically
from tocsin.engine.maintenance.alert_timers import AlertTimers, PauseCallback, ignore_pause_request
from tocsin.engine.maintenance.backfills import BackfillStarter
from tocsin.engine.maintenance.clock_rewind import ClockRewind
from tocsin.engine.maintenance.clock_sync import ClockSync
from tocsin.engine.maintenance.dead_node_rescue import MIN_FORWARD_JUMP, OrphanRescuer
from tocsin.engine.maintenance.deferred_timeouts import DeferredTimeouts
from tocsin.engine.maintenance.dependencies import DependencyChecker
from tocsin.engine.maintenance.format_upgrade import FormatUpgrade
from tocsin.engine.maintenance.heartbeat import Heartbeat
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector
from tocsin.engine.maintenance.monitor_deadlines import MonitorDeadlines
from tocsin.engine.maintenance.operations import OperationResumer
from tocsin.engine.maintenance.outbox import Outbox
from tocsin.engine.maintenance.reliability_counts import RollupUpdater
from tocsin.engine.maintenance.reliability_digests import DigestScheduler
from tocsin.engine.maintenance.retention import (
    AuditRetention,
    ExecutionRetention,
    MonitorRetention,
    repeat_until_done,
)
from tocsin.engine.maintenance.upcoming_fires import FireForecaster, ForecastListener
from tocsin.engine.maintenance.zone_rules import ZoneRulesSync
from tocsin.engine.maintenance_poller import WorkPoller
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.notifier_port import Notifier
from tocsin.engine.options import EngineOptions
from tocsin.engine.outcome_log import log_outcomes
from tocsin.engine.recorder import Recorder
from tocsin.engine.recorder_health import RecorderHealth
from tocsin.engine.shutdown import STORE_TIMEOUT, Shutdown
from tocsin.engine.work_gate import WorkGate
from tocsin.store.port import Node, Store  # noqa: TID251
from tocsin.store.port.maintenance import PendingWork

log = structlog.stdlib.get_logger("tocsin.engine")

# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_PENDING, _CLAIMED, _SKIPPED = State.PENDING, State.CLAIMED, State.SKIPPED


class Engine:
    """The scheduling engine, which runs due jobs from ``start()`` until ``stop()``."""

    def __init__(
        self,
        *,
        store: Store,
        caller: Caller,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        new_id: Callable[[], str],
        new_entry_id: Callable[[], str],
        options: EngineOptions,
        notifier: Notifier | None = None,
        pause: PauseCallback = ignore_pause_request,
        also: Sequence[MaintenanceTask] = (),
        on_forecast: ForecastListener | None = None,
        capabilities: frozenset[str] = frozenset(),
        defer_attempts: DeferAttempts | None = None,
        wait_for_secrets: WaitForSecrets | None = None,
    ) -> None:
        """Build the engine's loops; ``also`` lists additional maintenance tasks.

        Without a ``notifier``, sending alerts is left to other processes.
        """
        self._store = store
        self._clock = clock
        self._bus = bus
        self._options = options
        self._new_id = new_id
        self._meter = meter
        self._started_at: Millis | None = None
        self._stopping = False
        self.published: dict[str, Callable[[], Json]] = {}
        """Functions, by name, whose results the node adds to the status that it publishes."""
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self.lease = Lease(clock=clock, ttl=options.lease_ttl)
        self.idleness = Idleness(clock, options)
        self.recorder = Recorder(store=store, lease=self.lease, clock=clock, bus=bus, meter=meter)
        self.recorder_health = RecorderHealth(self.recorder, clock)
        self._backoffs: dict[str, LoopBackoff] = {}
        self.dispatcher = Dispatcher(
            caller=caller,
            results=self.recorder,
            lease=self.lease,
            clock=clock,
            bus=bus,
            node_name=options.node_name,
            max_held=options.max_held,
            max_in_flight=options.max_in_flight,
            max_per_lane=options.max_per_lane,
            max_per_job=options.max_per_job,
            capabilities=capabilities,
            hand_over=DeferredAttemptStarter(
                store=store,
                caller=caller,
                lease=self.lease,
                clock=clock,
                bus=bus,
                meter=meter,
                options=options,
                defer_attempts=defer_attempts,
            ).run,
            wait_for_secrets=wait_for_secrets,
        )
        claimer = self.claimer = Claimer(
            store=store,
            dispatcher=self.dispatcher,
            lease=self.lease,
            clock=clock,
            bus=bus,
            meter=meter,
            horizon=options.horizon,
        )
        self._gate = WorkGate(claimer.allowed)
        self.fire_exact = DueClaimLoop(claimer=claimer, poll=options.poll)
        self.fire = PrefetchLoop(claimer=claimer, poll=options.poll, exact=self.fire_exact)
        self.fire_fair = FairClaimLoop(claimer=claimer, store=store, poll=options.poll)
        self._claim_loops = (self.fire, self.fire_exact, self.fire_fair)
        self.reconciler = ClaimReconciler(
            store=store,
            claimer=claimer,
            interval=options.adopt_interval,
            poll=options.poll,
        )
        self.clock_sync = ClockSync(
            store=store, clock=clock, on_moved=self.dispatcher.on_clock_change
        )
        self.heartbeat = Heartbeat(
            store=store,
            lease=self.lease,
            dispatcher=self.dispatcher,
            clock=clock,
            clock_sync=self.clock_sync,
            ttl=options.lease_ttl,
            interval=options.heartbeat_interval,
            introduce=self._describe_node,
        )
        self.poller = WorkPoller(
            store=store, clock=clock, meter=meter, interval=options.heartbeat_interval
        )
        self.upgrade = FormatUpgrade(store)
        self.rescue = OrphanRescuer(
            store=store,
            lease=self.lease,
            clock=clock,
            bus=bus,
            meter=meter,
            interval=options.heartbeat_interval,
            horizon=options.horizon,
            pending_work=self.poller.latest_result,
        )
        self.zones = ZoneRulesSync(
            store=store, incarnation=lambda: self.lease.incarnation, since=clock.now()
        )
        self.rewind = ClockRewind(store=store, claimer=claimer)
        trusts = self.rewind.is_plausible_time
        self.retention = ExecutionRetention(
            store=store,
            keep=options.retention,
            keep_successes=options.success_retention,
            visit_interval=60 * options.retention_interval,
            stored=lambda: self.recorder.stored,
            trusts=trusts,
        )
        self.rollups = RollupUpdater(
            store=store,
            keep=options.retention,
            monitor_keep=options.monitor_retention,
            trusts=trusts,
        )
        self.digests = DigestScheduler(store=store, clock=clock, timezone=options.timezone)
        self.audit_retention = AuditRetention(
            store=store, keep=options.audit_retention, new_id=new_entry_id, trusts=trusts
        )
        self.monitor_deadlines = MonitorDeadlines(store=store, clock=clock)
        self.alert_timers = AlertTimers(store=store, clock=clock, pause=pause)
        self.overruns = OverrunDetector(
            store=store,
            calls=self.dispatcher.running_calls,
            policies=lambda: self.alert_timers.policies,
        )
        self.deferred_timeouts = DeferredTimeouts(store=store, clock=clock, bus=bus)
        self.backfills = BackfillStarter(store=store, clock=clock, bus=bus)
        self.operations = OperationResumer(
            store=store, now=clock.now, bus=bus, wake=self.poller.wake
        )
        self.dependencies = DependencyChecker(
            store=store, clock=clock, bus=bus, meter=meter, wake=self.poller.wake
        )
        self.outbox = (
            None
            if notifier is None
            else Outbox(
                store=store,
                clock=clock,
                notifier=notifier,
                new_id=new_entry_id,
                public_url=options.public_url,
                timezone=options.timezone,
            )
        )
        self.monitor_retention = MonitorRetention(
            store=store, keep=options.monitor_retention, trusts=trusts
        )
        self.poller.on_result, self.poller.align = self._on_poll, self.idleness.align
        self.fire.on_work = self.fire_exact.on_work = self.idleness.end
        self.reconciler.is_idle = self.clock_sync.is_idle = self.idleness.is_idle
        self.recorder.forget = self.dispatcher.drop_claims
        self.recorder.prefers_small_batches = self.fire_exact.expects_claims
        self.recorder.store_step = lambda: self.dispatcher.pace.store_step
        self.dispatcher.capacity.results_behind = self.recorder.is_behind
        self.recorder.on_backlog = self.dispatcher.backlog.note_results
        self.recorder.yielding = lambda: self.dispatcher.yielding
        claimer.on_unconfirmed = self.dispatcher.on_stray = self.reconciler.wake
        for revocable in (self.recorder, *self._claim_loops, self.reconciler):
            revocable.on_revoked = self._on_revoked
        self._maintenance = [*self._maintenance_tasks(), *also]
        if on_forecast is not None:
            forecast = FireForecaster(
                store=store,
                listener=on_forecast,
                next_due=claimer.next_due,
                load=lambda: self.dispatcher.pace.load,
                options=options,
            )
            self._maintenance.append(
                MaintenanceTask(name="forecast", has_work=forecast.has_work, step=forecast.step)
            )
        self._unsubscribe = bus.listen(self._on_event)

    def add_tasks(self, tasks: Sequence[MaintenanceTask]) -> None:
        """Add maintenance tasks that need the engine itself, before it starts."""
        self._maintenance += tasks

    def _maintenance_tasks(self) -> Sequence[MaintenanceTask]:
        options = self._options
        beat = options.heartbeat_interval / 1_000
        cleanup = options.retention_interval / 1_000
        tasks = [
            MaintenanceTask(
                name="heartbeat",
                interval=beat,
                step=self.heartbeat.step,
                during_shutdown=True,
                on_followers=True,
                while_held=True,
            ),
            MaintenanceTask(
                name="rescue", interval=lambda: self.rescue.next_check_delay, step=self.rescue.step
            ),
            MaintenanceTask(name="upgrade", has_work=self.upgrade.has_work, step=self.upgrade.step),
            MaintenanceTask(name="rewind", interval=beat, step=self.rewind.step),
            MaintenanceTask(
                name="zones",
                has_work=self.zones.has_work,
                step=self.zones.step,
                on_followers=True,
                while_held=True,
            ),
            MaintenanceTask(
                name="silence",
                has_work=self.monitor_deadlines.has_work,
                step=self.monitor_deadlines.step,
            ),
            MaintenanceTask(
                name="alarm", has_work=self.alert_timers.has_work, step=self.alert_timers.step
            ),
            MaintenanceTask(
                name="overruns",
                has_work=lambda *_: self.dispatcher.in_flight > 0,
                step=self.overruns.step,
            ),
            MaintenanceTask(
                name="deferred",
                has_work=self.deferred_timeouts.has_work,
                step=self.deferred_timeouts.step,
            ),
            MaintenanceTask(
                name="backfills", has_work=self.backfills.has_work, step=self.backfills.step
            ),
            MaintenanceTask(
                name="dependencies",
                has_work=self.dependencies.has_work,
                step=self.dependencies.step,
            ),
            MaintenanceTask(
                name="operations",
                has_work=lambda pending, _: pending.operations and self._clock.ready,
                step=self.operations.step,
                while_held=True,
            ),
            MaintenanceTask(
                name="retention",
                interval=lambda: min(cleanup, 1.0) if self.retention.is_behind else cleanup,
                step=self._expire_executions,
            ),
            MaintenanceTask(name="reorganize", interval=cleanup, step=self._reorganize),
            MaintenanceTask(name="reports", interval=cleanup, step=self.monitor_retention.step),
            MaintenanceTask(name="audit", interval=cleanup, step=self.audit_retention.step),
            MaintenanceTask(name="digests", has_work=self.digests.has_work, step=self.digests.step),
        ]
        if self.outbox is not None:
            tasks.append(
                MaintenanceTask(name="outbox", has_work=self.outbox.has_work, step=self.outbox.step)
            )
        if self.clock_sync.is_needed:
            # Comparing clocks can take several tries. It has its own task, so that it never delays
            # the renewal of the lease.
            tasks.append(
                MaintenanceTask(
                    name="clock",
                    interval=beat,
                    step=self.clock_sync.step_unless_idle,
                    during_shutdown=True,
                    on_followers=True,
                    while_held=True,
                )
            )
        return tasks

    async def _reorganize(self, now: Millis) -> None:
        await self._store.delete_abandoned_batches(now)
        if self._clock.ready and self.rewind.is_plausible_time(now):
            await repeat_until_done(lambda: self._store.review_undone(now=now))
        await repeat_until_done(self._store.reorganize)

    async def _expire_executions(self, now: Millis) -> None:
        """Count executions for reliability reports, then delete the expired ones."""
        if not self._clock.ready:
            return
        try:
            await self.rollups.step(now)
        except StoreUnavailable:
            # The database is down, and the step is retried soon. Delete nothing until the history
            # has been counted.
            raise
        except Exception:
            # Counting may fail for good. Delete expired history anyway, or the disk would fill up.
            await self.retention.step(now)
            raise
        await self.retention.step(now)

    async def start(self) -> None:
        """Register the node and start all loops, which retry if the store is unavailable."""
        with contextlib.suppress(StoreError):
            await self.heartbeat.step(self._clock.now())
            # Load the store's time zone rules before anything is planned.
            await self.zones.step(self._clock.now())
        if self._stopping:
            return
        loops = {
            **{loop.name: loop.run for loop in self._claim_loops},
            "adopt": self.reconciler.run,
            "recorder": self.recorder.run,
            **{task.name: self._build_maintenance_loop(task) for task in self._maintenance},
            "lookout": self.poller.run,
        }
        self._tasks = {name: asyncio.create_task(run(), name=name) for name, run in loops.items()}

    def _build_maintenance_loop(
        self, task: MaintenanceTask
    ) -> Callable[[], Coroutine[Any, Any, None]]:
        async def step() -> None:
            if task.has_work is not None:
                await self.poller.wait_for_work(task.has_work)
            await self._gate.wait_for_turn(task)
            await task.step(self._clock.now())

        backoff = self._backoffs[task.name] = LoopBackoff(task.name, self._meter)
        return lambda: run_periodically(
            task.interval, step, backoff, on_revoked=self._on_revoked, align=self.idleness.align
        )

    @property
    def is_leader(self) -> bool:
        """Whether this node claims work and runs all maintenance, unless it ``is_held``.

        This is false on the followers of a replicated cluster, and on an embedded node without jobs
        of its own while it leaves the work to other nodes.
        """
        return self._gate.is_leader

    @property
    def is_held(self) -> bool:
        """Whether the database was restored, and waits for its release."""
        return self._gate.is_held

    def set_held(self, is_held: bool) -> None:
        """Stop claiming and most maintenance, or resume them. Hold a node before it starts."""
        self._gate.update(is_held=is_held)
        if not is_held:
            self.poller.wake()
            self._wake_claim_loops(self._clock.now())

    def task_error(self, name: str) -> str:
        """Return the current error of a maintenance task; empty if none, or on a follower."""
        return self._backoffs[name].failure if self.is_leader and name in self._backoffs else ""

    def become_follower(self) -> None:
        """Become a follower: stop claiming and leader-only maintenance, but run existing claims."""
        self._gate.update(is_leader=False)

    async def become_leader(self) -> None:
        """Become the leader: resume claiming and maintenance, using this node's clock."""
        before = self._clock.now()
        if abs(await self.clock_sync.step(before) - before) >= MIN_FORWARD_JUMP:
            self.lease.postpone_revocations()
        await self.zones.load_newer_rules()
        self.rewind.clear_cache()
        self.monitor_deadlines.clear_cache()
        self._gate.update(is_leader=True)
        self.poller.wake()
        self._wake_claim_loops(self._clock.now())

    async def stop_alerts(self) -> None:
        """Stop sending new alerts and finish those in progress, before giving up leadership."""
        if self.outbox is not None:
            await _cancel_task(self._tasks["outbox"])
            await self.outbox.finish(STORE_TIMEOUT)

    async def stop(self, drain: Callable[[], Awaitable[None]] | None = None) -> None:
        """Stop claiming, release unstarted claims, finish and record calls, and deregister.

        Waits up to ``shutdown_grace`` for calls, and another ``STORE_TIMEOUT`` for the store, so an
        unavailable store cannot block shutdown. Unrecorded executions are recovered later. The
        ``drain`` callback waits, without a time limit, for calls that cannot be interrupted.
        """
        self._stopping = True
        shutdown = Shutdown(
            store=self._store,
            claimer=self.claimer,
            recorder=self.recorder,
            bus=self._bus,
            options=self._options,
        )
        tasks = self._tasks
        if tasks:
            # Let claim requests finish: a cancelled one could commit without being buffered.
            for loop in self._claim_loops:
                loop.stop()
            claims = [tasks[loop.name] for loop in self._claim_loops]
            await asyncio.wait(claims, timeout=self._options.lease_ttl / 1_000)
        lasting = {"recorder", *(task.name for task in self._maintenance if task.during_shutdown)}
        for name, task in tasks.items():
            if name not in lasting:
                await _cancel_task(task)
        await shutdown.drain_and_record(drain)
        for task in tasks.values():
            await _cancel_task(task)
        if self.outbox is not None:
            await self.outbox.finish(min(STORE_TIMEOUT, shutdown.time_left))
        await shutdown.deregister()
        self.lease.mark_lost()
        self._unsubscribe()

    def problems(self) -> list[str]:
        """Return the reasons why this node is not ready; empty if it is ready."""
        found, health = self.firing_problems(), self.recorder_health
        if not found and health.stalled:
            return [f"no result has been stored for a minute: {health.reason}"]
        return found

    def firing_problems(self) -> list[str]:
        """Return the reasons why this node cannot run jobs."""
        found = []
        clock_problem = self.clock_sync.problem
        if clock_problem is not None:
            found.append(clock_problem)
        elif not self.lease.held:
            found.append("this node holds no lease: the store did not respond in time")
        loop = min((self.fire, self.fire_exact), key=lambda loop: loop.last_step)
        silent = self._clock.monotonic() - loop.last_step
        if silent > max(5.0, 10 * self._options.poll / 1_000):
            reason = f": {loop.last_error}" if loop.last_error else "; see the log"
            found.append(f"the node has been unable to fetch due runs for over 5 s{reason}")
        return found

    def _describe_node(self, now: Millis) -> Node:
        if self._started_at is None:
            self._started_at = now
        return Node(
            incarnation=self._new_id(),
            name=self._options.node_name,
            address=self._options.address,
            version=self._options.version,
            started_at=self._started_at,
            heartbeat_at=now,
            lease_until=now + self._options.lease_ttl,
            load={
                "held": self.dispatcher.buffered_count,
                "max_held": self._options.max_held,
                "in_flight": self.dispatcher.in_flight,
                "max_in_flight": self._options.max_in_flight,
                "waiting_results": self.recorder.waiting,
                "clock_set_back_ms": self.rewind.last_backward_jump,
                "zone_rules": active_rules().version,
                "format": FORMAT,
                "capabilities": [*sorted(self.dispatcher.capabilities)],
                **self.clock_sync.heartbeat_fields,
                **{name: value() for name, value in self.published.items()},
            },
        )

    def _on_revoked(self, incarnation: str) -> None:
        """Drop all claims and results after losing the lease; the next heartbeat re-registers."""
        if incarnation != self.lease.incarnation:
            # The loss of that lease has been handled, and the node may already have a new one.
            return
        log.error(
            "lease.lost",
            incarnation=incarnation,
            held=self.dispatcher.buffered_count,
            remedy="other nodes take over its claims; this node rejoins",
        )
        self.lease.mark_lost()
        self.dispatcher.abort_all()
        self.recorder.clear()

    def _on_poll(self, pending: PendingWork, began_at: float) -> None:
        self.claimer.note_store_users(pending)
        self.idleness.note_poll(pending, began_at)
        for loop in (self.fire, self.fire_exact):
            loop.note_idleness(self.idleness.is_idle())

    def _wake_claim_loops(self, due_at: Millis) -> None:
        self.fire.notify_due(due_at)
        self.fire_exact.notify_due(due_at)

    def _on_event(self, event: ChangeEvent) -> None:
        # This event comes for every call and needs no action, so return before the slower `match`.
        if isinstance(event, CallsStarted):
            return
        match event:
            case JobsChanged():
                if event.change not in {"created", "completed"}:
                    self.dispatcher.on_jobs_changed(event.jobs)
                if event.due_at is not None:
                    self._wake_claim_loops(event.due_at)
                    self.fire_fair.notify_jobs(event.jobs, event.due_at)
            case ExecutionsChanged():
                self.fire_fair.notify_executions(event.executions)
                if event.deferred:
                    self._meter.record_deferred_results(event.executions)
                    log_outcomes(event.executions)
                # Wake the claim loops for pending runs, and drop the claims of runs that have ended
                # elsewhere. The claims of this node's own results are gone already.
                ended = []
                for execution in event.executions:
                    state = execution.state
                    if state is _PENDING:
                        due_at = execution.available_at or execution.due
                        if self.claimer.pools_waiting:
                            # While it waits for its retry, another run can have its pool slot.
                            self.fire_exact.notify_due(execution.due)
                        (self.fire_exact if execution.exact else self.fire).notify_due(due_at)
                        continue
                    if state is _CLAIMED:
                        continue
                    ended.append(execution.id)
                    if execution.exact and state is not _SKIPPED:
                        # The job's next queued execution may now start.
                        self.fire_exact.notify_due(execution.due)
                if ended:
                    self.dispatcher.abort(ended)
            case WorkDue(at=at):
                self._wake_claim_loops(at)
                self.fire_fair.notify_due(at)
            case _:
                pass


async def _cancel_task(task: asyncio.Task[None]) -> None:
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task
