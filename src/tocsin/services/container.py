"""Construction of all services around a shared store."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from tocsin.cluster.bus import Bus
from tocsin.domain.access.keys import Rate
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Json
from tocsin.services.access.audit import AuditService
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.cluster_members import MemberService
from tocsin.services.access.code_verifier import CodeVerifier
from tocsin.services.access.directory import Directory, SsoUserLookup
from tocsin.services.access.keys import KeyService
from tocsin.services.access.known_credentials import KnownCredentialService
from tocsin.services.access.memberships import MembershipService
from tocsin.services.access.passwords import PasswordService
from tocsin.services.access.people import PeopleService
from tocsin.services.access.second_factors import SecondFactorService
from tocsin.services.access.user_sessions import UserSessionService
from tocsin.services.alerts.active_silences import ActiveSilenceService
from tocsin.services.alerts.channels import ChannelKind, SendTest
from tocsin.services.alerts.incident_retries import IncidentRetryService
from tocsin.services.alerts.incident_timeline import IncidentTimelineService
from tocsin.services.alerts.incidents import IncidentService
from tocsin.services.alerts.quick_silences import QuickSilenceService
from tocsin.services.alerts.recipients import RecipientService
from tocsin.services.alerts.stats import AlertStatsService
from tocsin.services.alerts.unproven_monitors import UnprovenMonitorService
from tocsin.services.attention.service import AttentionService
from tocsin.services.backfills.service import BackfillService
from tocsin.services.check_ins.service import CheckInService
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.demo.service import DemoService
from tocsin.services.executions.cancellation import CancellationService
from tocsin.services.executions.chain_triggers import ChainTriggerService
from tocsin.services.executions.deferred_reports import DeferredService
from tocsin.services.executions.manual_retries import RetryService
from tocsin.services.executions.period_retries import PeriodRetries
from tocsin.services.executions.retry_scheduler import RetryScheduler
from tocsin.services.executions.service import ExecutionService
from tocsin.services.executions.triggers import TriggerService
from tocsin.services.hooks.service import HookService
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.jobs.trial_calls import RequestRenderer, TrialCaller, TrialService
from tocsin.services.monitors.json_reports import ReportService
from tocsin.services.monitors.ping_urls import PingService
from tocsin.services.monitors.report_batching import ReportIngester
from tocsin.services.monitors.self_registration import RegistrationService
from tocsin.services.numbers.service import NumberService
from tocsin.services.periods.bulk import BulkWorkService
from tocsin.services.periods.chains import ChainService
from tocsin.services.periods.marks import MarkService
from tocsin.services.periods.service import PeriodService
from tocsin.services.reliability.service import ReliabilityService
from tocsin.services.resource_services import ResourceFactory, ResourceOptions, ResourceServices
from tocsin.services.restores.service import RestoreService
from tocsin.services.runners.enrolment import EnrolmentService
from tocsin.services.runners.polls_and_runner_choice import RunnerPolls
from tocsin.services.runners.registry import RunnerService
from tocsin.services.runners.schedules import ScheduleService
from tocsin.services.runners.takes_and_results import CommandRunService
from tocsin.services.search.service import SearchService
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.sources.inventory import MonitorLimits
from tocsin.services.sources.service import SourceService
from tocsin.services.stats.cluster import ClusterService
from tocsin.services.stats.job_history import JobHistoryService
from tocsin.services.stats.period_report import PeriodReportService
from tocsin.services.stats.service import StatsService
from tocsin.services.stats.timeline import TimelineService
from tocsin.services.stats.timeline_periods import TimelinePeriodService
from tocsin.services.workers.pool import WorkerPool
from tocsin.store.port import StorageLimits, Store  # noqa: TID251


@dataclass(frozen=True, kw_only=True)
class Services(ResourceServices):
    """The container of all services."""

    executions: ExecutionService
    triggers: TriggerService
    chain_triggers: ChainTriggerService
    cancellations: CancellationService
    hooks: HookService
    deferred: DeferredService
    runners: RunnerService
    runner_polls: RunnerPolls
    runner_schedules: ScheduleService
    enrolment: EnrolmentService
    command_runs: CommandRunService
    retries: RetryService
    backfills: BackfillService
    periods: PeriodService
    marks: MarkService
    bulk_work: BulkWorkService
    trials: TrialService
    stats: StatsService
    insights: JobHistoryService
    timeline: TimelineService
    period_report: PeriodReportService
    bands: TimelinePeriodService
    cluster: ClusterService
    members: MemberService
    keys: KeyService
    people: PeopleService
    known_credentials: KnownCredentialService
    memberships: MembershipService
    passwords: PasswordService
    second_factors: SecondFactorService
    user_sessions: UserSessionService
    audit: AuditService
    reports: ReportService
    schedulers: RegistrationService
    sources: SourceService
    incidents: IncidentService
    attention: AttentionService
    incident_retries: IncidentRetryService
    incident_timeline: IncidentTimelineService
    unproven_monitors: UnprovenMonitorService
    search: SearchService
    numbers: NumberService
    pings: PingService
    check_ins: CheckInService
    quick_silences: QuickSilenceService
    active_silences: ActiveSilenceService
    recipients: RecipientService
    chains: ChainService
    reliability: ReliabilityService
    restores: RestoreService
    demo: DemoService
    alert_stats: AlertStatsService
    draft: Callable[[CallerScope], ResourceServices]
    """Builds services whose writes to a caller's namespace stay in memory."""
    factory: ResourceFactory
    workers: WorkerPool


@dataclass(frozen=True, kw_only=True, slots=True)
class ChannelDependencies:
    """The channel service's dependencies: channel types and a function to send test messages."""

    kinds: Mapping[str, ChannelKind]
    described: Sequence[Json]
    test: SendTest
    timezone: str = "UTC"
    """The zone in which alerts give times."""


def make_services(
    *,
    store: Store,
    bus: Bus,
    now: Callable[[], Millis],
    vault: Vault,
    cipher: Cipher | None,
    cluster: ClusterService,
    call: TrialCaller,
    render: RequestRenderer,
    limits: StorageLimits,
    defaults: JobDefaults,
    max_batch: int,
    degraded_ratio: float,
    retention: Millis,
    sign_in: SignInService,
    channels: ChannelDependencies,
    requires_keys: bool,
    workers: WorkerPool,
    max_monitors: int = 100_000,
    monitor_retention: Millis = 30 * DAY,
    rate: Rate | None = None,
    sso_user: SsoUserLookup | None = None,
    credentials: CredentialCatalog | None = None,
    is_held: Callable[[], bool],
) -> Services:
    """Build all services.

    ``call`` makes a job's test call, and ``render`` shows its request with secrets masked.
    ``retention`` is how long finished executions are kept. While ``is_held``, runners get no work.
    """
    catalog = credentials or CredentialCatalog(store)
    new_id = Uuid7(now)

    factory = ResourceFactory(
        options=ResourceOptions(
            limits=limits,
            defaults=defaults,
            max_batch=max_batch,
            max_monitors=max_monitors,
            cipher=cipher,
            channel_kinds=channels.kinds,
            described_channels=channels.described,
            alert_timezone=channels.timezone,
            catalog=catalog.factory(),
        ),
        store=store,
        vault=vault,
        now=now,
        new_id=new_id,
        offload=workers.offload,
        send_test=channels.test,
    )
    stored = factory.make(bus, catalog)
    jobs, monitors = stored.jobs, stored.monitors
    incidents = IncidentService(store=store, now=now, new_id=new_id)
    ingester = ReportIngester(store, now)
    executions = ExecutionService(store=store, now=now)
    deferred = DeferredService(store=store, bus=bus, now=now, vault=vault, cipher=cipher)
    polls = RunnerPolls(store=store, bus=bus, deferred=deferred, now=now, is_held=is_held)
    runs = CommandRunService(
        store=store, bus=bus, deferred=deferred, vault=vault, now=now, is_held=is_held
    )
    schedules = ScheduleService(jobs, lambda scope: factory.draft(scope).jobs)
    runners = RunnerService(
        store=store,
        now=now,
        new_id=new_id,
        changed=polls.end_poll,
        removed=runs.drop_runner,
        drained=runs.drop_waiting_runner,
        schedules=schedules,
    )
    period_retries = PeriodRetries(
        store=store, bus=bus, executions=executions, now=now, new_id=new_id
    )
    retry_scheduler = RetryScheduler(store=store, periods=period_retries, now=now)
    keys = KeyService(store=store, now=now, new_id=new_id, forget=sign_in.clear_cache, rate=rate)
    directory = Directory(store, sso_user)
    hooks = HookService(store=store, bus=bus, executions=executions, now=now, new_id=new_id)
    enrolment = EnrolmentService(store=store, now=now, new_id=new_id, runners=runners)
    codes = CodeVerifier(store=store, cipher=cipher, now=now)
    passwords = PasswordService(
        directory=directory, sessions=sign_in, codes=codes, now=now, new_id=new_id
    )
    backfills = BackfillService(store=store, bus=bus, executions=executions, now=now, new_id=new_id)
    triggers = TriggerService(store=store, bus=bus, executions=executions, now=now, new_id=new_id)
    marks = MarkService(store=store, bus=bus, now=now, new_id=new_id)
    return Services(
        **vars(stored),
        executions=executions,
        triggers=triggers,
        chain_triggers=ChainTriggerService(
            store=store, executions=executions, triggers=triggers, backfills=backfills, now=now
        ),
        cancellations=CancellationService(
            store=store, bus=bus, executions=executions, now=now, new_id=new_id
        ),
        hooks=hooks,
        deferred=deferred,
        runners=runners,
        runner_schedules=schedules,
        enrolment=enrolment,
        runner_polls=polls,
        command_runs=runs,
        retries=RetryService(
            store=store,
            executions=executions,
            periods=period_retries,
            jobs=jobs,
            scheduler=retry_scheduler,
        ),
        backfills=backfills,
        periods=PeriodService(store=store, executions=executions, now=now, new_id=new_id),
        marks=marks,
        bulk_work=BulkWorkService(store=store, marks=marks, backfills=backfills, now=now),
        trials=TrialService(
            call=call,
            render=render,
            now=now,
            defaults=defaults,
            store=store,
            new_id=new_id,
            ensure_signing=stored.secrets.ensure_signing_key,
            vault=vault,
        ),
        stats=StatsService(store=store, now=now, limits=limits, degraded_ratio=degraded_ratio),
        insights=JobHistoryService(store=store, now=now, retention=retention),
        timeline=TimelineService(store=store, now=now),
        period_report=PeriodReportService(store=store, now=now),
        bands=TimelinePeriodService(store=store, now=now),
        cluster=cluster,
        members=MemberService(store=store, membership=cluster.membership, now=now),
        keys=keys,
        people=PeopleService(
            directory=directory, sign_in=sign_in, keys=keys, now=now, new_id=new_id
        ),
        known_credentials=KnownCredentialService(
            directory=directory,
            keys=keys,
            runners=runners,
            enrolment=enrolment,
            hooks=hooks,
            now=now,
            new_id=new_id,
        ),
        memberships=MembershipService(directory=directory, now=now, new_id=new_id),
        passwords=passwords,
        second_factors=SecondFactorService(
            directory=directory, passwords=passwords, cipher=cipher, now=now, new_id=new_id
        ),
        user_sessions=UserSessionService(
            directory=directory, now=now, new_id=new_id, forget=sign_in.clear_cache
        ),
        audit=AuditService(store=store),
        reports=ReportService(
            store=store, monitors=monitors, ingester=ingester, now=now, new_id=new_id
        ),
        schedulers=RegistrationService(
            store=store, monitors=monitors, ingester=ingester, now=now, new_id=new_id
        ),
        sources=SourceService(
            store=store,
            now=now,
            new_id=new_id,
            limits=MonitorLimits(
                max_monitors=max_monitors,
                retention=monitor_retention,
                namespaces=jobs.namespace_limits,
            ),
        ),
        check_ins=CheckInService(
            store=store,
            monitors=monitors,
            ingester=ingester,
            by_key=sign_in.authenticate_ping,
            requires_key=requires_keys,
            now=now,
            new_id=new_id,
        ),
        pings=PingService(
            store=store,
            monitors=monitors,
            ingester=ingester,
            by_key=sign_in.authenticate_ping if requires_keys else None,
            now=now,
            new_id=new_id,
        ),
        incidents=incidents,
        attention=AttentionService(store=store, now=now, new_id=new_id),
        incident_retries=IncidentRetryService(
            store=store, incidents=incidents, scheduler=retry_scheduler
        ),
        incident_timeline=IncidentTimelineService(store=store, incidents=incidents),
        unproven_monitors=UnprovenMonitorService(
            store=store, now=now, new_id=new_id, incidents=incidents, resources=stored
        ),
        search=SearchService(store=store),
        numbers=NumberService(store=store, now=now),
        quick_silences=QuickSilenceService(store=store, now=now, new_id=new_id),
        active_silences=ActiveSilenceService(store=store, now=now),
        recipients=RecipientService(store=store, now=now),
        chains=ChainService(store=store, now=now),
        reliability=ReliabilityService(store=store, now=now, jobs=jobs, monitors=monitors),
        restores=RestoreService(store=store, now=now, new_id=new_id),
        demo=DemoService(store=store, resources=stored, now=now),
        draft=factory.draft,
        factory=factory,
        workers=workers,
        alert_stats=AlertStatsService(store=store, now=now),
    )
