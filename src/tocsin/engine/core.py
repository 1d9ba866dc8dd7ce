"""The parts of the engine that claim, call and record runs, and the events that wake them."""

from tocsin.cluster.bus import (
    Bus,
    CallsStarted,
    ChangeEvent,
    ExecutionsChanged,
    JobsChanged,
    WorkDue,
)
from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.engine.caller_port import Caller, WaitForSecrets
from tocsin.engine.claim_loops import DueClaimLoop, PrefetchLoop
from tocsin.engine.claim_recovery import ClaimReconciler
from tocsin.engine.claiming import Claimer
from tocsin.engine.clock import Clock
from tocsin.engine.deferred_start import DeferAttempts, DeferredAttemptStarter
from tocsin.engine.dispatch import Dispatcher
from tocsin.engine.exact_demand import ExactDemand
from tocsin.engine.fair_claims import FairClaimLoop
from tocsin.engine.idleness import Idleness
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.clock_rewind import ClockRewind
from tocsin.engine.maintenance.clock_sync import ClockSync
from tocsin.engine.maintenance.runner import TaskRunner
from tocsin.engine.maintenance_poller import WorkPoller
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.options import EngineOptions
from tocsin.engine.outcome_log import log_outcomes
from tocsin.engine.recorder import Recorder
from tocsin.engine.recorder_health import RecorderHealth
from tocsin.engine.result_queue import ResultQueue
from tocsin.engine.work_gate import WorkGate
from tocsin.store.port import Store  # noqa: TID251
from tocsin.store.port.maintenance import PendingWork

# Reading a member from its enum class is slow, so the code for every fire uses these aliases.
_PENDING, _CLAIMED, _SKIPPED = State.PENDING, State.CLAIMED, State.SKIPPED


class EngineCore:
    """Builds the parts that every run passes through. ``Engine`` starts and stops them.

    Each part gets only those before it. The ``lease`` and the ``gate`` are built first of all,
    because the ``caller`` and the services need them too.
    """

    def __init__(
        self,
        *,
        store: Store,
        caller: Caller,
        lease: Lease,
        gate: WorkGate,
        clock: Clock,
        bus: Bus,
        meter: EngineMetrics,
        options: EngineOptions,
        capabilities: frozenset[str] = frozenset(),
        defer_attempts: DeferAttempts | None = None,
        wait_for_secrets: WaitForSecrets | None = None,
    ) -> None:
        self.store = store
        self.lease = lease
        self.gate = gate
        self.clock = clock
        self.bus = bus
        self.meter = meter
        self.options = options
        idleness = self.idleness = Idleness(clock, options)
        exact_demand = ExactDemand(clock)
        results = ResultQueue(exact_demand)
        self.dispatcher = Dispatcher(
            caller=caller,
            results=results,
            lease=lease,
            clock=clock,
            bus=bus,
            node_name=options.node_name,
            max_claimed=options.max_claimed,
            max_in_flight=options.max_in_flight,
            max_per_lane=options.max_per_lane,
            max_per_job=options.max_per_job,
            capabilities=capabilities,
            hand_over=DeferredAttemptStarter(
                store=store,
                caller=caller,
                lease=lease,
                clock=clock,
                bus=bus,
                meter=meter,
                options=options,
                defer_attempts=defer_attempts,
            ).run,
            wait_for_secrets=wait_for_secrets,
        )
        self.recorder = Recorder(
            store=store,
            results=results,
            dispatcher=self.dispatcher,
            lease=lease,
            clock=clock,
            bus=bus,
            meter=meter,
        )
        self.recorder_health = RecorderHealth(self.recorder, clock)
        claimer = self.claimer = Claimer(
            store=store,
            dispatcher=self.dispatcher,
            lease=lease,
            allowed=gate.may_claim,
            exact_demand=exact_demand,
            clock=clock,
            bus=bus,
            meter=meter,
            horizon=options.horizon,
        )
        self.fire_exact = DueClaimLoop(claimer=claimer, idleness=idleness, poll=options.poll)
        self.fire = PrefetchLoop(
            claimer=claimer, idleness=idleness, poll=options.poll, exact=self.fire_exact
        )
        self.fire_fair = FairClaimLoop(claimer=claimer, store=store, poll=options.poll)
        self.claim_loops = (self.fire, self.fire_exact, self.fire_fair)
        self.reconciler = ClaimReconciler(
            store=store,
            claimer=claimer,
            idleness=idleness,
            interval=options.adopt_interval,
            poll=options.poll,
        )
        self.clock_sync = ClockSync(
            store=store, clock=clock, idleness=idleness, on_moved=self.dispatcher.on_clock_change
        )
        self.rewind = ClockRewind(store=store, claimer=claimer)
        self.poller = WorkPoller(
            store=store,
            clock=clock,
            meter=meter,
            idleness=idleness,
            interval=options.heartbeat_interval,
            on_result=self._on_poll,
        )
        self.task_runner = TaskRunner(
            poller=self.poller,
            gate=gate,
            idleness=idleness,
            clock=clock,
            meter=meter,
            on_revoked=self.dispatcher.on_revoked,
        )
        self.stop_listening = bus.listen(self._on_event)

    def set_held(self, is_held: bool) -> None:
        """Stop claiming and most maintenance, or resume them. Hold a node before it starts."""
        self.gate.update(is_held=is_held)
        if not is_held:
            self.wake()

    def wake(self) -> None:
        """Look for maintenance work and for due runs at once."""
        self.poller.wake()
        self._wake_claim_loops(self.clock.now())

    def problems(self) -> list[str]:
        """Return the reasons why this node is not ready; empty if it is ready."""
        found, health = self.firing_problems(), self.recorder_health
        if not found and health.stalled:
            return [f"no result has been stored for a minute: {health.reason}"]
        return found

    def is_disk_full(self) -> bool:
        """Return whether runs or their results fail for lack of space. A small write may work."""
        return any(loop.is_disk_full for loop in (self.fire, self.fire_exact, self.recorder))

    def firing_problems(self) -> list[str]:
        """Return the reasons why this node cannot run jobs."""
        found = []
        clock_problem = self.clock_sync.problem
        if clock_problem is not None:
            found.append(clock_problem)
        elif not self.lease.is_valid:
            found.append("this node holds no lease: the store did not respond in time")
        loop = max((self.fire, self.fire_exact), key=lambda loop: loop.stalled_for)
        if loop.stalled_for > max(5.0, 10 * self.options.poll / 1_000):
            reason = f": {loop.last_error}" if loop.last_error else "; see the log"
            found.append(f"the node has been unable to fetch due runs for over 5 s{reason}")
        return found

    def _on_poll(self, pending: PendingWork) -> None:
        self.claimer.note_store_users(pending)
        self.fire.note_idleness()
        self.fire_exact.note_idleness()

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
                    self.meter.record_deferred_results(event.executions)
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
