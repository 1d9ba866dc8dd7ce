"""Checks of channels and of the other services that a node depends on."""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Protocol
from urllib.parse import urlsplit
from uuid import uuid4

from tocsin.channels.port import NotificationError
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE, namespace_suffix
from tocsin.domain.alerts.notification import make_test_notification
from tocsin.domain.alerts.summaries.daily_summary import gets_daily_summary
from tocsin.domain.components.problem import Problem
from tocsin.domain.credentials.model import Credential
from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.secrets.references import SecretUnavailable
from tocsin.domain.wording.phrases import format_namespace_option
from tocsin.node.outbound import OutboundComponents
from tocsin.node.settings import Settings
from tocsin.node.sqs_settings import parse_inputs
from tocsin.node.watchdog_reasons import EMPTY
from tocsin.services.access.sso_errors import ProviderUnavailable
from tocsin.services.alerts.channel_selection import load_unselected_channels
from tocsin.services.credentials.service import CredentialService
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.store.port import (
    AccessStore,
    DeliveryStore,
    DocumentStore,
    NodeReader,
)
from tocsin.store.port.documents import Document, DocumentKind

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn

TIMEOUT = 15.0
CONCURRENT_CHANNELS = 50


class _Store(AccessStore, DeliveryStore, DocumentStore, NodeReader, Protocol): ...


def problem_finding(problem: Problem, where: str | None = None) -> Finding:
    """Present a problem of a component as a finding."""
    subject = f"{problem.component} {problem.name}{namespace_suffix(problem.namespace)}"
    subject += f" on {where}" if where else ""
    cause = mask_credentials(problem.cause)
    return Finding(code=problem.kind, problem=f"{subject}: {cause}", remedy=problem.remedy)


async def check_channels(
    settings: Settings, store: _Store, out: OutboundComponents, now: Millis, *, send_test: bool
) -> CheckResult:
    """Connect to each enabled channel of all namespaces. Only ``send_test`` sends a message."""
    channels = [
        channel
        for channel in await store.list_documents(None, DocumentKind.CHANNEL)
        if channel.enabled
    ]
    failing, slots = await store.failing_channels(None), asyncio.Semaphore(CONCURRENT_CHANNELS)

    async def check(channel: Document) -> Finding | None:
        namespace, name = channel.namespace, channel.name
        notice = make_test_notification(
            namespace, now, str(uuid4()), timezone=settings.alert_timezone
        )
        async with slots:
            error = await _find_error(
                out.notifier.notify(namespace, name, notice)
                if send_test
                else out.notifier.probe(channel, out.client.probe)
            )
        if error is None and not send_test and (namespace, name) in failing:
            error = f"its last message failed: {failing[namespace, name]}"
        option = format_namespace_option(namespace)
        remedy = (
            "correct its settings, the service or TOCSIN_EGRESS_ALLOW, then run "
            f"`tocsin channels test {name}{option}`"
        )
        problem = f"channel {name}{namespace_suffix(namespace)}: {error}"
        return None if error is None else Finding(code="channel", problem=problem, remedy=remedy)

    findings = [finding for finding in await asyncio.gather(*map(check, channels)) if finding]
    namespaces = set(await store.namespaces() or [DEFAULT_NAMESPACE])
    findings += (
        Finding(
            code="no_channel",
            problem=f"the namespace {name} has no enabled channel, so nobody hears of its failures",
            remedy="add one on the Channels page, or with `tocsin channels set`",
        )
        for name in sorted(namespaces - {channel.namespace for channel in channels})
    )
    done = "sent a test message" if send_test else "connected, and sent no message"
    spare, unsummarized = [], []
    for namespace in sorted({channel.namespace for channel in channels}):
        unselected = await load_unselected_channels(store, namespace)
        spare += [f"{name}{namespace_suffix(namespace)}" for name in unselected]
        used = [
            channel
            for channel in channels
            if channel.namespace == namespace and channel.name not in unselected
        ]
        if not any(gets_daily_summary(channel.data) for channel in used):
            unsummarized.append(namespace)
    if spare:
        done += f"; no alerts go to {', '.join(spare)}"
    if unsummarized:
        done += f"; nobody gets the daily summary of {', '.join(unsummarized)}"
    return CheckResult(findings=findings, detail=f"{len(channels):,} checked: {done}")


async def check_watchdog(url: str, out: OutboundComponents, reasons: Sequence[str]) -> CheckResult:
    """Connect to the watchdog without pinging it, and report why pings are skipped."""
    host = urlsplit(url).hostname
    findings = [
        Finding(
            code="watchdog",
            problem=f"the watchdog gets no pings, because {reason}",
            remedy="resolve that; the pings then resume by themselves",
        )
        for reason in reasons
        if reason != EMPTY  # Every installation begins like this.
    ]
    try:
        error = await asyncio.wait_for(out.client.probe(url), TIMEOUT)
    except TimeoutError:
        error = f"no response within {TIMEOUT:g} s"
    if error is not None:
        problem = f"the watchdog at {host} cannot be reached: {error}"
        remedy = "correct TOCSIN_WATCHDOG_URL, or allow its address in TOCSIN_EGRESS_ALLOW"
        findings.append(Finding(code="watchdog", problem=problem, remedy=remedy))
    if EMPTY in reasons:
        detail = f"{host} gets no pings while there is no job and no monitor"
        return CheckResult(findings=findings, skipped=True, detail=detail)
    return CheckResult(findings=findings, detail=f"connected to {host}, and sent no ping")


async def _find_error(attempt: Awaitable[object]) -> str | None:
    try:
        await asyncio.wait_for(attempt, TIMEOUT)
    except NotificationError as error:
        return str(error)
    except TimeoutError:
        return f"no response within {TIMEOUT:g} s"
    return None


async def read_external_secrets(external: ExternalSecrets) -> None:
    """Log in and read what has not been read, so that the secrets' errors are known."""
    await external.renew_logins()
    with suppress(SecretUnavailable):
        await external.ensure_loaded(list(external.secrets))


async def check_credentials(
    settings: Settings, store: _Store, out: OutboundComponents
) -> list[Finding]:
    """Check that each credential is usable, and that each SQS input has one."""
    documents, findings = await store.list_documents(None, DocumentKind.CREDENTIAL), []
    service = CredentialService(
        store=store, now=int, new_id=str, vault=out.vault, catalog=out.credentials, check_host=None
    )  # It saves nothing here, and so needs neither the time nor ids.
    for document in documents:
        try:
            credential = Credential.from_json(document.data)
            await service.check_usable(document.namespace, credential)
        except InvalidInput as error:
            problem = f"credential {document.name}{namespace_suffix(document.namespace)}: {error}"
            remedy = "correct the credential or its secrets"
            findings.append(Finding(code="credential", problem=problem, remedy=remedy))
    names = {(document.namespace, document.name) for document in documents}
    for namespace, name, url in parse_inputs(settings.sqs_inputs):
        if (namespace, name) not in names:
            problem = (
                f"the SQS input {url} needs the credential {name}{namespace_suffix(namespace)}"
            )
            remedy = "create the credential, or correct TOCSIN_SQS_INPUTS"
            findings.append(Finding(code="credential", problem=problem, remedy=remedy))
    if out.cipher is None:
        problem = "there is no master key, so no secret can be stored and calls are not signed"
        remedy = "set TOCSIN_SECRET_KEY to the same on every node (`openssl rand -base64 32`)"
        findings.append(Finding(code="master_key", problem=problem, remedy=remedy))
    return findings


async def check_sso(sso: SingleSignOn | None) -> list[Finding]:
    """Fetch the metadata and keys of each OpenID provider."""
    if sso is None:
        return []
    findings = []
    for provider in dict.fromkeys(
        [sso.provider, *(issuer.provider for issuer in sso.token_issuers.values())]
    ):
        try:
            await provider.keys(reload=True)
        except ProviderUnavailable as error:
            problem = f"single sign-on at {provider.issuer}: {error}"
            remedy = "check the issuer's URL, and that this machine reaches and trusts it"
            findings.append(Finding(code="sso", problem=problem, remedy=remedy))
    return findings
