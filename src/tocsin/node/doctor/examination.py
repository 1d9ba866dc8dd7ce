"""Runs all checks at once, so that one that fails or hangs does not hide the others."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

import structlog

from tocsin.domain.components import problem as kinds
from tocsin.domain.components.problem import Problem
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import TocsinError
from tocsin.domain.instant import Millis
from tocsin.domain.restores.model import HELD
from tocsin.node.checks.registry import CheckStore, list_checks
from tocsin.node.components import check_secrets
from tocsin.node.daily_backup import check_backups
from tocsin.node.doctor import addresses, cluster, database, integrations
from tocsin.node.doctor.chains import check_chains
from tocsin.node.doctor.outputs import check_outputs
from tocsin.node.doctor.workers import check_worker
from tocsin.node.options import worker_limits
from tocsin.node.outbound import OutboundComponents
from tocsin.node.settings import Settings
from tocsin.node.watchdog_reasons import WatchdogReasons, WatchdogStore
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.store.port import ComponentStore, ExecutionStore, RunnerReader
from tocsin.store.port.access import AccessStore
from tocsin.store.port.dependencies import DependencyStore
from tocsin.store.port.replication import Membership

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn

log = structlog.stdlib.get_logger("tocsin")

TIMEOUT = 25.0
"""Seconds for each check; less than the time that proxies wait for a response."""

_HEADINGS = (
    "database",
    "blockers",
    "upgrade",
    "clock",
    "open files",
    "disk space",
    "backups",
    "workers",
    "public URL",
    "channels",
    "watchdog",
    "integrations",
    "components",
    "chains",
    "outputs",
)
_INTEGRATION_KINDS = frozenset(
    kind.name
    for kind in (
        kinds.VAULT_FAILING,
        kinds.SECRET_UNREADABLE,
        kinds.SQS_INPUT_FAILING,
        kinds.SSO_RULE_REFUSED,
    )
)
_NEEDS_DATABASE = CheckResult(skipped=True, detail="needs the database")


class _Store(
    AccessStore,
    CheckStore,
    WatchdogStore,
    ComponentStore,
    DependencyStore,
    ExecutionStore,
    RunnerReader,
    Protocol,
): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class Examination:
    """The parts of a node that the checks use. Without a database, some are missing."""

    settings: Settings
    now: Callable[[], Millis]
    external: ExternalSecrets
    sso: SingleSignOn | None
    own_problems: Callable[[], Iterable[Problem]]
    """The problems in this process's memory, including those that have only just begun."""
    engine_problems: Callable[[], list[str]] = list
    store: _Store | None = None
    out: OutboundComponents | None = None
    membership: Membership | None = None

    async def run(self, *, send_test: bool) -> Mapping[str, CheckResult]:
        """Return the results by the name of the check, in the order in which they are shown."""
        settings = self.settings
        shared = list_checks(settings, self.now, self.store, self.out)
        checks = [
            *((check.heading, check.run()) for check in shared),
            ("database", asyncio.to_thread(database.check_database, settings.database)),
            ("blockers", self._check_locks()),
            ("upgrade", self._check_versions()),
            ("backups", asyncio.to_thread(check_backups, settings)),
            ("workers", check_worker(worker_limits(settings))),
            ("public URL", asyncio.to_thread(addresses.check_public_url, settings)),
            ("channels", self._check_channels(send_test=send_test)),
            ("watchdog", self._check_watchdog()),
            ("chains", self._check_chains()),
            ("outputs", self._check_outputs()),
            ("integrations", self._check_integrations()),
        ]
        results = await asyncio.gather(*(_complete(check) for _, check in checks))
        by_heading = defaultdict(list)
        for (heading, _), result in zip(checks, results, strict=True):
            by_heading[heading].append(result)
        # The stored problem of a check that has just failed would say the same again.
        repeated = {
            check.kind.name
            for check, result in zip(shared, results, strict=False)
            if result.findings
        }
        by_heading["components"].append(await _complete(self._check_components(repeated)))
        found = {heading: _combine(by_heading[heading]) for heading in _HEADINGS}
        replication = cluster.check_tls(settings)
        if self.membership is not None:
            replication.insert(0, cluster.check_replication(self.membership.overview()))
        return {"cluster": _combine(replication), **found} if replication else found

    async def _check_versions(self) -> CheckResult:
        if self.store is None:
            return _NEEDS_DATABASE
        return await cluster.check_versions(self.store, self.now())

    async def _check_locks(self) -> CheckResult:
        # A lock may be the very reason why the store could not be opened.
        if self.store is None and not await asyncio.to_thread(
            database.exists, self.settings.database
        ):
            return _NEEDS_DATABASE
        return await asyncio.to_thread(database.check_locks, self.settings.database)

    async def _check_watchdog(self) -> CheckResult:
        if not (url := self.settings.watchdog_url):
            detail = "not set, so nobody hears if Tocsin is down; see TOCSIN_WATCHDOG_URL"
            return CheckResult(skipped=True, detail=detail)
        if self.store is None or self.out is None:
            return _NEEDS_DATABASE
        reasons = WatchdogReasons(
            store=self.store, notifier=self.out.notifier, engine_problems=self.engine_problems
        )
        return await integrations.check_watchdog(url, self.out, await reasons.find(self.now()))

    async def _check_channels(self, *, send_test: bool) -> CheckResult:
        if self.store is None or self.out is None:
            return _NEEDS_DATABASE
        return await integrations.check_channels(
            self.settings, self.store, self.out, self.now(), send_test=send_test
        )

    async def _check_chains(self) -> CheckResult:
        return _NEEDS_DATABASE if self.store is None else await check_chains(self.store, self.now())

    async def _check_outputs(self) -> CheckResult:
        return _NEEDS_DATABASE if self.store is None else await check_outputs(self.store)

    async def _check_integrations(self) -> CheckResult:
        settings, out = self.settings, self.out
        sso, _ = await asyncio.gather(
            integrations.check_sso(self.sso),
            integrations.read_external_secrets(self.external),
        )
        undecryptable = () if out is None else out.vault.undecryptable
        own = [*self.own_problems(), *check_secrets(settings, self.external, undecryptable)]
        findings = [*sso, *await self._list_problems(own, integration=True)]
        if self.store is not None and out is not None:
            findings += await integrations.check_credentials(settings, self.store, out)
        configured = {
            "Vault": settings.vault_url,
            "Redis": settings.redis,
            "single sign-on": self.sso,
            "SQS inputs": settings.sqs_inputs,
            "secrets, credentials": out,
        }
        detail = ", ".join(name for name, value in configured.items() if value)
        return CheckResult(findings=findings, detail=detail or "none", skipped=not detail)

    async def _check_components(self, omitted: Collection[str]) -> CheckResult:
        listed = await self._list_problems(self.own_problems(), integration=False)
        findings = [finding for finding in listed if finding.code not in omitted]
        if (
            self.store is not None
            and (restore := await self.store.get_restore())
            and restore.is_held
        ):
            findings.append(Finding(code="held", problem=HELD, remedy=restore.remedy))
        if self.store is None:
            detail = "only the certificate files; the rest needs the database"
            return CheckResult(findings=findings, detail=detail, skipped=True)
        detail = "certificates, runners, limits, retention, results"
        return CheckResult(findings=findings, detail=detail)

    async def _list_problems(self, own: Iterable[Problem], *, integration: bool) -> list[Finding]:
        stored = () if self.store is None else (await self.store.list_problems()).problems
        found = {
            tracked.problem.id: (tracked.problem, ", ".join(tracked.nodes)) for tracked in stored
        }
        found |= {problem.id: (problem, "") for problem in own if problem.id not in found}
        return [
            integrations.problem_finding(problem, nodes)
            for problem, nodes in found.values()
            if (problem.kind in _INTEGRATION_KINDS) is integration
        ]


def _combine(results: Sequence[CheckResult]) -> CheckResult:
    """Merge the results that share a heading; there are none if the database is missing."""
    if not results:
        return _NEEDS_DATABASE
    return CheckResult(
        findings=[finding for result in results for finding in result.findings],
        detail="; ".join(result.detail for result in results if result.detail),
        skipped=any(result.skipped for result in results),
    )


async def _complete(check: Awaitable[CheckResult]) -> CheckResult:
    try:
        return await asyncio.wait_for(check, TIMEOUT)
    except TimeoutError:
        reason = f"it took more than {TIMEOUT:g} s"
    except (TocsinError, OSError) as error:
        reason = str(error)
    except Exception as error:
        log.exception("doctor.check_failed")
        reason = type(error).__name__
    remedy = "resolve the other findings first, then run `tocsin doctor` again"
    finding = Finding(code="incomplete", problem=f"the check failed: {reason}", remedy=remedy)
    return CheckResult(findings=[finding])
