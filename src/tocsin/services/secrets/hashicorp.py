"""Read secrets from HashiCorp Vault's KV v2 engine. Requires the ``vault`` extra."""

import json
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from math import inf
from pathlib import Path
from typing import Any

import hvac
from hvac.exceptions import (
    Forbidden,
    InvalidPath,
    InvalidRequest,
    RateLimitExceeded,
    VaultDown,
    VaultError,
)

from tocsin.domain.secret_sources import SecretSource
from tocsin.services.secrets.readers import SecretReader, SourceError, SourceOutage

TIMEOUT = 5.0

OUTAGE_PAUSE = 1.0
"""Seconds after a failure in which queued reads fail at once, instead of each timing out."""

RENEW_CHECK_INTERVAL = 1.0
SERVICE_ACCOUNT_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/token"


class VaultReader(SecretReader):
    """Reads secrets from HashiCorp Vault, logging in by token, AppRole or Kubernetes."""

    def __init__(
        self,
        *,
        url: str,
        method: str,
        mount: str,
        role: str,
        secret: str | None,
        secret_file: str | None,
        namespace: str,
        ca: str | None,
    ) -> None:
        # Without the empty token, hvac would use ~/.vault-token.
        self._client = hvac.Client(
            url, token="", verify=ca, timeout=TIMEOUT, namespace=namespace or None
        )
        self._method = method
        self._mount = mount or method
        self._role = role
        self._secret = secret
        self._secret_file = Path(secret_file or SERVICE_ACCOUNT_FILE)
        self._login_lock = threading.Lock()
        self._ttl = 0
        self._renew_at = self._paused_until = -inf
        self._outage = ""

    def read(self, source: SecretSource, _roots: Sequence[str]) -> str:
        """Return a field of the latest version; values other than strings are returned as JSON."""
        with self._detect_outage(one_path=True):
            try:
                secret = self._get_with_login(source.path)["data"]
            except InvalidPath:
                raise SourceError("Vault has no such secret, or it is deleted") from None
            except Forbidden:
                raise SourceError("Vault's policy denies reading it") from None
        if "metadata" not in secret or not isinstance(secret.get("data"), dict):
            raise SourceError("it is not in a KV version 2 engine")
        value = secret["data"].get(source.field)
        if value is None:
            raise SourceError(f"the secret has no field {source.field}")
        return value if isinstance(value, str) else json.dumps(value)

    def renew_login(self) -> float:
        """Renew the token at half of its TTL, and log in again when it nears its maximum TTL."""
        if time.monotonic() >= self._renew_at:
            with self._login_lock, self._detect_outage():
                ttl = 0
                if self._client.token:
                    with suppress(Forbidden, InvalidRequest):  # Expired, or not renewable.
                        ttl = self._client.auth.token.renew_self()["auth"]["lease_duration"]
                if ttl and ttl >= self._ttl:
                    self._schedule_renewal(ttl)
                else:
                    self._login()
        return RENEW_CHECK_INTERVAL

    def _get_with_login(self, path: str) -> Any:
        if token := self._client.token:
            try:
                return self._client.adapter.get(f"/v1/{path}")
            except Forbidden:  # Vault returns 403 for both a bad token and a denied path.
                if self._client.is_authenticated() and token == self._client.token:
                    raise
        with self._login_lock, self._detect_outage():
            if token == self._client.token:
                self._login()
        return self._client.adapter.get(f"/v1/{path}")

    def _login(self) -> None:
        auth = self._client.auth
        try:
            # Read each time: Kubernetes and Vault Agent replace the file.
            secret = (self._secret or self._secret_file.read_text()).strip()
        except OSError as error:
            raise SourceOutage(f"cannot read {self._secret_file}: {error.strerror}") from None
        if not (secret.isascii() and secret.isprintable()):
            raise SourceOutage("the credential for Vault is not one line of ASCII text")
        try:
            if self._method == "token":
                self._client.token = secret
                self._ttl = auth.token.lookup_self()["data"]["ttl"]
            else:
                login = getattr(auth, self._method).login
                response = login(self._role, secret, mount_point=self._mount)
                self._ttl = response["auth"]["lease_duration"]
        except (Forbidden, InvalidPath, InvalidRequest) as error:
            reason = _error_reason(error).replace(secret or "***", "***")
            raise SourceOutage(f"Vault rejected the {self._method} login: {reason}") from None
        self._schedule_renewal(self._ttl)

    def _schedule_renewal(self, ttl: int) -> None:
        self._renew_at = time.monotonic() + ttl / 2 if ttl else inf

    @contextmanager
    def _detect_outage(self, *, one_path: bool = False) -> Iterator[None]:
        """Convert Vault errors to ``SourceOutage``, and briefly stop sending requests to Vault.

        With ``one_path``, an error that may concern only one secret does not affect other reads.
        """
        if time.monotonic() < self._paused_until:
            raise SourceOutage(self._outage)
        try:
            yield
        except SourceOutage as error:
            reason = str(error)
        except (VaultDown, RateLimitExceeded, OSError) as error:
            reason, one_path = f"Vault is unavailable: {_error_reason(error)}", False
        except VaultError as error:
            reason = f"Vault returned an error: {_error_reason(error)}"
        except (KeyError, TypeError, ValueError):
            reason = "the response from TOCSIN_VAULT_URL is not from Vault's API"
        else:
            return
        if not one_path:
            self._outage, self._paused_until = reason, time.monotonic() + OUTAGE_PAUSE
        raise SourceOutage(reason) from None


def _error_reason(error: BaseException) -> str:
    """Return Vault's message, or the innermost cause of a network error, on one line."""
    if isinstance(error, VaultError):
        return " ".join(" ".join(error.errors or [type(error).__name__]).split())[:200]
    cause = error.__cause__ or error.__context__
    return (
        str(error)[:200] if cause is None or isinstance(cause, VaultError) else _error_reason(cause)
    )
