"""Assembly of a node's components from its settings."""

import asyncio
import contextlib
import socket
import uuid
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from importlib.metadata import version as installed_version
from pathlib import Path
from typing import TYPE_CHECKING

import structlog
from fastapi import FastAPI
from starlette.types import ASGIApp

from tocsin.api.app import create_api
from tocsin.api.auth.authenticator import KeyAuthenticator
from tocsin.api.auth.failure_limiter import AuthFailureLimiter
from tocsin.api.auth.loopback import LoopbackAuthenticator
from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.api.auth.rate_limit_middleware import key_limit_lookup
from tocsin.api.context import ApiContext, BodyLimits
from tocsin.api.events.log import EventLog
from tocsin.api.hooks.failures import FailedDeliveryMiddleware
from tocsin.api.server.request_metrics import MetricsMiddleware
from tocsin.api.server.route_labels import RouteLabels
from tocsin.api.site.ui import reserved_segments
from tocsin.channels.registry import describe_kinds
from tocsin.cluster.bus import Bus
from tocsin.delivery.executors.base import Executor
from tocsin.delivery.preview import preview_request
from tocsin.domain.access.keys import Rate
from tocsin.domain.access.permissions import ALL_NAMESPACES, DEFAULT_NAMESPACE
from tocsin.domain.alerts.grouping import JobPauseRequest
from tocsin.domain.components.lost_nodes import STAYS
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import Conflict, NotFound, StoreError, StoreUnavailable
from tocsin.domain.executions.model import Attempt
from tocsin.domain.restores.model import HELD
from tocsin.domain.schedule.zones import active_rules
from tocsin.domain.secrets.references import SIGNING
from tocsin.engine.clock import Clock, SharedClock
from tocsin.engine.engine import Engine
from tocsin.engine.loop import MaintenanceTask
from tocsin.engine.maintenance.components import ComponentWatcher
from tocsin.engine.maintenance.silent_sources import SilentSources
from tocsin.node import databases
from tocsin.node.components import add_background_checks, add_checks
from tocsin.node.demo import DemoReporter, prepare_demo
from tocsin.node.first_key import create_key_directly, ensure_first_key
from tocsin.node.listening import find_public_url_problem, link_base, replace_wildcard
from tocsin.node.local_runner import run_local_runner
from tocsin.node.open_files import fit_to_open_files
from tocsin.node.options import engine_options, job_defaults, worker_limits
from tocsin.node.outbound import OutboundComponents
from tocsin.node.peer_events import PeerEvents
from tocsin.node.processes.role import ProcessRole, SupervisorLink
from tocsin.node.processes.siblings import SiblingTransport
from tocsin.node.recovery import release_directly, reset_directly
from tocsin.node.replication.callbacks import NodeHooks
from tocsin.node.restores.hold import Hold
from tocsin.node.serving import build_compat_config, check_readiness, make_server
from tocsin.node.setting_checks import split_commas
from tocsin.node.settings import Settings
from tocsin.node.sso import make_sso
from tocsin.node.telemetry import Telemetry
from tocsin.node.tls import ServerTls
from tocsin.services.access.authentication import SignInService
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import ChannelDependencies, Services, make_services
from tocsin.services.hooks.failures import FailedDeliveries
from tocsin.services.jobs.one_off_expiry import JobExpiry
from tocsin.services.jobs.timed_pauses import JobResumer
from tocsin.services.secrets.cache import Vault
from tocsin.services.stats.cluster import ClusterService
from tocsin.services.stats.store_probe import StoreProbe
from tocsin.services.workers.pool import WorkerPool
from tocsin.store.migrations import HEAD as SCHEMA_REVISION
from tocsin.store.port import Claim, StorageLimits, Store  # noqa: TID251
from tocsin.telemetry.metrics import Metrics

if TYPE_CHECKING:
    from tocsin.node.replication.participant import ClusterParticipant

log = structlog.stdlib.get_logger("tocsin")

UI = Path(__file__).parent.parent / "ui" / "static"
"""The built web UI, from ``make ui`` or the wheel."""


class Node:
    """All components of one server process.

    ``cluster`` is the cluster's id, which prefixes Redis keys. An embedding program passes
    ``executors`` to create its own executors, and ``alias`` to route a URL prefix to one of them.
    """

    def __init__(
        self,
        settings: Settings,
        store: Store,
        url: str,
        clock: Clock,
        role: ProcessRole | None,
        *,
        cluster: str | None,
        alias: tuple[str, str] | None = None,
        executors: Callable[[Vault], Sequence[Executor]] = lambda _: (),
        participant: "ClusterParticipant | None" = None,
    ) -> None:
        self._configured = settings
        self._settings = settings = fit_to_open_files(settings)
        self._participant = participant
        self._role = role
        self._supervisor = None if role is None else SupervisorLink(role)
        self._siblings = None if role is None else SiblingTransport(role)
        self._store = store
        self._store_probe = StoreProbe(store)
        self._url = url
        self._clock = clock
        self._stopping = asyncio.Event()
        self.started = asyncio.Event()
        self._orphaned = self._initialized = False
        self._version = installed_version("tocsin")
        self._bus = Bus()
        self._out = OutboundComponents(
            settings,
            store,
            url,
            clock,
            version=self._version,
            alias=alias,
            executors=executors,
            may_send=lambda: self.engine.lease.held,
        )
        self._metrics = Metrics(version=self._version, node=settings.node_name)
        self._telemetry = Telemetry(settings, self._bus, self._metrics, version=self._version)
        self._sign_in = SignInService(
            store=store,
            now=clock.now,
            new_id=Uuid7(clock.now),
            lifetime=settings.session_lifetime,
            accepts_passwords=settings.accepts_passwords,
            requires_second_factor=settings.require_second_factor,
        )
        self._sso = make_sso(settings, self._sign_in, clock)
        self._rate = parse_rate(settings.rate_limit)
        self._rates = RateCounters(redis=settings.redis, prefix=f"tocsin:{cluster}")
        self._services = self._make_services()
        resumer = JobResumer(store=store, jobs=self._services.jobs)
        self.components = ComponentWatcher(store=store, clock=clock)
        failed = self._failed_deliveries = FailedDeliveries(store, settings.node_name)
        self.components.node_checks.append(failed.check)
        self.engine = Engine(
            store=store,
            caller=self._out.router,
            capabilities=self._out.router.capabilities,
            wait_for_secrets=self._out.secret_gate.wait_for,
            clock=clock,
            bus=self._bus,
            meter=self._metrics,
            new_id=lambda: str(uuid.uuid4()),
            new_entry_id=Uuid7(clock.now),
            options=engine_options(settings, url, self._version),
            notifier=self._telemetry.trace_notifications(self._out.notifier),
            pause=self._pause_job_for_alert_rule,
            on_forecast=self._out.on_forecast,
            defer_attempts=self._services.command_runs.early_takes.defer_attempts,
            also=[
                MaintenanceTask(name="resume", has_work=resumer.has_work, step=resumer.step),
                MaintenanceTask(
                    name="failed_deliveries",
                    interval=1.0,
                    has_work=failed.has_work,
                    step=failed.step,
                    on_followers=True,
                    while_held=True,
                ),
                *self._job_expiry_tasks(),
                *self._demo_tasks(),
                self.components.maintenance_task(),
                *add_background_checks(
                    self.components, self._configured, store=store, now=clock.now, out=self._out
                ),
                SilentSources(store=store, clock=clock).maintenance_task(),
                *self._out.maintenance_tasks(
                    lambda: self.engine.problems(),  # noqa: PLW0108  # not made yet
                    lambda: self._services,
                    outage=self._describe_outage,
                    first=role is None or role.does_initial_setup,
                ),
            ],
        )
        self._hold = Hold(
            engine=self.engine,
            store=store,
            restores=self._services.restores,
            reminders=self._out.make_hold_reminders(),
        )
        self.engine.add_tasks(self._hold.maintenance_tasks())
        store.set_alert_listener(self.engine.poller.wake)
        self._bind_engine_metrics()
        self._events = EventLog(
            self._bus, incarnation=uuid.uuid4().hex[:8], capacity=settings.events_kept
        )
        self._peer_events = PeerEvents(
            settings,
            bus=self._bus,
            events=self._events,
            read_jobs=store.get_jobs,
            own=lambda: self.engine.lease.incarnation,
            claims_alone=lambda: participant is not None and participant.replica.status.is_leader,
            direct=participant or self._siblings,
            cluster=cluster,
        )
        self._tls = (
            None
            if settings.tls_cert is None or settings.tls_key is None
            else ServerTls(settings.tls_cert, settings.tls_key)
        )
        add_checks(
            self.components,
            settings,
            store=store,
            now=clock.now,
            engine=self.engine,
            out=self._out,
            tls=self._tls,
            membership=None if participant is None else participant.members,
            demo=self._services.demo,
        )
        # Only nodes on PostgreSQL form a cluster by their leases. An embedded node (which has an
        # alias) comes and goes with its application's processes.
        if alias is None and databases.database_kind(settings.database) == "postgresql":
            self.engine.published[STAYS] = lambda: not self._stopping.is_set()
        self._context = self._make_context()
        api = create_api(self._context)
        routes = RouteLabels(api)
        routed = self._attach_to_cluster(self._telemetry.trace_requests(api, routes))
        counted = FailedDeliveryMiddleware(routed, failed, clock.now)
        front = MetricsMiddleware(counted, routes, self._telemetry.api_metrics)
        # In a replicated cluster, pings are routed to the leader.
        direct = self._services if self._participant is None else None
        self._server = make_server(
            settings, front, self._tls, self._metrics, direct, segments=reserved_segments(api)
        )

    def _describe_outage(self) -> str:
        """Return what a failing database means for this node, if no incident can report it."""
        if self.engine.firing_problems():
            return "This node runs no jobs, stores no pings and sends no other alerts."
        if self.engine.is_leader and self.components.cannot_alert:
            return "This node cannot open incidents, so failures go unreported."
        return ""

    def _demo_tasks(self) -> list[MaintenanceTask]:
        if self._settings.demo and (self._role is None or self._role.does_initial_setup):
            return [DemoReporter(self._services.demo, self._services.pings).maintenance_task()]
        return []

    def _job_expiry_tasks(self) -> list[MaintenanceTask]:
        if (keep := self._settings.finished_job_retention) is None:
            return []
        expiry = JobExpiry(
            store=self._store,
            jobs=self._services.jobs,
            keep=keep,
            trusts=lambda now: self.engine.rewind.is_plausible_time(now),  # noqa: PLW0108  # not made yet
        )
        interval = self._settings.retention_interval / 1_000
        return [MaintenanceTask(name="finished_jobs", interval=interval, step=expiry.step)]

    def _bind_engine_metrics(self) -> None:
        clock, client = self._clock, self._out.client
        self._store.time_transactions(
            on_read=self._metrics.store_reads.observe, on_write=self._metrics.store_writes.observe
        )
        self._metrics.bind_connections(
            full=lambda: client.handshakes.full,
            resumed=lambda: client.handshakes.resumed,
            ahead=lambda: client.preconnector.opened,
        )
        self._metrics.bind_gauges(
            in_flight=lambda: self.engine.dispatcher.in_flight,
            held=lambda: self.engine.dispatcher.buffered_count,
            lease_held=lambda: self.engine.lease.held,
            restore_held=lambda: self.engine.is_held,
            clock_set_back=lambda: self.engine.rewind.last_backward_jump / 1_000,
            clock_offset=(
                (lambda: clock.offset_ms / 1_000) if isinstance(clock, SharedClock) else None
            ),
        )

    def _attach_to_cluster(self, api: ASGIApp) -> ASGIApp:
        if self._participant is None:
            return api
        keys, now = self._services.keys, self._clock.now
        hooks = NodeHooks(
            lead=self._become_leader,
            follow=self._become_follower,
            holds_lease=lambda: self.engine.lease.held,
            stop=self.stop,
            forget_keys=self._sign_in.clear_cache,
            receive=self._peer_events.receive,
            note_joined=self._services.members.record_join,
            make_key=lambda given, name: create_key_directly(keys, given, name, now()),
            make_reset_link=partial(
                reset_directly, self._services.people, link_base(self._settings, self._url)
            ),
            release=partial(release_directly, self._services.restores),
        )
        self.engine.become_follower()
        return self._participant.attach(api, hooks, self._metrics)

    def _make_services(self) -> Services:
        settings, rate = self._settings, self._rate
        return make_services(
            store=self._store,
            bus=self._bus,
            now=self._clock.now,
            vault=self._out.vault,
            cipher=self._out.cipher,
            credentials=self._out.credentials,
            cluster=ClusterService(
                store=self._store,
                now=self._clock.now,
                node_name=settings.node_name,
                incarnation=lambda: self.engine.lease.incarnation,
                database=databases.database_kind(settings.database),
                schema_revision=SCHEMA_REVISION,
                membership=None if self._participant is None else self._participant.members,
            ),
            call=self._make_test_call,
            is_held=lambda: self.engine.is_held,
            render=preview_request,
            limits=StorageLimits(
                max_jobs=settings.max_jobs, max_bytes=settings.max_definition_bytes
            ),
            defaults=job_defaults(settings, self._out.egress),
            max_batch=settings.max_batch,
            degraded_ratio=settings.degraded_ratio,
            retention=settings.retention,
            monitor_retention=settings.monitor_retention,
            sign_in=self._sign_in,
            sso_user=self._sso.user_from_session if self._sso else None,
            channels=ChannelDependencies(
                kinds=self._out.kinds,
                described=describe_kinds(self._out.kinds.values()),
                test=self._out.notifier.test,
                timezone=settings.alert_timezone,
            ),
            by_ping_key=self._sign_in.authenticate_ping
            if settings.auth == "on"
            else _anonymous_scope,
            by_check_in_key=None if settings.auth == "on" else self._find_application,
            workers=WorkerPool(worker_limits(settings)),
            max_monitors=settings.max_monitors,
            rate=None if rate is None else Rate(amount=rate.amount, seconds=rate.get_expiry()),
        )

    async def _find_application(self, secret: str) -> CallerScope:
        """Even without authentication, a check-in's key keeps two applications' monitors apart."""
        return await self._sign_in.authenticate_ping(secret) or CallerScope()

    async def _make_test_call(self, claim: Claim) -> Attempt | None:
        if self.engine.is_held:
            raise Conflict(HELD, code="held")
        return await self._out.make_test_call(claim)

    def _make_context(self) -> ApiContext:
        settings, with_keys = self._settings, self._settings.auth == "on"
        failure_limiter = AuthFailureLimiter(shared=self._rates if self._rates.shared else None)
        return ApiContext(
            sso=self._sso,
            authenticator=KeyAuthenticator(self._sign_in, failure_limiter, self._sso)
            if with_keys
            else LoopbackAuthenticator(),
            services=self._services,
            namespaces=self._store.namespaces,
            cors_origins=split_commas(settings.cors_origins),
            public_metrics=settings.public_metrics,
            events=self._events,
            metrics=self._metrics,
            readiness=partial(
                check_readiness, self._store_probe, self.engine, self._participant, self._stopping
            ),
            examine=self._examine,
            node_name=settings.node_name,
            now=self._clock.now,
            version=self._version,
            body_limits=BodyLimits(body=settings.max_body, batch=settings.max_batch_body),
            sibling_metrics=None if self._siblings is None else self._siblings.metrics,
            rates=self._rates,
            rate=self._rate,
            identify=key_limit_lookup(self._sign_in) if with_keys else None,
            public_url=settings.public_url,
            public_status=split_commas(settings.public_status),
            ingest_ping=self._services.pings.ingest,
            ui=UI,
            compat=build_compat_config(settings, self._sign_in),
            replicated=self._participant is not None,
            demo=settings.demo,
        )

    async def _examine(self, send_test: bool) -> Mapping[str, CheckResult]:
        if (installed := installed_version("tocsin")) != self._version:
            # The checks would be imported from the other version.
            problem = f"this node runs {self._version}, but {installed} is installed"
            finding = Finding(code="worker", problem=problem, remedy="restart the node")
            return {"workers": CheckResult(findings=[finding])}
        from tocsin.node.doctor.examination import Examination  # httpx is slow to import

        return await Examination(
            settings=self._configured,
            now=self._clock.now,
            external=self._out.vault.external,
            sso=self._sso,
            own_problems=self.components.own_problems,
            engine_problems=self.engine.problems,
            store=self._store,
            out=self._out,
        ).run(send_test=send_test)

    def make_private_api(self) -> FastAPI:
        """Create an API app without key authentication, for the program that embeds this node."""
        context = replace(
            self._make_context(), authenticator=LoopbackAuthenticator(), rates=None, rate=None
        )
        return create_api(replace(context, public_url=link_base(self._settings, self._url)))

    def signing_keys(self) -> Sequence[str]:
        """Return the default namespace's valid signing keys, for verifying request signatures."""
        return self._out.vault.unexpired_values(DEFAULT_NAMESPACE, SIGNING)

    async def run(
        self,
        listener: socket.socket,
        *,
        settled: Callable[[], None] = lambda: None,
        drain: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Serve the API and run jobs until stopped, then shut down gracefully.

        ``settled`` is called when startup has created all long-lived objects. ``drain`` is awaited
        at shutdown, to let job calls finish that cannot be interrupted.
        """
        async with self._telemetry.export_while_running(self._context, listener):
            with contextlib.closing(self._services.workers):
                await self._serve_until_stopped(listener, settled, drain)

    async def _serve_until_stopped(
        self,
        listener: socket.socket,
        settled: Callable[[], None],
        drain: Callable[[], Awaitable[None]] | None,
    ) -> None:
        loop = asyncio.get_running_loop()
        if self._supervisor is not None:
            loop.add_reader(self._supervisor.fileno(), self._on_supervisor_exit, self._supervisor)
        await self._load_hold()
        if self._participant is None:
            await self._initialize_database()
        background = [
            asyncio.create_task(
                self._out.vault.keep_refreshed(self.engine.poller.wait_for_work), name="vault"
            )
        ]
        if self._tls is not None:
            background.append(asyncio.create_task(self._tls.reload_on_change(), name="tls"))
        settled()
        if self._siblings is not None:
            await self._siblings.open(
                receive=self._peer_events.receive,
                metrics=lambda: self._metrics.render_for_host(with_store=False),
            )
        await self._peer_events.start()
        if self._participant is not None:
            background.append(
                asyncio.create_task(self._participant.track_leadership(), name="roles")
            )
        await self.engine.start()
        serving = asyncio.create_task(self._server.serve(sockets=[listener]))
        stopping = asyncio.create_task(self._stopping.wait())
        if self._settings.has_runner and (self._role is None or self._role.does_initial_setup):
            runner = run_local_runner(self._settings, self._store, self._url, self._clock.now)
            background.append(asyncio.create_task(runner, name="runner"))
        if self._settings.auth == "off":
            log.warning(
                "auth.off",
                meaning="everybody who reaches this address may do everything, without a key",
                remedy="for experiments only; remove --auth off",
            )
        if finding := find_public_url_problem(self._settings):
            log.warning("public_url.unusable", meaning=finding.problem, remedy=finding.remedy)
        log.info(
            "started",
            url=self._url,
            host=self._settings.host,
            docs=f"{self._url}/api/docs",
            node=self._settings.node_name,
            zone_rules=active_rules().version,
        )
        if self._supervisor is not None:
            self._supervisor.report_started()
        self.started.set()
        await asyncio.wait({serving, stopping}, return_when=asyncio.FIRST_COMPLETED)
        log.info("stopping", in_flight=self.engine.dispatcher.in_flight)
        self._services.runner_polls.close()
        self._services.command_runs.early_takes.close()
        if self._participant is not None:
            await self.engine.stop_alerts()
            await self._participant.resign_for_shutdown()
        await self.engine.stop(drain)
        self._events.close()
        self._server.begin_shutdown()
        stopping.cancel()
        await serving
        await self._failed_deliveries.close(self._clock.now())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(1):
                await self._sign_in.flush_usage()
        await self._out.close()
        for task in background:
            task.cancel()
        await self._rates.close()
        await self._peer_events.stop()
        if self._siblings is not None:
            self._siblings.close(orphaned=self._orphaned)
        log.info("stopped")

    async def _load_hold(self) -> None:
        # A replicated node may find its copy damaged only now, as it catches up with the log. It
        # then fetches another node's copy, and cannot read until that has arrived.
        while self._participant is not None and not self._stopping.is_set():
            with contextlib.suppress(StoreUnavailable):
                return await self._hold.load()
            await asyncio.sleep(0.2)
        return await self._hold.load()

    async def _initialize_database(self) -> None:
        with contextlib.suppress(StoreError):  # The node stays held, and tries again.
            await self._hold.accept_backup()
        try:
            for namespace in {DEFAULT_NAMESPACE, *await self._store.namespaces()}:
                await self._services.secrets.ensure_signing_key(namespace)
        except StoreError as error:  # Such as a full disk. Calls are unsigned meanwhile.
            log.warning("signing.no_key", error=str(error), remedy="`tocsin signing show` makes it")
        if self._settings.auth == "on":
            # Every process tries, so that none serves before the key exists.
            await self._ensure_first_key()
        if self._role is None or self._role.does_initial_setup:
            await prepare_demo(self._services.demo, self._url, is_wanted=self._settings.demo)
        self._initialized = True

    async def _become_leader(self) -> None:
        """Reload keys and secrets, which the last leader may have changed, and start leading."""
        self._sign_in.clear_cache()
        await self._out.vault.refresh()
        if not self._initialized:
            await self._initialize_database()
        await self.engine.become_leader()

    def _become_follower(self) -> None:
        self.engine.become_follower()
        self._services.runner_polls.fail_polls()

    def stop(self) -> bool:
        """Request shutdown; return whether it was already requested."""
        was_stopping = self._stopping.is_set()
        self._stopping.set()
        return was_stopping

    def _on_supervisor_exit(self, line: SupervisorLink) -> None:
        asyncio.get_running_loop().remove_reader(line.fileno())
        self._orphaned = True
        if not self._stopping.is_set():
            log.error("supervisor.gone", remedy="this process stops; start Tocsin again")
            self._stopping.set()

    async def _pause_job_for_alert_rule(self, pause: JobPauseRequest) -> None:
        scope = CallerScope(namespace=pause.namespace, actor=pause.actor)
        jobs = self._services.jobs.with_scope(scope)
        # It may be gone, or paused by somebody else.
        with contextlib.suppress(NotFound, Conflict):
            await jobs.pause(pause.job_id)

    async def _ensure_first_key(self) -> None:
        settings = self._settings
        keys = self._services.keys.with_scope(CallerScope(namespace=ALL_NAMESPACES))
        await ensure_first_key(
            self._store,
            keys,
            bootstrap_key=settings.bootstrap_key,
            url=self._url,
            public_url=replace_wildcard(settings.public_url),
            announce=settings.log_format != "json",
            remind=settings.demo and (self._role is None or self._role.does_initial_setup),
        )
        if settings.watcher_key is not None:
            await keys.ensure_watcher_key(settings.watcher_key)


async def _anonymous_scope(_: str) -> CallerScope:
    """Return unrestricted permissions, which monitor pings get when authentication is off."""
    return CallerScope()
