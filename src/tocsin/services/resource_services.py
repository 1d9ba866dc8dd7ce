"""Construction of the services that save resources: for the store, a draft or a worker."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from tocsin.cluster.bus import Bus
from tocsin.domain.access.permissions import Action
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.services.alerts.boards import BoardService
from tocsin.services.alerts.channels import ChannelKind, ChannelService, SendTest
from tocsin.services.alerts.rules_and_silences import RuleService, SilenceService
from tocsin.services.calendars.service import CalendarService
from tocsin.services.common.scope import CallerScope
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.credentials.service import CredentialService
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.jobs.hidden_parents import HiddenParents
from tocsin.services.jobs.namespace_limits import LimitService
from tocsin.services.jobs.service import JobService
from tocsin.services.monitors.service import MonitorService
from tocsin.services.pools.service import PoolService
from tocsin.services.reliability.digests import DigestService
from tocsin.services.resources.draft import DraftStore
from tocsin.services.resources.draft_vault import DraftVault
from tocsin.services.resources.owner_records import OwnerService
from tocsin.services.resources.store import ResourceStore
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.service import SecretService
from tocsin.services.workers.pool import Offload
from tocsin.store.port import DocumentStore, StorageLimits
from tocsin.store.port.monitors import MonitorWithState


@dataclass(frozen=True, kw_only=True)
class ResourceServices:
    """The services that save and delete resources, and so also work on a draft."""

    jobs: JobService
    hidden_parents: HiddenParents
    monitors: MonitorService
    secrets: SecretService
    credentials: CredentialService
    calendars: CalendarService
    pools: PoolService
    limits: LimitService
    channels: ChannelService
    rules: RuleService
    silences: SilenceService
    boards: BoardService
    digests: DigestService
    owners: OwnerService


@dataclass(frozen=True, kw_only=True, slots=True)
class ResourceOptions:
    """The node's settings that decide which definitions are valid. Workers get a copy."""

    limits: StorageLimits
    defaults: JobDefaults
    max_batch: int
    max_monitors: int
    cipher: Cipher | None
    channel_kinds: Mapping[str, ChannelKind]
    described_channels: Sequence[Json]
    alert_timezone: str
    catalog: Callable[[DocumentStore], CredentialCatalog]
    """Makes an empty catalog with the node's settings."""


async def _refuse_test(_namespace: str, _channel: str, _notification: Notification) -> str:
    return "only a node sends messages"


@dataclass(frozen=True, kw_only=True)
class ResourceFactory:
    """Builds ``ResourceServices``."""

    options: ResourceOptions
    store: ResourceStore
    vault: Vault
    now: Callable[[], Millis]
    new_id: Callable[[], str]
    offload: Offload
    send_test: SendTest = _refuse_test

    def draft(
        self, scope: CallerScope, monitors: Iterable[MonitorWithState] = ()
    ) -> ResourceServices:
        """Build services whose writes to a caller's namespace stay in memory.

        They do not read the ``monitors`` again, which the caller has just read.
        """
        store = DraftStore(self.store, scope.namespace, self.now)
        for stored in monitors:
            store.remember_monitor(stored)
        vault = DraftVault(
            self.vault,
            store,
            cipher=self.options.cipher,
            now=self.now,
            with_values=scope.grant.allows(Action.DEFINE),
        )
        return replace(self, store=store, vault=vault).make(Bus(), self.options.catalog(store))

    def make(self, bus: Bus, catalog: CredentialCatalog) -> ResourceServices:
        """Build services that use the store."""
        options, store, vault = self.options, self.store, self.vault
        now, new_id = self.now, self.new_id
        secrets = SecretService(
            store=store, vault=vault, cipher=options.cipher, now=now, new_id=new_id
        )
        jobs = JobService(
            store=store,
            bus=bus,
            now=now,
            new_id=new_id,
            limits=options.limits,
            defaults=options.defaults,
            max_batch=options.max_batch,
            vault=vault,
            ensure_signing=secrets.ensure_signing_key,
        )
        return ResourceServices(
            jobs=jobs,
            hidden_parents=HiddenParents(store),
            monitors=MonitorService(
                store=store,
                now=now,
                new_id=new_id,
                max_monitors=options.max_monitors,
                limits=jobs.namespace_limits,
            ),
            secrets=secrets,
            credentials=CredentialService(
                store=store,
                now=now,
                new_id=new_id,
                vault=vault,
                catalog=catalog,
                check_host=options.defaults.check_host,
            ),
            calendars=CalendarService(
                store=store,
                now=now,
                new_id=new_id,
                offload=self.offload,
                limits=jobs.namespace_limits,
            ),
            pools=PoolService(store=store, bus=bus, now=now, new_id=new_id),
            limits=LimitService(store=store, now=now, new_id=new_id, cache=jobs.namespace_limits),
            channels=ChannelService(
                store=store,
                now=now,
                new_id=new_id,
                kinds=options.channel_kinds,
                described=options.described_channels,
                cipher=options.cipher,
                vault=vault,
                test=self.send_test,
                timezone=options.alert_timezone,
                check_host=options.defaults.check_host,
            ),
            rules=RuleService(store=store, now=now, new_id=new_id),
            silences=SilenceService(store=store, now=now, new_id=new_id),
            boards=BoardService(store=store, now=now, new_id=new_id),
            digests=DigestService(store=store, now=now, new_id=new_id),
            owners=OwnerService(store=store, now=now, new_id=new_id),
        )
