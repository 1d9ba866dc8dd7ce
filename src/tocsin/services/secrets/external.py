"""The values of external secrets: read in the background, and held only in memory."""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TypeAlias

import structlog

from tocsin.domain.secret_sources import SecretSource, SourceRule, allowed_paths, is_under_roots
from tocsin.domain.secrets import SecretUnavailable
from tocsin.services.secrets.readers import SecretReader, SourceError, SourceOutage
from tocsin.services.secrets.schemas import MAX_VALUE, MIN_VALUE

log = structlog.stdlib.get_logger("tocsin.secrets")

SecretKey: TypeAlias = tuple[str, str]
"""Namespace and name."""

FIRST_READ_WAIT = 3.0
"""Seconds from the start of a first read in which calls wait for it. They hold call slots."""

READ_TIMEOUT = 20.0
MIN_READ_INTERVAL = 0.5
RENEW_RETRY = 5.0
THREADS = 4


@dataclass(slots=True, repr=False)
class ExternalSecret:
    """The cached value and the last read error of one external secret on this node."""

    source: SecretSource
    value: str | None = None
    error: str | None = None
    """Why the last read failed. During an outage there may still be a value."""
    tracked_at: float = field(default_factory=time.monotonic)
    attempted: asyncio.Event = field(default_factory=asyncio.Event)
    needed: asyncio.Event = field(default_factory=asyncio.Event)


class ExternalSecrets:
    """Caches the values of external secrets, and rereads them every ``refresh`` seconds.

    While a source is unavailable, its last value is used for up to ``max_stale`` seconds.
    """

    def __init__(
        self,
        rules: Sequence[SourceRule] = (),
        readers: Mapping[str, SecretReader] | None = None,
        *,
        refresh: float = 0,
        max_stale: float = 0,
    ) -> None:
        self.rules = rules
        self.secrets: dict[SecretKey, ExternalSecret] = {}
        self.on_change: Callable[[], None] = lambda: None
        self._readers = readers or {}
        self._refresh = refresh
        self._max_stale = max_stale
        self._tasks: dict[SecretKey, asyncio.Task[None]] = {}
        # A hanging source must not take the threads of other sources, or of the event loop.
        self._pools = {kind: ThreadPoolExecutor(THREADS, kind) for kind in self._readers}

    def track(self, sources: Mapping[SecretKey, SecretSource]) -> None:
        """Set which external secrets to refresh, keeping cached values whose source is the same."""
        for key in [key for key, one in self.secrets.items() if one.source != sources.get(key)]:
            del self.secrets[key]
            self._tasks.pop(key).cancel()
        for key in sources.keys() - self.secrets.keys():
            secret = self.secrets[key] = ExternalSecret(sources[key])
            self._tasks[key] = asyncio.create_task(self._reread_periodically(key, secret))

    async def ensure_loaded(self, key: SecretKey) -> None:
        """Raise ``SecretUnavailable`` if a secret is external and has no value."""
        secret = self.secrets.get(key)
        if secret is None:
            return
        if not secret.attempted.is_set():
            await _wait_for_event(
                secret.attempted, secret.tracked_at + FIRST_READ_WAIT - time.monotonic()
            )
        if secret.value is None:
            secret.needed.set()
            reason = secret.error or "there is no response yet"
            raise SecretUnavailable(
                f"cannot read the secret {key[1]} from {secret.source}: {reason}"
            )

    async def read(self, namespace: str, source: SecretSource) -> str:
        """Read an external secret if the namespace may access it; raises ``SourceError``."""
        roots = allowed_paths(self.rules, namespace, source.kind)
        if not is_under_roots(source.path, roots):
            allowed = f"only {', '.join(roots)}" if roots else f"no {source.kind} path"
            raise SourceError(f"TOCSIN_SECRET_SOURCES allows the namespace {namespace} {allowed}")
        reading = self._pools[source.kind].submit(self._readers[source.kind].read, source, roots)
        try:
            async with asyncio.timeout(READ_TIMEOUT):
                value = await asyncio.wrap_future(reading)
        except TimeoutError:
            raise SourceOutage(f"there was no response within {READ_TIMEOUT:g} s") from None
        if len(value) < MIN_VALUE or len(value.encode()) > MAX_VALUE:
            raise SourceError(f"a value must have {MIN_VALUE} characters to {MAX_VALUE:,} bytes")
        return value

    async def renew_credentials(self) -> None:
        """Renew the readers' credentials until cancelled, then stop all reads."""
        try:
            await asyncio.gather(*map(self._keep_reader_logged_in, self._readers))
            await asyncio.Future()
        finally:
            self.track({})

    async def _keep_reader_logged_in(self, kind: str) -> None:
        delay: float | None = 0
        failing = False
        while delay is not None:
            await asyncio.sleep(delay)
            try:
                renewing = self._pools[kind].submit(self._readers[kind].renew_login)
                delay, failing = await asyncio.wrap_future(renewing), False
            except SourceError as error:
                if not failing:
                    log.warning("secrets.login_failed", source=kind, error=str(error))
                delay, failing = RENEW_RETRY, True

    async def _reread_periodically(self, key: SecretKey, secret: ExternalSecret) -> None:
        namespace, name = key
        expires_at, backoff = 0.0, MIN_READ_INTERVAL
        while True:
            before = secret.value
            try:
                secret.value = await self.read(namespace, secret.source)
            except Exception as error:  # noqa: BLE001  # ending this task would freeze the value
                reason = str(error) if isinstance(error, SourceError) else type(error).__name__
                if secret.error is None:
                    log.warning("secret.unavailable", namespace=namespace, name=name, error=reason)
                secret.error = reason
                if not isinstance(error, SourceOutage) or time.monotonic() >= expires_at:
                    secret.value = None
                delay = backoff = min(2 * backoff, self._refresh)
            else:
                if secret.error is not None:
                    log.info("secret.available", namespace=namespace, name=name)
                secret.error, expires_at = None, time.monotonic() + self._max_stale
                delay, backoff = self._refresh, MIN_READ_INTERVAL
            if secret.value != before:
                self.on_change()
            secret.attempted.set()
            if not self.rules:
                return
            secret.needed.clear()
            await asyncio.sleep(MIN_READ_INTERVAL)
            await _wait_for_event(secret.needed, delay - MIN_READ_INTERVAL)


async def _wait_for_event(event: asyncio.Event, timeout: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            await event.wait()
