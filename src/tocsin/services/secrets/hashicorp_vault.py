"""Read secrets from HashiCorp Vault's KV v2 engine. Requires the ``vault`` extra."""

import json
import os
import ssl
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from math import inf
from pathlib import Path
from typing import Any, NamedTuple

import hvac
from hvac.adapters import JSONAdapter
from hvac.exceptions import (
    Forbidden,
    InvalidPath,
    InvalidRequest,
    RateLimitExceeded,
    UnexpectedError,
    VaultDown,
    VaultError,
)

from tocsin.services.common.urllib3_tls import adapt_session
from tocsin.services.secrets.external_readers import SecretReader, SourceError, SourceOutage

TIMEOUT = 5.0

OUTAGE_PAUSE = 1.0
"""Seconds after a failure in which queued reads fail at once, instead of each timing out."""

REJECTION_PAUSE = {"token": 300.0, "approle": 300.0, "kubernetes": 60.0}
"""Seconds until a rejected login is repeated, if it does not count towards a lockout.

Vault also rejects valid logins: while a role is locked, and while it cannot reach Kubernetes.
"""

RENEW_CHECK_INTERVAL = 1.0
SERVICE_ACCOUNT_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/token"

_CA_VARIABLES = (
    *("VAULT_CACERT", "VAULT_CAPATH", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"),
    *("SSL_CERT_FILE", "SSL_CERT_DIR"),
)


class _Rejection(NamedTuple):
    """A login that Vault rejected, and when it may be repeated."""

    credential: str
    reason: str
    until: float


class _VaultOnlyAdapter(JSONAdapter):  # type: ignore[misc]  # hvac has no types
    """Keeps a proxy's error page from counting as a deletion, a denial or a rejected login."""

    def request(self, *args: Any, **kwargs: Any) -> Any:
        try:
            return super().request(*args, **kwargs)
        except (Forbidden, InvalidPath, InvalidRequest) as error:
            match error.json:
                # The second is the response for a deleted version.
                case {"errors": list()} | {"data": {"metadata": dict()}}:
                    raise
            status = {Forbidden: 403, InvalidPath: 404}.get(type(error), 400)
            raise UnexpectedError(errors=[f"status {status}, probably from a proxy"]) from None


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
        self._client = hvac.Client(
            url,
            token="",  # Or hvac would use ~/.vault-token.
            verify=ca or _find_authorities(),
            timeout=TIMEOUT,
            namespace=namespace or None,
            adapter=_VaultOnlyAdapter,
        )
        adapt_session(self._client.session)
        self._method = method
        self._mount = mount or method
        self._role = role
        self._secret = secret
        self._secret_file = Path(secret_file or SERVICE_ACCOUNT_FILE)
        self._login_lock = threading.Lock()
        self._rejection: _Rejection | None = None
        self._ttl = 0
        self._renew_at = self._paused_until = -inf
        self._outage = ""

    def read(self, path: str, _roots: Sequence[str]) -> dict[str, str]:
        """Return the fields of the latest version; values that are not strings become JSON."""
        with self._detect_outage(one_path=True):
            try:
                secret = self._get_with_login(path)["data"]
            except InvalidPath:
                raise SourceError("Vault has no such secret, or it is deleted") from None
            except Forbidden:
                raise SourceError("Vault's policy denies reading it") from None
        if "metadata" not in secret or not isinstance(secret.get("data"), dict):
            raise SourceError("it is not in a KV version 2 engine")
        return {
            field: value if isinstance(value, str) else json.dumps(value)
            for field, value in secret["data"].items()
            if value is not None
        }

    def renew_login(self) -> float:
        """Renew the token at half of its TTL, and log in again when it nears its maximum TTL."""
        with self._login_lock:
            if time.monotonic() >= self._renew_at:
                ttl = 0
                if self._client.token:
                    # Vault refuses if the token has expired, or is not renewable.
                    with self._detect_outage(), suppress(Forbidden, InvalidRequest):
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
        with self._login_lock:
            if self._client.token in {token, ""}:
                self._client.token, self._renew_at = "", -inf
                self._login()
        return self._client.adapter.get(f"/v1/{path}")

    def _login(self) -> None:
        """Replace the token; if that fails, the present one stays in use."""
        secret = self._read_credential()
        last = self._rejection
        if last is not None and last.credential == secret and time.monotonic() < last.until:
            raise SourceOutage(last.reason)
        with self._detect_outage():
            try:
                self._client.token, self._ttl = self._request_token(secret)
            except (Forbidden, InvalidPath, InvalidRequest) as error:
                self._rejection = self._describe_rejection(secret, error)
            else:
                self._rejection = None
        if self._rejection is not None:
            raise SourceOutage(self._rejection.reason)
        self._schedule_renewal(self._ttl)

    def _read_credential(self) -> str:
        try:
            # Read each time: Kubernetes and Vault Agent replace the file.
            secret = (self._secret or self._secret_file.read_text(errors="replace")).strip()
        except OSError as error:
            raise SourceOutage(f"cannot read {self._secret_file}: {error.strerror}") from None
        if not (secret and secret.isascii() and secret.isprintable()):
            raise SourceOutage("the token or secret ID for Vault is not one line of ASCII text")
        return secret

    def _request_token(self, secret: str) -> tuple[str, int]:
        """Return a token and its TTL, without changing the token that reads use meanwhile."""
        adapter = _VaultOnlyAdapter.from_adapter(self._client.adapter)
        auth = hvac.api.AuthMethods(adapter)
        if self._method == "token":
            adapter.token = secret
            return secret, auth.token.lookup_self()["data"]["ttl"]
        adapter.token = ""
        issued = getattr(auth, self._method).login(self._role, secret, mount_point=self._mount)
        return issued["auth"]["client_token"], issued["auth"]["lease_duration"]

    def _describe_rejection(self, secret: str, error: VaultError) -> _Rejection:
        cause = _error_reason(error).replace(secret, "***")
        reason = f"Vault rejected the {self._method} login: {cause}"
        if self._method == "approle" and isinstance(error, InvalidRequest):
            # Five of these lock the role for 15 minutes, for all nodes and all other clients.
            # Each process tries once, so five that share an invalid ID still lock it.
            remedy = "restart with a valid one" if self._secret else f"replace {self._secret_file}"
            return _Rejection(secret, f"{reason}; this secret ID is not tried again: {remedy}", inf)
        pause = REJECTION_PAUSE[self._method]
        if self._method == "approle" and isinstance(error, Forbidden):
            reason += "; failed logins may have locked the role (vault read sys/locked-users)"
        return _Rejection(
            secret, f"{reason}; tried again every {pause:g} s", time.monotonic() + pause
        )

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
        except (VaultDown, RateLimitExceeded, OSError) as error:
            reason, one_path = f"Vault is unavailable: {_error_reason(error)}", False
        except VaultError as error:
            reason = f"Vault returned an error: {_error_reason(error)}"
        except AttributeError, KeyError, TypeError, ValueError:
            reason = "the response from TOCSIN_VAULT_URL is not from Vault's API"
        else:
            return
        if not one_path:
            self._outage, self._paused_until = reason, time.monotonic() + OUTAGE_PAUSE
        raise SourceOutage(reason) from None


def _find_authorities() -> str | None:
    """Return the file or folder of the trusted CAs. By itself, hvac ignores the system's."""
    named = filter(None, map(os.environ.get, _CA_VARIABLES))
    return next(named, ssl.get_default_verify_paths().cafile)


def _error_reason(error: BaseException) -> str:
    """Return Vault's message, or the innermost cause of a network error, on one line."""
    if isinstance(error, VaultError):
        return " ".join(" ".join(error.errors or [type(error).__name__]).split())[:200]
    cause = error.__cause__ or error.__context__
    return (
        str(error)[:200] if cause is None or isinstance(cause, VaultError) else _error_reason(cause)
    )
