"""An HTTP client that authenticates requests with a stored credential, such as OAuth 2.0."""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import structlog

from tocsin.delivery.auth.tokens import REJECTION_PAUSE, Send
from tocsin.delivery.aws_errors import find_error_code
from tocsin.delivery.http import CallFailed, HttpOutcome, HttpRequest
from tocsin.delivery.http.outcome import build_outcome
from tocsin.delivery.http.timings import CallTrace
from tocsin.delivery.http.url import parse_url
from tocsin.delivery.secret_insertion import resolve_secret_values
from tocsin.domain.calls.aws import means_expired_keys
from tocsin.domain.calls.placeholder_values import CannotRender
from tocsin.domain.credentials.model import Credential, CredentialType, CredentialUse
from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.domain.extras import MissingExtra
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.references import SecretUnavailable
from tocsin.domain.secrets.value_masking import Mask
from tocsin.engine.clock import Clock
from tocsin.services.credentials.cache import CredentialCatalog
from tocsin.services.secrets.cache import Vault

if TYPE_CHECKING:
    from tocsin.delivery.auth.session import CredentialSession

log = structlog.stdlib.get_logger("tocsin.credentials")

_NO_MASK = Mask(())


@dataclass(slots=True)
class _CachedSession:
    lock: asyncio.Lock
    session: CredentialSession | None = None
    definition: Credential | None = None
    """The stored credential that the session was made from."""
    resolved: Credential | None = None
    """The credential with its latest secrets; the session's are older if these are unusable."""


class AuthenticatedClient:
    """Adds a credential's token, signature and certificates to requests."""

    def __init__(
        self, *, send: Send, catalog: CredentialCatalog, vault: Vault, clock: Clock
    ) -> None:
        self._send = send
        self._catalog = catalog
        self._vault = vault
        self._clock = clock
        self._entries: dict[tuple[str, str], _CachedSession] = {}
        self._prefetches: dict[tuple[str, CredentialUse], asyncio.Task[None]] = {}

    async def call(
        self,
        namespace: str,
        name: str,
        request: HttpRequest,
        *,
        aws_service: str | None = None,
        job_url: str | None = None,
        on_token: Callable[[Collection[str]], Awaitable[None]] | None = None,
    ) -> tuple[HttpOutcome, Mask]:
        """Send an authenticated request; return its outcome and a ``Mask`` that hides its secrets.

        The wait for a token counts towards the timeout. The token's audience is derived from
        ``job_url``, the job's URL template. ``on_token`` is awaited with the token's secret values
        before the request is sent. Raises only ``NotSent`` and the exceptions of ``on_token``.
        """
        trace, began = CallTrace(), self._clock.monotonic()
        required: CredentialType | None = "aws" if aws_service else None
        if any(header.lower() == "authorization" for header, _ in request.headers):
            required = "tls"
        try:
            use = CredentialUse(name=name, url=parse_url(request.url).origin, type=required)
            async with asyncio.timeout(request.timeout):
                session = await self._get_session(namespace, use)
                audience = session.credential.audience_for(job_url or request.url)
                tokens = session.token_cache(audience)
                token = None if tokens is None else await tokens.get(request.timeout / 2)
        except InvalidInput as error:
            return build_outcome(trace, "protocol", error.problems[0].message), _NO_MASK
        except CallFailed as error:
            return build_outcome(trace, error.kind, f"credential {name}: {error.reason}"), _NO_MASK
        except TimeoutError:
            reason = f"credential {name}: no token within {request.timeout:g}s"
            return build_outcome(trace, "timeout", reason), _NO_MASK
        if on_token is not None and token is not None and token.mask.values:
            await on_token(token.mask.values)
        added = () if token is None else token.headers(request, aws_service)
        names = {header.lower() for header, _ in added}
        waited = self._clock.monotonic() - began
        outcome = await self._send(
            replace(
                request,
                headers=[
                    *(header for header in request.headers if header[0].lower() not in names),
                    *added,
                ],
                confidential=request.confidential | names,
                tls_context=session.tls,
                timeout=max(0.001, request.timeout - round(waited, 2)),
            )
        )
        outcome.total_ms = round(outcome.total_ms + waited * 1_000, 3)
        if outcome.request_written:
            outcome.send_delay_ms += int(waited * 1_000)
        if tokens is None or token is None:
            return outcome, _NO_MASK
        if session.credential.type == "aws" and (outcome.status or 0) >= 400:
            outcome.aws_error = find_error_code(outcome)
        status = 401 if means_expired_keys(outcome.aws_error) else outcome.status
        if status in REJECTION_PAUSE:
            tokens.report_rejection(token, status)
            outcome.token_rejected = True
            outcome.hint = f"sent the credential {name}{audience and f' for audience {audience}'}"
        return outcome, token.mask

    def uses_default_tls(self, namespace: str, name: str) -> bool:
        """Whether a credential is loaded, and has neither a client certificate nor a custom CA."""
        entry = self._entries.get((namespace, name))
        return entry is not None and entry.session is not None and entry.session.tls is None

    def prefetch(self, namespace: str, use: CredentialUse) -> None:
        """Start to fetch the token for an upcoming call."""
        if (namespace, use) not in self._prefetches:
            self._prefetches[namespace, use] = asyncio.create_task(self._prefetch(namespace, use))

    async def _prefetch(self, namespace: str, use: CredentialUse) -> None:
        try:
            with suppress(CallFailed, InvalidInput):  # The attempt reports it.
                session = await self._get_session(namespace, use)
                if tokens := session.token_cache(session.credential.audience_for(use.url)):
                    tokens.refresh_if_due()
        finally:
            del self._prefetches[namespace, use]

    async def _get_session(self, namespace: str, use: CredentialUse) -> CredentialSession:
        """Return a credential's cached tokens and TLS context, reloading them if it has changed.

        Raises ``InvalidInput`` if the credential does not fit the call, and ``CallFailed`` if it
        cannot be loaded.
        """
        try:
            definition = await self._catalog.require(namespace, use)
            names = [name for _, name in definition.secret_refs()]
            if not all(self._vault.has(namespace, name) for name in names):
                await self._vault.refresh()
            await self._vault.ensure_loaded(namespace, names)
            credential = definition.with_secrets(
                resolve_secret_values(self._vault, namespace, names)
            )
        except StoreError as error:
            raise CallFailed("connection", f"cannot be loaded: {error}") from None
        except SecretUnavailable as error:
            raise CallFailed("connection", str(error)) from None
        except CannotRender as error:
            raise CallFailed("protocol", str(error)) from None
        if problem := self._catalog.grants.find_problem(namespace, credential):
            raise CallFailed("blocked", problem)
        entry = self._entries.setdefault((namespace, use.name), _CachedSession(asyncio.Lock()))
        async with entry.lock:
            if (entry.definition, entry.resolved) != (definition, credential):
                previous = entry.session if entry.definition == definition else None
                entry.session = await self._replace_session(
                    namespace, use.name, credential, previous
                )
                entry.definition, entry.resolved = definition, credential
        assert entry.session is not None  # noqa: S101  # set with the definition
        entry.session.check_expiry()
        return entry.session

    async def _replace_session(
        self,
        namespace: str,
        name: str,
        credential: Credential,
        previous: CredentialSession | None,
    ) -> CredentialSession:
        """Load a credential. If only its secrets changed, ``previous`` serves until they work."""
        try:
            session = await asyncio.to_thread(self._create_session, namespace, name, credential)
        except CallFailed as error:
            if previous is None or isinstance(error.__cause__, OSError):
                raise
            log.warning(
                "credential.change_ignored",
                namespace=namespace,
                credential=name,
                error=error.reason,
            )
            return previous
        if previous is not None:
            session.inherit_tokens(previous)
        return session

    def _create_session(
        self, namespace: str, name: str, credential: Credential
    ) -> CredentialSession:
        from tocsin.delivery.auth.session import CredentialSession

        try:
            return CredentialSession(namespace, name, credential, self._send, self._clock)
        except (InvalidInput, MissingExtra, OSError) as error:
            raise CallFailed("protocol", str(error)) from error

    async def refresh(self, _now: Millis) -> None:
        """Reload credentials that other nodes changed, and discard the tokens of deleted ones."""
        await self._catalog.refresh()
        self._entries = {
            key: entry for key, entry in self._entries.items() if self._catalog.get(*key)
        }

    async def close(self) -> None:
        """Cancel all token requests that are in progress."""
        tasks: list[asyncio.Task[object]] = [*self._prefetches.values()]
        for entry in self._entries.values():
            tasks += entry.session.fetch_tasks() if entry.session else ()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
