"""The list of the engine's maintenance tasks."""

from collections.abc import Callable, Sequence

from tocsin.engine.core import EngineCore
from tocsin.engine.loop import MaintenanceTask
from tocsin.engine.maintenance.alert_timers import AlertTimers, PauseCallback
from tocsin.engine.maintenance.backfills import BackfillStarter
from tocsin.engine.maintenance.dead_node_rescue import OrphanRescuer
from tocsin.engine.maintenance.deferred_timeouts import DeferredTimeouts
from tocsin.engine.maintenance.dependencies import DependencyChecker
from tocsin.engine.maintenance.format_upgrade import FormatUpgrade
from tocsin.engine.maintenance.heartbeat import Heartbeat
from tocsin.engine.maintenance.housekeeping import Housekeeping
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector
from tocsin.engine.maintenance.monitor_deadlines import ListFailingQueues, MonitorDeadlines
from tocsin.engine.maintenance.operations import OperationResumer
from tocsin.engine.maintenance.outbox import Outbox
from tocsin.engine.maintenance.reliability_digests import DigestScheduler
from tocsin.engine.maintenance.retention import (
    AuditRetention,
    MonitorRetention,
)
from tocsin.engine.maintenance.upcoming_fires import FireForecaster, ForecastListener
from tocsin.engine.maintenance.zone_rules import ZoneRulesSync
from tocsin.engine.node_status import NodeStatus
from tocsin.engine.notifier_port import Notifier
from tocsin.store.port.dependencies import DependencyChanges


class Maintenance:
    """Builds the maintenance ``tasks``; ``also`` lists those of the other layers.

    Without a ``notifier``, sending alerts is left to other processes.
    """

    def __init__(
        self,
        core: EngineCore,
        *,
        status: NodeStatus,
        new_entry_id: Callable[[], str],
        pause: PauseCallback,
        notifier: Notifier | None = None,
        on_forecast: ForecastListener | None = None,
        list_failing_queues: ListFailingQueues | None = None,
        also: Sequence[MaintenanceTask] = (),
    ) -> None:
        store, clock, bus, meter = core.store, core.clock, core.bus, core.meter
        options, trusts = core.options, core.rewind.is_plausible_time
        self.heartbeat = Heartbeat(
            store=store,
            lease=core.lease,
            dispatcher=core.dispatcher,
            clock=clock,
            clock_sync=core.clock_sync,
            ttl=options.lease_ttl,
            interval=options.heartbeat_interval,
            introduce=status.describe,
        )
        rescue = OrphanRescuer(
            store=store,
            lease=core.lease,
            clock=clock,
            bus=bus,
            meter=meter,
            interval=options.heartbeat_interval,
            horizon=options.horizon,
            pending_work=core.poller.latest_result,
        )
        upgrade = FormatUpgrade(store)
        self.zones = ZoneRulesSync(
            store=store, incarnation=lambda: core.lease.incarnation, since=clock.now()
        )
        self.monitor_deadlines = MonitorDeadlines(
            store=store, clock=clock, list_failing_queues=list_failing_queues
        )
        self.alert_timers = AlertTimers(store=store, clock=clock, pause=pause)
        overruns = OverrunDetector(
            store=store,
            calls=core.dispatcher.running_calls,
            policies=lambda: self.alert_timers.policies,
        )
        deferred_timeouts = DeferredTimeouts(
            store=store, clock=clock, bus=bus, script_advice=options.script_advice
        )
        backfills = BackfillStarter(store=store, clock=clock, bus=bus)

        def start_backfills(changes: DependencyChanges) -> None:
            if changes.has_woken_backfills:  # Even an early poll would slow each step of a chain.
                core.poller.release(backfills.has_work)

        store.add_dependency_listener(start_backfills)
        dependencies = DependencyChecker(
            store=store, clock=clock, bus=bus, meter=meter, wake=core.poller.wake
        )
        operations = OperationResumer(store=store, now=clock.now, bus=bus, wake=core.poller.wake)
        housekeeping = Housekeeping(core)
        monitor_retention = MonitorRetention(
            store=store, keep=options.monitor_retention, trusts=trusts
        )
        audit_retention = AuditRetention(
            store=store, keep=options.audit_retention, new_id=new_entry_id, trusts=trusts
        )
        digests = DigestScheduler(store=store, clock=clock, timezone=options.timezone)
        beat = options.heartbeat_interval / 1_000
        cleanup = options.retention_interval / 1_000
        self.tasks = [
            MaintenanceTask(
                name="heartbeat",
                interval=beat,
                step=self.heartbeat.step,
                during_shutdown=True,
                on_followers=True,
                while_held=True,
            ),
            MaintenanceTask(
                name="rescue", interval=lambda: rescue.next_check_delay, step=rescue.step
            ),
            MaintenanceTask(name="upgrade", has_work=upgrade.has_work, step=upgrade.step),
            MaintenanceTask(name="rewind", interval=beat, step=core.rewind.step),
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
                has_work=lambda *_: core.dispatcher.in_flight > 0,
                step=overruns.step,
            ),
            MaintenanceTask(
                name="deferred",
                has_work=deferred_timeouts.has_work,
                step=deferred_timeouts.step,
            ),
            MaintenanceTask(name="backfills", has_work=backfills.has_work, step=backfills.step),
            MaintenanceTask(
                name="dependencies",
                has_work=dependencies.has_work,
                step=dependencies.step,
            ),
            MaintenanceTask(
                name="operations",
                has_work=lambda pending, _: pending.operations and clock.ready,
                step=operations.step,
                while_held=True,
            ),
            MaintenanceTask(
                name="retention",
                interval=housekeeping.next_expiry_delay,
                step=housekeeping.expire_executions,
            ),
            MaintenanceTask(name="reorganize", interval=cleanup, step=housekeeping.reorganize),
            MaintenanceTask(name="reports", interval=cleanup, step=monitor_retention.step),
            MaintenanceTask(name="audit", interval=cleanup, step=audit_retention.step),
            MaintenanceTask(name="digests", has_work=digests.has_work, step=digests.step),
        ]
        self.outbox: Outbox | None = None
        if notifier is not None:
            self.outbox = Outbox(
                store=store,
                clock=clock,
                notifier=notifier,
                new_id=new_entry_id,
                public_url=options.public_url,
                timezone=options.timezone,
            )
            self.tasks.append(
                MaintenanceTask(name="outbox", has_work=self.outbox.has_work, step=self.outbox.step)
            )
        if core.clock_sync.is_needed:
            # Comparing clocks can take several tries. It has its own task, so that it never delays
            # the renewal of the lease.
            self.tasks.append(
                MaintenanceTask(
                    name="clock",
                    interval=beat,
                    step=core.clock_sync.step_unless_idle,
                    during_shutdown=True,
                    on_followers=True,
                    while_held=True,
                )
            )
        self.tasks += also
        if on_forecast is not None:
            forecast = FireForecaster(
                store=store,
                listener=on_forecast,
                next_due=core.claimer.next_due,
                load=lambda: core.dispatcher.pace.load,
                options=options,
            )
            self.tasks.append(
                MaintenanceTask(name="forecast", has_work=forecast.has_work, step=forecast.step)
            )
