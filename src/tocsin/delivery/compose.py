"""Building an attempt's request from its target, secrets and signature."""

from collections.abc import Mapping, Sequence
from typing import TypeAlias

from tocsin.delivery.request import (
    CompiledTarget,
    standard_headers,
)
from tocsin.delivery.secret_insertion import Credentials, MissingSecret, resolve_secret_values
from tocsin.delivery.signing import HEADER, Signer
from tocsin.domain.calls.placeholder_values import placeholder_values
from tocsin.domain.deferred.report_token import REPORT_HEADER
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.secrets.cache import Vault

MAX_CACHED_TARGETS = 100_000
"""Maximum compiled targets in the cache, which holds only those of frequent jobs."""

MAX_COMPILED_SIZE = 1 << 20
"""A larger target is not cached, because a few would displace all others."""

COMPILED_BYTES = 2**25
"""Maximum total size of the cached targets."""


MAX_CACHED_CREDENTIALS = 4_096
"""Maximum resolved credentials in the cache."""

Headers: TypeAlias = Sequence[tuple[str, str]]
_ResolvedCredentials: TypeAlias = tuple[Mapping[str, str], Headers, Mask]

_NO_VALUES: dict[str, str] = {}


class RequestComposer:
    """Renders requests, caching compiled targets and credentials."""

    def __init__(self, vault: Vault | None) -> None:
        self._vault = vault
        self._compiled: dict[str, tuple[int, CompiledTarget]] = {}
        self._compiled_bytes = 0
        """Bytes added since the cache was cleared, including replaced versions."""
        self._resolved: dict[tuple[str, Credentials], _ResolvedCredentials] = {}
        self._vault_version = 0
        """The version of the secrets when the cache was filled."""

    def compile(self, job: Job, target: HttpTarget) -> CompiledTarget:
        """Return a job's HTTP target with its templates parsed, cached per job version."""
        cached = self._compiled.get(job.id)
        if cached is not None and cached[0] == job.version:
            return cached[1]
        compiled = CompiledTarget(target)
        if not job.spec.schedule.is_frequent:
            return compiled
        if (size := compiled.size) > MAX_COMPILED_SIZE:
            return compiled
        if (
            len(self._compiled) >= MAX_CACHED_TARGETS
            or self._compiled_bytes + size > COMPILED_BYTES
        ):
            # Cheaper than LRU tracking.
            self._compiled.clear()
            self._compiled_bytes = 0
        if size <= COMPILED_BYTES:
            self._compiled_bytes += size
            self._compiled[job.id] = (job.version, compiled)
        return compiled

    def render(
        self, compiled: CompiledTarget, job: Job, execution: Execution
    ) -> tuple[str, Headers, bytes, Mask | None]:
        """Return the next attempt's URL, headers and body, and a ``Mask`` for their secrets.

        The input of a manual run replaces the job's body. Raises ``CannotRender``, for example if a
        secret is unavailable.
        """
        values = _NO_VALUES
        if compiled.templated:
            values = placeholder_values(job, execution, len(execution.attempts) + 1)
        authorization: Headers = ()
        mask = None
        if compiled.credentials is not None:
            secrets, authorization, mask = self._resolve_credentials(
                compiled.credentials, job, execution
            )
            if compiled.templated:
                values.update(secrets)
        kind, body = compiled.execution_body(execution, values)
        headers = compiled.headers(values, kind)
        headers += authorization
        return compiled.url(values), headers, body, mask

    def _resolve_credentials(
        self, credentials: Credentials, job: Job, execution: Execution
    ) -> _ResolvedCredentials:
        vault = self._vault
        if vault is None:
            raise MissingSecret("this node has no access to secrets")
        if self._vault_version != vault.changes or len(self._resolved) > MAX_CACHED_CREDENTIALS:
            self._resolved.clear()
            self._vault_version = vault.changes
        key = (execution.namespace, credentials)
        resolved = self._resolved.get(key)
        if resolved is None:
            secrets = resolve_secret_values(vault, execution.namespace, credentials.names)
            values = placeholder_values(job, execution, len(execution.attempts) + 1)
            values.update(secrets)
            authorization = credentials.authorization(values)
            resolved = (secrets, authorization, credentials.mask(secrets, authorization))
            if credentials.constant:
                self._resolved[key] = resolved
        return resolved


def signed_headers(execution: Execution, body: bytes, signer: Signer | None, at: Millis) -> str:
    """Return the headers that Tocsin adds to every call, signed if ``signer`` is given."""
    headers = standard_headers(execution, len(execution.attempts) + 1, at)
    if signer is None:
        return headers
    return f"{headers}{HEADER}: {signer.sign(execution.id, at // 1_000, body)}\r\n"


def deferred_work_headers(url: str, target: HttpTarget) -> Headers:
    """Return the headers that tell a target where and how often to report on long-running work."""
    timeout = None if target.deferred is None else target.deferred.heartbeat_timeout
    if timeout is None:
        return [(REPORT_HEADER, url)]
    return [(REPORT_HEADER, url), ("Tocsin-Heartbeat-Timeout", str(timeout // 1_000))]
