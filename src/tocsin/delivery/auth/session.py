"""Cached tokens and the TLS context for one version of a credential."""

import asyncio
import os
import re
import ssl
from functools import partial
from importlib import import_module
from tempfile import NamedTemporaryFile

import structlog
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
)

from tocsin.client.tls import create_context
from tocsin.delivery.auth.tokens import Send, Token, TokenCache
from tocsin.delivery.http import (
    CallFailed,
    HttpOutcome,
    HttpRequest,
    ResumingContext,
    system_context,
)
from tocsin.delivery.http.url import parse_url
from tocsin.domain.credentials.model import SECRET_FIELDS, Credential
from tocsin.domain.instant import DAY, format_instant
from tocsin.domain.secrets.value_masking import Mask
from tocsin.engine.clock import Clock
from tocsin.services.credentials.certificates import (
    check_keys,
    parse_certificates,
    parse_private_key,
)

log = structlog.stdlib.get_logger("tocsin.credentials")

EXPIRY_WARNING = 14 * DAY
MAX_REASON = 500
"""Characters of a provider's error that are kept."""


class CredentialSession:
    """A credential's cached tokens and TLS context; replaced when it or its secrets change."""

    def __init__(
        self, namespace: str, name: str, credential: Credential, send: Send, clock: Clock
    ) -> None:
        """Load keys and libraries (a blocking call); ``credential`` must include its secrets."""
        credential.require_library()
        self.credential = credential
        self._log = log.bind(namespace=namespace, credential=name)
        self._send = send
        self._clock = clock
        self._expires_at = check_keys(credential)
        self._warn_at = (self._expires_at or 0) - EXPIRY_WARNING
        self.tls = _tls_context(credential)
        self._tokens: dict[str, TokenCache] = {}
        self._prune_at = 64
        if credential.type != "tls":
            self._provider = import_module(f"tocsin.delivery.auth.{credential.provider}")

    def check_expiry(self) -> None:
        """Raise ``CallFailed`` if the client certificate expired; warn daily if it soon will."""
        if self._expires_at is None:
            return
        now = self._clock.now()
        if now > self._expires_at:
            expiry = format_instant(self._expires_at)
            raise CallFailed("tls", f"the client certificate expired at {expiry}; renew it")
        if now >= self._warn_at:
            self._warn_at = now + DAY
            self._log.warning("credential.expiring", expires_at=format_instant(self._expires_at))

    def token_cache(self, audience: str) -> TokenCache | None:
        """Return the token cache for an audience; ``None`` if the credential uses no tokens."""
        if self.credential.type == "tls":
            return None
        if audience not in self._tokens:
            if len(self._tokens) >= self._prune_at:
                self._tokens = {
                    key: token for key, token in self._tokens.items() if not token.expired
                }
                self._prune_at = 64 + 2 * len(self._tokens)
            fetch = partial(self._fetch, audience)
            self._tokens[audience] = TokenCache(fetch, self._clock.monotonic)
        return self._tokens[audience]

    def inherit_tokens(self, previous: CredentialSession) -> None:
        """Keep the tokens that were issued for the previous secrets, until they are replaced."""
        for audience, old in previous._tokens.items():
            if not old.expired and (tokens := self.token_cache(audience)):
                tokens.inherit(old)

    def fetch_tasks(self) -> list[asyncio.Task[Token | CallFailed]]:
        """Return the task of the latest token request for each audience."""
        return [token.task for token in self._tokens.values() if token.task is not None]

    async def _fetch(self, audience: str) -> Token:
        try:
            token: Token = await self._provider.fetch_token(
                self.credential, audience, self._send_token_request
            )
        except CallFailed as failure:
            mask = Mask([getattr(self.credential, name) for name in SECRET_FIELDS])
            reason = re.sub(r"[\s\x00-\x1f\x7f-\x9f]+", " ", mask(failure.reason))[:MAX_REASON]
            self._log.warning("credential.token_failed", error=reason)
            raise CallFailed(failure.kind, reason) from None
        return token

    async def _send_token_request(self, request: HttpRequest) -> HttpOutcome:
        if self.credential.allows(parse_url(request.url).origin):
            request.tls_context = self.tls
        return await self._send(request)


def _tls_context(credential: Credential) -> ssl.SSLContext | None:
    if credential.ca_certificate:
        authorities = parse_certificates("ca_certificate", credential.ca_certificate)
        trusted = b"".join(authority.public_bytes(Encoding.DER) for authority in authorities)
        context = create_context(ca_data=trusted, kind=ResumingContext)
    elif credential.client_certificate:
        context = system_context()
    else:
        return None
    if credential.client_certificate:
        # `ssl` reads keys only from files, so the key is encrypted with a one-time password.
        password = os.urandom(32).hex().encode()
        key = parse_private_key("client_key", credential.client_key).private_bytes(
            Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(password)
        )
        chain = parse_certificates("client_certificate", credential.client_certificate)
        with NamedTemporaryFile() as file:
            file.write(
                key + b"".join(certificate.public_bytes(Encoding.PEM) for certificate in chain)
            )
            file.flush()
            context.load_cert_chain(file.name, password=password)
    return context
