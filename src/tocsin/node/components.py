"""The checks of components that a node runs."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import TypeAlias
from urllib.parse import urlsplit

from tocsin.delivery.queues.sqs_consumer import SqsConsumer
from tocsin.domain.components import problem as kinds
from tocsin.domain.components.capacity import check_limit
from tocsin.domain.components.problem import Problem
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.references import SIGNING
from tocsin.domain.wording.phrases import format_namespace_option
from tocsin.engine.core import EngineCore
from tocsin.engine.maintenance.components import NodeCheck, StoredCheck
from tocsin.node.certificates import CertificateFiles, check_stored_certificates
from tocsin.node.checks.registry import list_checks
from tocsin.node.checks.repeater import CheckRepeater
from tocsin.node.daily_backup import DailyBackup, find_backup_folder
from tocsin.node.databases import database_kind
from tocsin.node.outbound import OutboundComponents
from tocsin.node.saturation import SaturationCheck
from tocsin.node.settings import Settings
from tocsin.node.sqs_inputs import check_consumers
from tocsin.node.sso import check_role_rules
from tocsin.node.tls import ServerTls
from tocsin.services.access.left_credentials import check_left_credentials
from tocsin.services.access.problems import KeyExpiryCheck
from tocsin.services.backfills.problems import check_backfills
from tocsin.services.calendars.problems import CalendarCheck
from tocsin.services.demo.service import DemoService
from tocsin.services.hooks.problems import check_hooks
from tocsin.services.jobs.misfires import MisfireCheck
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.monitors.problems import check_monitor_problems
from tocsin.services.numbers.problems import check_numbers
from tocsin.services.periods.problems import check_undone_work
from tocsin.services.restores.problems import check_migration_backup
from tocsin.services.runners.problems import find_runner_problems
from tocsin.services.secrets.external import ExternalSecrets, SecretKey
from tocsin.services.sources.service import find_source_problems
from tocsin.services.stats.problems import check_lost_nodes, check_members, check_outages
from tocsin.store.port import JobStore, Store  # noqa: TID251
from tocsin.store.port.operations import OperationKind, OperationStore
from tocsin.store.port.replication import Membership

_RETENTION_TASKS = {
    "retention": "executions",
    "reports": "monitors",
    "audit": "audit",
    "finished_jobs": "jobs",
}
"""The history that each of these maintenance tasks deletes."""


BackgroundCheck: TypeAlias = CheckRepeater | DailyBackup
"""Work with a maintenance task of its own, whose ``problems`` are a check of the node."""


def list_background_checks(
    settings: Settings, *, store: Store, now: Callable[[], Millis], out: OutboundComponents
) -> list[BackgroundCheck]:
    """Return the checks that take too long for a heartbeat, and so run by themselves."""
    checks: list[BackgroundCheck] = [
        CheckRepeater(check) for check in list_checks(settings, now, store, out)
    ]
    if backups := find_backup_folder(settings):
        checks.append(DailyBackup(backups, store))
    return checks


def list_stored_checks(
    settings: Settings,
    *,
    store: Store,
    now: Callable[[], Millis],
    out: OutboundComponents,
    membership: Membership | None,
    demo: DemoService,
) -> list[StoredCheck]:
    """Return the checks that any node can make from the database."""
    return [
        partial(find_runner_problems, store),
        partial(find_source_problems, store),
        CalendarCheck(store),
        KeyExpiryCheck(store),
        partial(_check_limits, store, settings, LimitCache(store, now)),
        partial(check_stored_certificates, store, out.vault),
        partial(check_backfills, store),
        partial(check_hooks, store),
        partial(check_undone_work, store),
        partial(check_migration_backup, store),
        partial(check_left_credentials, store),
        partial(_check_batches, store),
        MisfireCheck(store),
        partial(check_monitor_problems, store),
        partial(check_numbers, store),
        partial(check_outages, store, settings.alert_timezone, demo.omit_jobs),
        partial(check_lost_nodes, store, settings.alert_timezone)
        if membership is None
        else partial(check_members, membership),
    ]


def list_node_checks(
    settings: Settings,
    *,
    core: EngineCore,
    out: OutboundComponents,
    tls: ServerTls | None,
    consumers: Sequence[SqsConsumer],
) -> list[NodeCheck]:
    """Return the checks of what only this node's memory knows."""
    refused_rules = check_role_rules(settings)
    return [
        lambda _: refused_rules,
        partial(_check_recorder, core, settings),
        SaturationCheck(
            core.dispatcher.backlog,
            lambda: core.dispatcher.in_flight / settings.max_in_flight,
            node=settings.node_name,
            scales_out=database_kind(settings.database) == "postgresql",
        ),
        partial(_check_retention, core),
        lambda at: check_consumers(consumers if core.gate.is_leader else (), at),
        lambda _: check_secrets(settings, out.vault.external, out.vault.undecryptable),
        CertificateFiles(settings, tls).check,
    ]


async def _check_limits(
    store: JobStore, settings: Settings, limits: LimitCache, _known: Sequence[Problem], _now: Millis
) -> Iterable[Problem]:
    usage, found = await store.storage_usage(), list[Problem]()
    remedy = "Delete jobs that are no longer needed (`tocsin jobs list --status completed`), or "
    for name, used, limit in (
        ("max_jobs", usage.jobs, settings.max_jobs),
        ("max_definition_bytes", usage.bytes, settings.max_definition_bytes),
    ):
        change = f"raise TOCSIN_{name.upper()} on every node."
        found += check_limit(name, used, limit, remedy=remedy + change)
    for namespace, limit in (await limits.get()).max_jobs.items():
        used = usage.by_namespace.get(namespace, 0)
        change = f"have an admin run `tocsin limits set {namespace} --max-jobs N`."
        found += check_limit("max_jobs", used, limit, remedy=remedy + change, namespace=namespace)
    return found


async def _check_batches(
    store: OperationStore, _known: Sequence[Problem], _now: Millis
) -> list[Problem]:
    return [
        kinds.BATCH_UNFINISHED.problem(
            "jobs",
            namespace=operation.namespace,
            cause="Jobs of an accepted batch could not be added, so they do not run",
            remedy="Run `tocsin doctor`, and free some disk space. They are then added.",
        )
        for operation in await store.list_operations()
        if operation.kind is OperationKind.JOB_BATCH
    ]


def _check_recorder(core: EngineCore, settings: Settings, _now: Millis) -> Iterator[Problem]:
    if core.recorder_health.stuck:
        cause = f"Results of runs are not being stored: {core.recorder_health.reason}"
        if core.is_disk_full():
            cause = f"{kinds.DISK_FULL}, so results of runs are not being stored"
        yield kinds.RECORDER_STUCK.problem(
            settings.node_name,
            cause=cause,
            remedy="Until they are, these runs look unfinished and their failures are not "
            "reported. Run `tocsin doctor`, and look for the error in the node's log. "
            "Restart the node only as a last resort: that loses the results, and may repeat runs.",
        )


def _check_retention(core: EngineCore, _now: Millis) -> Iterator[Problem]:
    for task, history in _RETENTION_TASKS.items():
        if error := core.task_runner.error_of(task):
            yield kinds.RETENTION_FAILING.problem(
                history,
                cause=f"Expired history is not being deleted, so the database grows: {error}",
                remedy="Run `tocsin doctor`, and check that the database role may delete from "
                "all of Tocsin's tables. Deletion is retried until it works.",
            )


def check_secrets(
    settings: Settings, external: ExternalSecrets, undecryptable: Iterable[SecretKey]
) -> Iterator[Problem]:
    """Yield one problem if Vault fails as a whole, and one for each other unreadable secret."""
    vault_error = external.login_errors.get("vault")
    for (namespace, name), secret in external.secrets.items():
        if secret.source.kind == "vault" and secret.in_outage:
            vault_error = vault_error or secret.error
        elif secret.error:
            yield kinds.SECRET_UNREADABLE.problem(
                name,
                namespace=namespace,
                cause=f"The secret cannot be read from {secret.source}: {secret.error}",
                remedy="Restore it there or allow the node to read it. If it is unused, run "
                f"`tocsin secrets delete {name}`.",
            )
    for namespace, name in sorted(undecryptable):
        subject, command, then = "secret", f"secrets set {name}", ""
        if name == SIGNING:
            subject, command = "signing key", "signing rotate"
            then = " and give the new key to the receivers"
        where = format_namespace_option(namespace)
        yield kinds.SECRET_UNREADABLE.problem(
            name,
            namespace=namespace,
            cause=f"No master key of this node decrypts the {subject}",
            remedy="Add the key that encrypted it to TOCSIN_SECRET_KEY, or run "
            f"`tocsin {command}{where}`{then}.",
        )
    if vault_error:
        yield kinds.VAULT_FAILING.problem(
            urlsplit(settings.vault_url).netloc.rpartition("@")[2],
            cause=vault_error,
            remedy="Check that Vault is reachable and unsealed, and that the node's login "
            "is valid. Jobs use the last values of its secrets for TOCSIN_SECRET_MAX_STALE, and "
            "then fail.",
        )
