"""Assembly of a node's parts from its settings."""

import asyncio
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from importlib.metadata import version as installed_version
from pathlib import Path
from typing import TYPE_CHECKING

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
from tocsin.api.server.server import Server
from tocsin.api.site.ui import reserved_segments
from tocsin.channels.registry import describe_kinds
from tocsin.cluster.bus import Bus
from tocsin.delivery.preview import preview_request
from tocsin.domain.access.keys import Rate
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.components.lost_nodes import STAYS
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Attempt
from tocsin.domain.restores.model import HELD
from tocsin.domain.secrets.references import SIGNING
from tocsin.domain.value import Json
from tocsin.engine.clock import Clock, SharedClock
from tocsin.engine.core import EngineCore
from tocsin.engine.engine import Engine
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.components import PUBLISHED_AS, ComponentWatcher
from tocsin.engine.maintenance.tasks import Maintenance
from tocsin.engine.node_status import NodeStatus
from tocsin.engine.work_gate import WorkGate
from tocsin.node import databases
from tocsin.node.components import list_background_checks, list_node_checks, list_stored_checks
from tocsin.node.database_setup import DatabaseSetup
from tocsin.node.embedding import Embedding
from tocsin.node.first_key import create_key_directly
from tocsin.node.listening import link_base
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
from tocsin.node.sqs_inputs import FailingQueues, make_consumers
from tocsin.node.sso import make_sso
from tocsin.node.tasks import list_tasks, pause_for_alert_rule
from tocsin.node.telemetry import Telemetry
from tocsin.node.tls import ServerTls
from tocsin.services.access.authentication import SignInService
from tocsin.services.common.ids import Uuid7
from tocsin.services.container import ChannelDependencies, Services, make_services
from tocsin.services.hooks.failures import FailedDeliveries
from tocsin.services.stats.cluster import ClusterService
from tocsin.services.stats.store_probe import StoreProbe
from tocsin.services.workers.pool import WorkerPool
from tocsin.store.migrations import HEAD as SCHEMA_REVISION
from tocsin.store.port import Claim, StorageLimits, Store  # noqa: TID251
from tocsin.telemetry.metrics import Metrics

if TYPE_CHECKING:
    from tocsin.node.replication.participant import ClusterParticipant

UI = Path(__file__).parent.parent / "ui" / "static"
"""The built web UI, from ``make ui`` or the wheel."""


class NodeParts:
    """Builds all parts of one server process, each from those before it. ``Node`` runs them.

    ``cluster`` is the cluster's id, which prefixes Redis keys.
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
        embedding: Embedding | None = None,
        participant: ClusterParticipant | None = None,
    ) -> None:
        self._configured = settings
        self.settings = settings = fit_to_open_files(settings)
        self.participant = participant
        self.is_first_process = role is None or role.does_initial_setup
        """Whether this process does what only one of a node's processes may do."""
        self.supervisor = None if role is None else SupervisorLink(role)
        self.siblings = None if role is None else SiblingTransport(role)
        self.store = store
        self._store_probe = StoreProbe(store)
        self.url = url
        self.clock = clock
        self.stopping = asyncio.Event()
        self._version = installed_version("tocsin")
        self._bus = Bus()
        self._lease = Lease(clock=clock, ttl=settings.lease_ttl)
        self._gate = WorkGate()
        self.out = OutboundComponents(
            settings,
            store,
            url,
            clock,
            version=self._version,
            lease=self._lease,
            embedding=embedding,
        )
        self.metrics = Metrics(
            version=self._version,
            node=settings.node_name,
            count_connections=self.out.count_connections,
        )
        self.telemetry = Telemetry(settings, self._bus, self.metrics, version=self._version)
        self.sign_in = SignInService(
            store=store,
            now=clock.now,
            new_id=Uuid7(clock.now),
            lifetime=settings.session_lifetime,
            accepts_passwords=settings.accepts_passwords,
            requires_second_factor=settings.require_second_factor,
        )
        self._sso = make_sso(settings, self.sign_in, clock)
        self._rate = parse_rate(settings.rate_limit)
        self.rates = RateCounters(redis=settings.redis, prefix=f"tocsin:{cluster}")
        self.services = self._make_services()
        self.tls = (
            None
            if settings.tls_cert is None or settings.tls_key is None
            else ServerTls(settings.tls_cert, settings.tls_key)
        )
        self.failed_deliveries = FailedDeliveries(store, settings.node_name)
        core = EngineCore(
            store=store,
            caller=self.out.router,
            lease=self._lease,
            gate=self._gate,
            clock=clock,
            bus=self._bus,
            meter=self.metrics,
            # In a program, the children of process pools add work without sending an event.
            options=replace(engine_options(settings, url, self._version), may_idle=not embedding),
            capabilities=self.out.router.capabilities,
            defer_attempts=self.services.command_runs.early_takes.defer_attempts,
            wait_for_secrets=self.out.secret_gate.wait_for,
        )
        store.add_alert_listener(core.poller.wake)
        self.hold = Hold(
            core=core,
            store=store,
            restores=self.services.restores,
            reminders=self.out.make_hold_reminders(),
        )
        self.database_setup = DatabaseSetup(
            settings,
            store=store,
            services=self.services,
            hold=self.hold,
            url=url,
            is_first_process=self.is_first_process,
        )
        self.engine = Engine(core, self._make_maintenance(core, embedding))
        self._add_engine_metrics()
        self.events = EventLog(
            self._bus, incarnation=uuid.uuid4().hex[:8], capacity=settings.events_kept
        )
        self.peer_events = PeerEvents(
            settings,
            bus=self._bus,
            events=self.events,
            read_jobs=store.get_jobs,
            own=lambda: self._lease.incarnation,
            claims_alone=lambda: participant is not None and participant.replica.status.is_leader,
            direct=participant or self.siblings,
            cluster=cluster,
        )
        self.context = self._make_context()
        self.server = self._make_server()

    def _make_server(self) -> Server:
        settings, clock = self.settings, self.clock
        api = create_api(self.context)
        routes = RouteLabels(api)
        routed = self._attach_to_cluster(self.telemetry.trace_requests(api, routes))
        counted = FailedDeliveryMiddleware(routed, self.failed_deliveries, clock.now)
        front = MetricsMiddleware(counted, routes, self.telemetry.api_metrics)
        # In a replicated cluster, pings are routed to the leader.
        direct = self.services if self.participant is None else None
        return make_server(
            settings, front, self.tls, self.metrics, direct, segments=reserved_segments(api)
        )

    def _make_maintenance(self, core: EngineCore, embedding: Embedding | None) -> Maintenance:
        """Build the checks of components, and all maintenance tasks."""
        settings, store, clock = self.settings, self.store, self.clock
        background = list_background_checks(
            self._configured, store=store, now=clock.now, out=self.out
        )
        inputs = settings.sqs_inputs if self.is_first_process else ""
        consumers = list(make_consumers(inputs, self.out.authenticated, self.services))
        self.components = ComponentWatcher(
            store=store,
            clock=clock,
            stored_checks=list_stored_checks(
                settings,
                store=store,
                now=clock.now,
                out=self.out,
                membership=None if self.participant is None else self.participant.members,
                demo=self.services.demo,
            ),
            node_checks=[
                self.failed_deliveries.check,
                *(check.problems for check in background),
                *list_node_checks(
                    settings, core=core, out=self.out, tls=self.tls, consumers=consumers
                ),
            ],
        )
        tasks = list_tasks(
            settings,
            core=core,
            services=self.services,
            out=self.out,
            components=self.components,
            background=background,
            consumers=consumers,
            failed_deliveries=self.failed_deliveries,
            hold=self.hold,
            is_first_process=self.is_first_process,
        )
        published: dict[str, Callable[[], Json]] = {PUBLISHED_AS: self.components.publish}
        if embedding is not None:
            published |= embedding.published
        elif databases.database_kind(settings.database) == "postgresql":
            # Only nodes on PostgreSQL form a cluster by their leases. An embedded node comes and
            # goes with its application's processes.
            published[STAYS] = lambda: not self.stopping.is_set()
        return Maintenance(
            core,
            status=NodeStatus(core, new_id=lambda: str(uuid.uuid4()), published=published),
            new_entry_id=Uuid7(clock.now),
            pause=partial(pause_for_alert_rule, self.services.jobs),
            notifier=self.telemetry.trace_notifications(self.out.notifier),
            on_forecast=self.out.on_forecast,
            list_failing_queues=FailingQueues(store).list if settings.sqs_inputs else None,
            also=tasks,
        )

    def _add_engine_metrics(self) -> None:
        core, clock = self.engine.core, self.clock
        self.store.time_transactions(
            on_read=self.metrics.store_reads.observe, on_write=self.metrics.store_writes.observe
        )
        self.metrics.add_gauges(
            in_flight=lambda: core.dispatcher.in_flight,
            claimed=lambda: core.dispatcher.buffered_count,
            lease_valid=lambda: self._lease.is_valid,
            restore_held=lambda: self._gate.is_held,
            clock_set_back=lambda: core.rewind.last_backward_jump / 1_000,
            clock_offset=(
                (lambda: clock.offset_ms / 1_000) if isinstance(clock, SharedClock) else None
            ),
        )

    def _attach_to_cluster(self, api: ASGIApp) -> ASGIApp:
        if self.participant is None:
            return api
        keys, now = self.services.keys, self.clock.now
        hooks = NodeHooks(
            lead=self._become_leader,
            follow=self._become_follower,
            holds_lease=lambda: self._lease.is_valid,
            stop=self.stopping.set,
            forget_keys=self.sign_in.clear_cache,
            receive=self.peer_events.receive,
            note_joined=self.services.members.record_join,
            make_key=lambda given, name: create_key_directly(keys, given, name, now()),
            make_reset_link=partial(
                reset_directly, self.services.people, link_base(self.settings, self.url)
            ),
            release=partial(release_directly, self.services.restores),
        )
        self.engine.become_follower()
        return self.participant.attach(api, hooks, self.metrics)

    async def _become_leader(self) -> None:
        """Reload keys and secrets, which the last leader may have changed, and start leading."""
        self.sign_in.clear_cache()
        await self.out.vault.refresh()
        await self.database_setup.run_once()
        await self.engine.become_leader()

    def _become_follower(self) -> None:
        self.engine.become_follower()
        self.services.runner_polls.fail_polls()

    def _make_services(self) -> Services:
        settings, rate = self.settings, self._rate
        return make_services(
            store=self.store,
            bus=self._bus,
            now=self.clock.now,
            vault=self.out.vault,
            cipher=self.out.cipher,
            credentials=self.out.credentials,
            cluster=ClusterService(
                store=self.store,
                now=self.clock.now,
                node_name=settings.node_name,
                incarnation=lambda: self._lease.incarnation,
                database=databases.database_kind(settings.database),
                schema_revision=SCHEMA_REVISION,
                membership=None if self.participant is None else self.participant.members,
            ),
            call=self._make_test_call,
            is_held=lambda: self._gate.is_held,
            render=preview_request,
            limits=StorageLimits(
                max_jobs=settings.max_jobs, max_bytes=settings.max_definition_bytes
            ),
            defaults=job_defaults(settings, self.out.egress),
            max_batch=settings.max_batch,
            degraded_ratio=settings.degraded_ratio,
            retention=settings.retention,
            monitor_retention=settings.monitor_retention,
            sign_in=self.sign_in,
            sso_user=self._sso.user_from_session if self._sso else None,
            channels=ChannelDependencies(
                kinds=self.out.kinds,
                described=describe_kinds(self.out.kinds.values()),
                test=self.out.notifier.test,
                timezone=settings.alert_timezone,
            ),
            requires_keys=settings.auth == "on",
            workers=WorkerPool(worker_limits(settings)),
            max_monitors=settings.max_monitors,
            rate=None if rate is None else Rate(amount=rate.amount, seconds=rate.get_expiry()),
        )

    async def _make_test_call(self, claim: Claim) -> Attempt | None:
        if self._gate.is_held:
            raise Conflict(HELD, code="held")
        return await self.out.make_test_call(claim)

    def _make_context(self) -> ApiContext:
        settings, with_keys = self.settings, self.settings.auth == "on"
        failure_limiter = AuthFailureLimiter(shared=self.rates if self.rates.shared else None)
        return ApiContext(
            sso=self._sso,
            authenticator=KeyAuthenticator(self.sign_in, failure_limiter, self._sso)
            if with_keys
            else LoopbackAuthenticator(),
            services=self.services,
            namespaces=self.store.namespaces,
            cors_origins=split_commas(settings.cors_origins),
            public_metrics=settings.public_metrics,
            events=self.events,
            metrics=self.metrics,
            readiness=partial(
                check_readiness,
                self._store_probe,
                self.engine.core,
                self.participant,
                self.stopping,
            ),
            examine=self._examine,
            node_name=settings.node_name,
            now=self.clock.now,
            version=self._version,
            body_limits=BodyLimits(body=settings.max_body, batch=settings.max_batch_body),
            sibling_metrics=None if self.siblings is None else self.siblings.metrics,
            rates=self.rates,
            rate=self._rate,
            identify=key_limit_lookup(self.sign_in) if with_keys else None,
            public_url=settings.public_url,
            public_status=split_commas(settings.public_status),
            ingest_ping=self.services.pings.ingest,
            ui=UI,
            compat=build_compat_config(settings, self.sign_in),
            replicated=self.participant is not None,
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
            now=self.clock.now,
            external=self.out.vault.external,
            sso=self._sso,
            own_problems=self.components.own_problems,
            engine_problems=self.engine.core.problems,
            store=self.store,
            out=self.out,
            membership=self.participant.members if self.participant else None,
        ).run(send_test=send_test)

    def make_private_api(self) -> FastAPI:
        """Create an API app without key authentication, for the program that embeds this node."""
        context = replace(
            self._make_context(), authenticator=LoopbackAuthenticator(), rates=None, rate=None
        )
        return create_api(replace(context, public_url=link_base(self.settings, self.url)))

    def signing_keys(self) -> Sequence[str]:
        """Return the default namespace's valid signing keys, for verifying request signatures."""
        return self.out.vault.unexpired_values(DEFAULT_NAMESPACE, SIGNING)
