"""The values of external secrets: read in the background, and kept only in memory."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

import structlog

from tocsin.domain.secrets.external_sources import (
    SecretSource,
    SourceRule,
    allowed_paths,
    is_under_roots,
)
from tocsin.domain.secrets.references import SecretNotReadYet, SecretUnavailable
from tocsin.listeners import Listeners
from tocsin.services.secrets.external_readers import SecretReader, SourceError, SourceOutage
from tocsin.services.secrets.schemas import MAX_VALUE, MIN_VALUE

log = structlog.stdlib.get_logger("tocsin.secrets")

SecretKey: TypeAlias = tuple[str, str]
"""Namespace and name."""

FIRST_READ_WAIT = 3.0
"""Seconds that a request waits for the first read of a secret."""

STARTUP_GRACE = 120.0
"""Seconds after a node learns of a secret in which due runs wait for an unavailable source."""

READ_TIMEOUT = 20.0
MIN_READ_INTERVAL = 0.5
RENEW_RETRY = 5.0

MAX_ROUNDS = 3
"""How often a group of secrets is read in a row while values keep changing."""

READS = 4
"""Concurrent periodic reads of a kind of source. As many again are kept for waiting calls."""


class _Group(NamedTuple):
    """The secrets of one namespace and kind of source, whose values change together."""

    namespace: str
    kind: str


class _Location(NamedTuple):
    """A file or a Vault path. One read yields all of its secrets."""

    group: _Group
    path: str


class _Failure(NamedTuple):
    reason: str
    outage: bool


@dataclass(slots=True, repr=False)
class ExternalSecret:
    """The cached value and the last read error of one external secret on this node."""

    key: SecretKey
    source: SecretSource
    tracked_at: float
    value: str | None = None
    last_value: str | None = None
    """The value, even after an outage has outlasted ``max_stale``."""
    error: str | None = None
    """Why the last read failed. During an outage there may still be a value."""
    latest: str | _Failure | None = None
    """The result of the last read, which may not have taken effect yet."""
    read_at: float = 0.0
    expires_at: float | None = None
    """When the value is too old to use in an outage; ``None`` until there has been one."""

    @property
    def in_outage(self) -> bool:
        """Whether the last read failed because the source is unavailable."""
        return isinstance(self.latest, _Failure) and self.latest.outage

    @property
    def location(self) -> _Location:
        """The file or Vault path that holds the secret."""
        return _Location(_Group(self.key[0], self.source.kind), self.source.path)


@dataclass(slots=True)
class _Source:
    """A reader with its own threads, so that a hanging source does not hold up another."""

    reader: SecretReader
    pool: ThreadPoolExecutor
    periodic: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(READS))
    urgent: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(READS))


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
        self.login_errors: dict[str, str] = {}
        """Why this process cannot log in or renew its login, by kind of source."""
        self.changed = Listeners[[]]()
        """Notified when a secret's value has changed or expired."""
        self._sources = {
            kind: _Source(reader, ThreadPoolExecutor(2 * READS + 1, kind))
            for kind, reader in (readers or {}).items()
        }
        self._refresh = refresh
        self._max_stale = max_stale
        self._locations: dict[_Location, list[ExternalSecret]] = {}
        self._periodic: dict[_Group, asyncio.Task[None]] = {}
        self._urgent: dict[_Location, asyncio.Task[None]] = {}

    def track(self, sources: Mapping[SecretKey, SecretSource]) -> None:
        """Set which external secrets to refresh, keeping cached values whose source is the same."""
        kept = {
            key: secret for key, secret in self.secrets.items() if secret.source == sources.get(key)
        }
        new = [ExternalSecret(key, sources[key], _now()) for key in sources if key not in kept]
        self.secrets = kept | {secret.key: secret for secret in new}
        self._locations = {}
        for secret in self.secrets.values():
            self._locations.setdefault(secret.location, []).append(secret)
        groups = {location.group for location in self._locations}
        for group in self._periodic.keys() - groups:
            self._periodic.pop(group).cancel()
        for location in self._urgent.keys() - self._locations.keys():
            self._urgent.pop(location).cancel()
        for secret in new:
            if secret.location.group in self._periodic:
                self._read_urgently(secret)
        for group in groups - self._periodic.keys():
            self._periodic[group] = asyncio.create_task(self._reread_periodically(group))

    async def ensure_loaded(self, keys: Iterable[SecretKey]) -> None:
        """Raise ``SecretUnavailable`` if one of the secrets is external and has no value."""
        missing = [secret for secret in self._find(keys) if secret.value is None]
        reads = [(secret, self._read_urgently(secret)) for secret in missing]
        if first := [task for secret, task in reads if secret.latest is None]:
            await asyncio.wait(first, timeout=FIRST_READ_WAIT)
        for secret in missing:
            if secret.value is None:
                subject = f"cannot read the secret {secret.key[1]} from {secret.source}"
                error = SecretNotReadYet if _is_loading(secret) else SecretUnavailable
                raise error(f"{subject}: {secret.error or 'there is no response yet'}")

    def is_loading(self, keys: Iterable[SecretKey]) -> bool:
        """Whether one of the secrets has had no value on this node yet, but should soon."""
        return any(map(_is_loading, self._find(keys)))

    async def wait_while_loading(self, keys: Sequence[SecretKey]) -> None:
        """Read secrets ahead of all others, until ``is_loading`` is false."""
        while loading := list(filter(_is_loading, self._find(keys))):
            await asyncio.wait([self._read_urgently(secret) for secret in loading])

    def _find(self, keys: Iterable[SecretKey]) -> list[ExternalSecret]:
        return [self.secrets[key] for key in keys if key in self.secrets]

    async def read(self, namespace: str, source: SecretSource) -> str:
        """Read an external secret if the namespace may access it; raises ``SourceError``."""
        location = _Location(_Group(namespace, source.kind), source.path)
        result = _select_field(await self._read_fields(location, urgent=True), source)
        if isinstance(result, _Failure):
            raise (SourceOutage if result.outage else SourceError)(result.reason)
        return result

    async def _read_fields(
        self, location: _Location, *, urgent: bool
    ) -> Mapping[str, str] | _Failure:
        (namespace, kind), path = location
        roots = allowed_paths(self.rules, namespace, kind)
        if not is_under_roots(path, roots):
            allowed = f"only {', '.join(roots)}" if roots else f"no {kind} path"
            reason = f"TOCSIN_SECRET_SOURCES allows the namespace {namespace} {allowed}"
            return _Failure(reason, outage=False)
        source = self._sources[kind]
        try:
            async with source.urgent if urgent else source.periodic, asyncio.timeout(READ_TIMEOUT):
                return await asyncio.wrap_future(
                    source.pool.submit(source.reader.read, path, roots)
                )
        except TimeoutError:
            return _Failure(f"there was no response within {READ_TIMEOUT:g} s", outage=True)
        except SourceError as error:
            return _Failure(str(error), outage=isinstance(error, SourceOutage))
        except Exception as error:  # noqa: BLE001  # ending the task would freeze the values
            return _Failure(type(error).__name__, outage=False)

    async def renew_credentials(self) -> None:
        """Renew the readers' credentials until cancelled, then stop all reads."""
        try:
            await asyncio.gather(*map(self._keep_reader_logged_in, self._sources))
            await asyncio.Future()
        finally:
            self.track({})

    async def renew_logins(self) -> None:
        """Log in to each source if that is due, and update ``login_errors``."""
        await asyncio.gather(*map(self._renew_login, self._sources))

    async def _keep_reader_logged_in(self, kind: str) -> None:
        while (delay := await self._renew_login(kind)) is not None:  # noqa: ASYNC110  # a timer
            await asyncio.sleep(delay)

    async def _renew_login(self, kind: str) -> float | None:
        """Return the seconds until the next renewal, or ``None`` if the source needs none."""
        source = self._sources[kind]
        try:
            delay = await asyncio.wrap_future(source.pool.submit(source.reader.renew_login))
        except SourceError as error:
            if kind not in self.login_errors:
                log.warning("secrets.login_failed", source=kind, error=str(error))
            self.login_errors[kind] = str(error)
            return RENEW_RETRY
        self.login_errors.pop(kind, None)
        return delay

    def _read_urgently(self, secret: ExternalSecret) -> asyncio.Task[None]:
        """Read a secret that has no value, without waiting behind the periodic reads."""
        location = secret.location

        async def read() -> None:
            if secret.latest is not None:
                await asyncio.sleep(secret.read_at + MIN_READ_INTERVAL - _now())
            await self._read_location(location, urgent=True)

        if location not in self._urgent or self._urgent[location].done():
            self._urgent[location] = asyncio.create_task(read())
        return self._urgent[location]

    async def _reread_periodically(self, group: _Group) -> None:
        backoff = MIN_READ_INTERVAL
        while True:
            # A key may be rotated between the reads of its two halves. So changes take effect
            # together, after another round of reads has found nothing new.
            for _ in range(MAX_ROUNDS):
                locations = [location for location in self._locations if location.group == group]
                if not any(await asyncio.gather(*map(self._read_location, locations))):
                    break
            secrets = [secret for secret in self.secrets.values() if secret.location.group == group]
            for secret in secrets:
                self._apply_latest(secret)
            if not self.rules:
                return
            if any(secret.in_outage for secret in secrets):
                delay = backoff = min(2 * backoff, self._refresh)
            else:
                delay, backoff = self._refresh, MIN_READ_INTERVAL
            await asyncio.sleep(delay)

    async def _read_location(self, location: _Location, *, urgent: bool = False) -> bool:
        """Read a file or Vault path; return whether a secret that has a value has changed."""
        fields = await self._read_fields(location, urgent=urgent)
        changed = False
        for secret in self._locations.get(location, ()):
            before, secret.latest = secret.latest, _select_field(fields, secret.source)
            secret.read_at = _now()
            if secret.value is None:
                self._apply_latest(secret)
            elif secret.latest != before:
                changed = True
        return changed

    def _apply_latest(self, secret: ExternalSecret) -> None:
        namespace, name = secret.key
        before, result = secret.value, secret.latest
        if isinstance(result, _Failure):
            if secret.error is None:
                log.warning(
                    "secret.unavailable", namespace=namespace, name=name, error=result.reason
                )
            secret.error = result.reason
            if not result.outage:
                secret.value = secret.last_value = None
            elif _now() >= (secret.expires_at or 0):
                secret.value = None
        elif result is not None:
            if secret.error is not None:
                log.info("secret.available", namespace=namespace, name=name)
            secret.value = secret.last_value = result
            secret.error, secret.expires_at = None, secret.read_at + self._max_stale
        if secret.value != before:
            self.changed.notify()


def _is_loading(secret: ExternalSecret) -> bool:
    if isinstance(secret.latest, _Failure) and secret.expires_at is None:
        return secret.latest.outage and _now() < secret.tracked_at + STARTUP_GRACE
    return secret.latest is None


def _select_field(fields: Mapping[str, str] | _Failure, source: SecretSource) -> str | _Failure:
    if isinstance(fields, _Failure):
        return fields
    value = fields.get(source.field)
    if value is None:
        return _Failure(f"the secret has no field {source.field}", outage=False)
    try:
        size = len(value.encode())
    except UnicodeEncodeError:
        return _Failure("it contains an unpaired surrogate", outage=False)
    if len(value) < MIN_VALUE or size > MAX_VALUE:
        reason = f"a value must have {MIN_VALUE} characters to {MAX_VALUE:,} bytes"
        return _Failure(reason, outage=False)
    return value


def _now() -> float:
    return asyncio.get_running_loop().time()
