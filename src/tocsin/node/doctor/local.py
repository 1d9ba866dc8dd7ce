"""The examination of a node from its settings, which works although the node does not start."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack, contextmanager
from importlib.metadata import version

import structlog

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import InvalidInput, StoreError, TocsinError
from tocsin.engine.clock import Clock, SystemClock
from tocsin.engine.lease import Lease
from tocsin.node import databases
from tocsin.node.certificates import CertificateFiles
from tocsin.node.doctor import addresses
from tocsin.node.doctor.examination import TIMEOUT, Examination
from tocsin.node.external_secrets import make_external_secrets
from tocsin.node.master_key import EncryptedDataStore, find_key_file, require_master_key
from tocsin.node.outbound import OutboundComponents
from tocsin.node.settings import Settings
from tocsin.node.sso import check_role_rules, make_sso
from tocsin.node.tls import ServerTls
from tocsin.services.access.authentication import SignInService
from tocsin.services.common.ids import Uuid7
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.store.port import Store  # noqa: TID251
from tocsin.store.sqlite import SqliteStore


def examine(settings: Settings, *, send_test: bool) -> Mapping[str, CheckResult]:
    """Run the checks of a node in this process, and add those of its settings.

    This process logs in to Vault by itself, which uses up a secret ID that is valid only once.
    """
    logging = structlog.get_config()
    # The findings say the same, and standard output may be JSON.
    structlog.configure(logger_factory=structlog.ReturnLoggerFactory())
    try:
        return asyncio.run(_examine(settings, send_test=send_test))
    finally:
        structlog.configure(**logging)


async def _examine(settings: Settings, *, send_test: bool) -> Mapping[str, CheckResult]:
    findings, clock = await asyncio.to_thread(addresses.check_port, settings), SystemClock()
    async with AsyncExitStack() as stack:
        (store, refusal), out, tls, sso = await _open_store(settings, stack), None, None, None
        external = ExternalSecrets()
        with _report_errors(findings):
            external = make_external_secrets(settings)
            if store is not None and await _has_master_key(settings, store):
                out = _make_outbound(settings, store, clock)
                stack.push_async_callback(out.close)
                external = out.vault.external
                stack.callback(external.track, {})
                await out.vault.refresh()
        with _report_errors(findings):
            if settings.tls_cert and settings.tls_key:
                tls = ServerTls(settings.tls_cert, settings.tls_key)
        with _report_errors(findings):
            # Nobody signs in, so the store is never used.
            sessions = SignInService(
                store=store or SqliteStore(":memory:"),
                now=clock.now,
                new_id=Uuid7(clock.now),
                lifetime=0,
            )
            sso = make_sso(settings, sessions, clock)
        files = CertificateFiles(settings, tls)
        examination = Examination(
            settings=settings,
            now=clock.now,
            external=external,
            sso=sso,
            own_problems=lambda: [*files.check(clock.now()), *check_role_rules(settings)],
            store=store,
            out=out,
        )
        results = dict(await examination.run(send_test=send_test))
    # Behind a pooler, the check of the database may have got a session that works.
    if (
        refusal
        and results["database"].status == "ok"
        and not databases.is_replica(settings.database)
    ):
        problem, _, remedy = refusal.partition("; ")
        finding = Finding(code="unreachable", problem=problem, remedy=remedy or "try again")
        results["database"] = CheckResult(findings=[finding])
    return {"settings": CheckResult(findings=findings), **results}


async def _open_store(settings: Settings, stack: AsyncExitStack) -> tuple[Store | None, str]:
    """Open the database, or else return why not. Only its own node may open a cluster's copy."""
    try:
        await asyncio.to_thread(databases.check_schema, settings.database)
        store = databases.make_store(
            settings.database, prepare=settings.database_prepare, lease_ttl=settings.lease_ttl
        )
        stack.push_async_callback(store.close)
        await asyncio.wait_for(store.open(), TIMEOUT)
    except (StoreError, InvalidInput, TimeoutError) as error:
        return None, str(error) or f"the database did not open within {TIMEOUT:g} s"
    return store, ""


async def _has_master_key(settings: Settings, store: EncryptedDataStore) -> bool:
    """Return ``False`` if a node would create the key's file, which the checks must not do."""
    file = find_key_file(settings)
    if file is None or await asyncio.to_thread(file.exists):
        return True
    await require_master_key(store, settings)
    return False


def _make_outbound(settings: Settings, store: Store, clock: Clock) -> OutboundComponents:
    return OutboundComponents(
        settings,
        store,
        f"http://{settings.host}:{settings.port}",
        clock,
        version=version("tocsin"),
        lease=Lease(clock=clock, ttl=settings.lease_ttl),  # Never acquired, so no job is called.
    )


@contextmanager
def _report_errors(findings: list[Finding]) -> Iterator[None]:
    """Turn an error that would stop the start of a node into a finding."""
    try:
        yield
    except InvalidInput as error:
        findings += (
            Finding(
                code="setting",
                problem=problem.message,
                remedy=f"correct TOCSIN_{problem.field.upper()}",
            )
            for problem in error.problems
        )
    except (TocsinError, OSError) as error:
        problem, _, remedy = str(error).partition("; ")
        findings.append(Finding(code="setting", problem=problem, remedy=remedy or "correct it"))
