"""The outgoing HTTP client, egress rules and secrets for jobs and alerts."""

from collections.abc import Callable, Sequence

from tocsin.channels.boards import BoardUpdater
from tocsin.channels.database_outage import OutageReporter
from tocsin.channels.direct_alerts import DirectAlerts
from tocsin.channels.hold_reminders import HoldReminders
from tocsin.channels.notifier import ChannelNotifier
from tocsin.channels.registry import all_kinds
from tocsin.channels.transport import TransportFactory
from tocsin.delivery.auth.client import AuthenticatedClient
from tocsin.delivery.connection_demand import ConnectionDemand
from tocsin.delivery.deliver import HttpCaller
from tocsin.delivery.executors.amqp import AmqpExecutor
from tocsin.delivery.executors.registry import ExecutorRouter
from tocsin.delivery.executors.sqs import SqsExecutor
from tocsin.delivery.http import EgressGuard, SystemResolver
from tocsin.delivery.queues.sqs_consumer import SqsConsumer
from tocsin.delivery.secret_gate import SecretGate
from tocsin.delivery.signing import SignerCache
from tocsin.delivery.watchdog import Watchdog
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Attempt
from tocsin.engine.caller_port import NotStarted
from tocsin.engine.clock import Clock
from tocsin.engine.lease import Lease
from tocsin.engine.loop import MaintenanceTask
from tocsin.engine.reserve import RESERVE
from tocsin.node.databases import sqlite_path
from tocsin.node.embedding import Embedding
from tocsin.node.external_secrets import make_external_secrets
from tocsin.node.listening import link_base
from tocsin.node.master_key import make_cipher
from tocsin.node.options import egress_rules, http_client
from tocsin.node.settings import Settings
from tocsin.node.sqs_settings import parse_inputs
from tocsin.node.watchdog_reasons import WatchdogReasons
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import Claim, Store  # noqa: TID251
from tocsin.store.sqlite.damage import DamageWatch


class OutboundComponents:
    """The components that call job targets and send alerts, built from the settings."""

    def __init__(
        self,
        settings: Settings,
        store: Store,
        url: str,
        clock: Clock,
        *,
        version: str,
        lease: Lease,
        embedding: Embedding | None = None,
    ) -> None:
        def may_send() -> bool:
            return lease.is_valid

        self._settings = settings
        self._store = store
        self._url = url
        self._clock = clock
        self.egress = egress_rules(settings, url, own=settings.demo)
        self.cipher = make_cipher(
            key=settings.secret_key,
            key_file=settings.secret_key_file,
            database=settings.database,
        )
        self.vault = Vault(
            store=store, cipher=self.cipher, now=clock.now, external=make_external_secrets(settings)
        )
        self.client = http_client(settings, self.egress, version)
        self.kinds = all_kinds(apprise=settings.apprise)
        self._resolver = SystemResolver()
        self._transports = TransportFactory(
            call=self.client.call,
            guard=EgressGuard(self.egress),
            resolver=self._resolver,
            signers=SignerCache(self.vault),
        )
        self.notifier = ChannelNotifier(
            store=store,
            kinds=self.kinds,
            transports=self._transports,
            cipher=self.cipher,
            vault=self.vault,
        )
        inputs = {
            (queue.namespace, queue.credential): queue.url
            for queue in parse_inputs(settings.sqs_inputs)
        }
        self.credentials = CredentialCatalog(store, settings.node_identity, inputs)
        self.secret_gate = SecretGate(self.vault.external, self.credentials)
        self.authenticated = AuthenticatedClient(
            send=self.client.call, catalog=self.credentials, vault=self.vault, clock=clock
        )
        demand = ConnectionDemand(
            self.client.preconnector,
            clock=clock,
            lead=settings.connect_ahead,
            horizon=settings.claim_horizon,
            per_origin=settings.max_in_flight_per_lane,
            # The rest of the pool is for calls at other times.
            per_instant=settings.max_in_flight - settings.max_in_flight // RESERVE,
            uses_default_tls=self.authenticated.uses_default_tls,
        )
        self.on_forecast = demand.preconnect_upcoming if settings.connect_ahead else None
        http = HttpCaller(
            expect=demand.preconnect_claimed if settings.connect_ahead else None,
            authenticated=self.authenticated,
            client=self.client,
            clock=clock,
            node_name=settings.node_name,
            max_response=settings.max_response,
            excerpt=settings.excerpt,
            may_send=may_send,
            vault=self.vault,
        )
        self._amqp = AmqpExecutor(EgressGuard(self.egress), self._resolver, may_send)
        embedded = [] if embedding is None else [embedding.make_executor(self.vault, lease)]
        self.router = ExecutorRouter(
            http,
            [self._amqp, SqsExecutor(self.authenticated, may_send), *embedded],
            may_send=may_send,
            vault=self.vault,
            clock=clock,
            node_name=settings.node_name,
        )

    def maintenance_tasks(
        self,
        problems: Callable[[], list[str]],
        consumers: Sequence[SqsConsumer],
        *,
        outage: Callable[[], str],
        is_disk_full: Callable[[], bool],
        first: bool,
    ) -> Sequence[MaintenanceTask]:
        """Return the periodic tasks that make outgoing calls.

        Only the node's ``first`` process reports database outages.
        """
        settings = self._settings
        boards = BoardUpdater(
            store=self._store,
            transports=self._transports,
            cipher=self.cipher,
            vault=self.vault,
            public_url=link_base(settings, self._url),
        )
        tasks = [
            MaintenanceTask(
                name="credentials",
                has_work=self.credentials.is_stale,
                step=self.authenticated.refresh,
                on_followers=True,
            ),
            MaintenanceTask(
                name="boards", interval=5.0, has_work=lambda seen, _: seen.boards, step=boards.step
            ),
        ]
        if first and settings.outage_alert_after:
            path = None if settings.replicated else sqlite_path(settings.database)
            tasks += OutageReporter(
                store=self._store,
                clock=self._clock,
                make_channel=self.notifier.make,
                failing=outage,
                is_disk_full=is_disk_full,
                after=settings.outage_alert_after,
                node_name=settings.node_name,
                timezone=settings.alert_timezone,
                replicated=settings.replicated,
                has_files=path is not None,
                is_damaged=DamageWatch(path).is_damaged if path else bool,
            ).maintenance_tasks()
        tasks += (
            MaintenanceTask(
                name=f"sqs {consumer.queue.url}", interval=consumer.interval, step=consumer.step
            )
            for consumer in consumers
        )
        if settings.watchdog_url:
            reasons = WatchdogReasons(
                store=self._store, notifier=self.notifier, engine_problems=problems
            )
            watchdog = Watchdog(settings.watchdog_url, call=self.client.call, reasons=reasons.find)
            tasks.append(
                MaintenanceTask(
                    name="watchdog",
                    interval=watchdog.next_delay,
                    step=watchdog.step,
                    has_work=lambda *_: not problems(),
                )
            )
        return tasks

    def count_connections(self) -> tuple[int, int, int]:
        """Return the numbers of full and resumed TLS handshakes, and of early connections."""
        handshakes = self.client.handshakes
        return handshakes.full, handshakes.resumed, self.client.preconnector.opened

    def make_hold_reminders(self) -> HoldReminders:
        """Build what alerts while a restored database is held."""
        alerts = DirectAlerts(
            store=self._store,
            clock=self._clock,
            make_channel=self.notifier.make,
            timezone=self._settings.alert_timezone,
            cause="restore",
        )
        return HoldReminders(alerts)

    async def make_test_call(self, claim: Claim) -> Attempt | None:
        """Make a test call to a job's target; return ``None`` if this node has no valid lease."""
        needed = claim.job.spec.target.required_capability
        if needed is not None and needed not in self.router.capabilities:
            raise Conflict(
                f"this node cannot execute {needed}; save the job and trigger it instead",
                code="not_supported",
            )
        try:
            return (await self.router.call(claim)).attempt
        except NotStarted:
            return None

    async def close(self) -> None:
        """Close all connections."""
        await self.authenticated.close()
        await self._amqp.close()
        await self._resolver.close()
        await self.client.close()
