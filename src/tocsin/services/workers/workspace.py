"""Runs a request's work in a worker, with services that read the node's store.

The worker has no database connection. So it works with every store, and killing it cannot leave a
transaction open.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import partial
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from typing_extensions import override

from tocsin.cluster.bus import Bus
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.secrets.external_sources import SecretSource
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import Services
from tocsin.services.resource_services import ResourceFactory, ResourceOptions, ResourceServices
from tocsin.services.secrets.cache import Vault, VaultContent
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.stats.timeline import TimelineService
from tocsin.services.workers.main import call_node
from tocsin.services.workers.pool import Turn
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost

P = ParamSpec("P")
T = TypeVar("T")

DOCUMENT_COPIES = 3
"""The least memory that stored documents take, in the node and a worker, for each byte."""


async def run_in_worker(
    services: Services,
    scope: CallerScope,
    work: Callable[["Workspace"], Coroutine[Any, Any, T]],
    body: AsyncIterator[bytes] | None = None,
) -> T:
    """Wait for the caller's turn, and return the result of ``work``; see ``WorkerPool.turn``.

    ``body`` is read during the turn, so that waiting requests use no memory.
    """
    async with services.workers.turn(scope) as turn:
        return await run_in_turn(turn, services, scope, work, body)


async def run_in_turn(
    turn: Turn,
    services: Services,
    scope: CallerScope,
    work: Callable[["Workspace"], Coroutine[Any, Any, T]],
    body: AsyncIterator[bytes] | None,
) -> T:
    """Like ``run_in_worker``, for a caller who has the turn."""
    factory = services.factory
    await factory.store.finish_batch(scope.namespace)
    host = _Host(services=services, turn=turn, namespace=scope.namespace, body=body)
    secrets = factory.vault.content(scope.namespace)
    return await turn.call(_run, work, scope, factory.options, secrets, factory.now(), host=host)


def _run(
    work: Callable[["Workspace"], Coroutine[Any, Any, T]],
    scope: CallerScope,
    options: ResourceOptions,
    secrets: VaultContent,
    now: Millis,
) -> T:
    loop = asyncio.new_event_loop()
    try:
        return loop.run_until_complete(work(Workspace(scope, options, secrets, now)))
    finally:
        loop.close()


class Workspace:
    """What work in a worker can use."""

    def __init__(
        self, scope: CallerScope, options: ResourceOptions, secrets: VaultContent, now: Millis
    ) -> None:
        self.scope = scope
        self._now = now
        store = cast("Any", _NodeStore(self))
        vault = _NodeVault(self, secrets, options)
        factory = ResourceFactory(
            options=options,
            store=store,
            vault=vault,
            now=self.now,
            new_id=Uuid7(self.now),
            offload=_run_here,
        )
        self.services = factory.make(Bus(), options.catalog(store))
        """Their caches and listeners are not the node's, so most writes need ``save``."""
        self.draft = factory.draft
        self.timeline = TimelineService(store=store, now=self.now).with_scope(scope)

    def now(self) -> Millis:
        """Return the node's time at its last message."""
        return self._now

    def read_body(self) -> bytes:
        """Receive the request's body."""
        return b"".join(iter(partial(self.ask, _next_chunk), None))

    def require_memory(self, size: int) -> None:
        """End the work at once, unless the node has so many more bytes free."""
        self.ask(_require_memory, size)

    async def save(
        self,
        function: Callable[Concatenate[ResourceServices, P], Awaitable[T]],
        *arguments: P.args,
        **options: P.kwargs,
    ) -> T:
        """Make a change on the node, with its services. The change must be small."""
        return self.ask(_save, function, arguments, options)  # type: ignore[no-any-return]

    def ask(self, function: Callable[..., Awaitable[Any]], *arguments: object) -> Any:
        """Return the result of one of this module's functions that run on the node."""
        value, self._now = call_node(_with_time, function, arguments)
        return value


async def _run_here(_scope: CallerScope, function: Callable[[], T], /) -> T:
    return function()


class _NodeStore:
    """Passes each call on to the node's store."""

    def __init__(self, workspace: Workspace) -> None:
        self._ask = workspace.ask

    def __getattr__(self, name: str) -> Callable[..., Awaitable[Any]]:
        async def call(*arguments: object, **options: object) -> Any:
            return self._ask(_call_store, name, arguments, options)

        return call

    async def find_jobs(self, namespace: str, names: Sequence[str]) -> dict[str, Job]:
        return self._read_in_parts("find_jobs", names, namespace)

    async def list_documents(self, namespace: str | None, *kinds: DocumentKind) -> object:
        return self._ask(_list_documents, namespace, kinds)

    async def get_document(self, namespace: str, kind: DocumentKind, name: str) -> object:
        if (
            kind is DocumentKind.OWNER
        ):  # Only a record can be too large for the memory that is left.
            self._ask(_require_documents, namespace, (kind,))
        return self._ask(_call_store, "get_document", (namespace, kind, name), {})

    async def get_jobs(self, ids: Sequence[str]) -> dict[str, Job]:
        return self._read_in_parts("get_jobs", list(ids))

    def _read_in_parts(self, name: str, keys: Sequence[str], *arguments: str) -> dict[str, Job]:
        found: dict[str, Job] = {}
        start = 0
        while part := keys[start : start + JOBS_PER_READ]:
            count, jobs = self._ask(_read_first_jobs, name, arguments, part)
            found |= jobs
            start += count
        return found


class _NodeVault(Vault):
    """A copy of the node's secrets of one namespace."""

    def __init__(
        self, workspace: Workspace, content: VaultContent, options: ResourceOptions
    ) -> None:
        super().__init__(
            store=cast("Any", None),
            cipher=options.cipher,
            now=workspace.now,
            external=ExternalSecrets(content.rules),
        )
        self._ask = workspace.ask
        self._load(content)

    @override
    async def refresh(self) -> None:
        if (content := self._ask(_refresh_secrets, self.changes)) is not None:
            self._load(content)

    @override
    async def read_source(self, namespace: str, source: SecretSource) -> str:
        return self._ask(_read_source, source)  # type: ignore[no-any-return]

    def _load(self, content: VaultContent) -> None:
        self._decrypted, self.undecryptable = content.decrypted, content.undecryptable
        self.external.secrets, self.changes = content.external, content.changes


# --- on the node


@dataclass(frozen=True, kw_only=True, slots=True)
class _Host:
    services: Services
    turn: Turn
    namespace: str
    body: AsyncIterator[bytes] | None


async def _with_time(
    host: _Host, function: Callable[..., Awaitable[T]], arguments: Sequence[object]
) -> tuple[T, Millis]:
    return await function(host, *arguments), host.services.factory.now()


async def _next_chunk(host: _Host) -> bytes | None:
    return None if host.body is None else await anext(host.body, None)


async def _require_memory(host: _Host, size: int) -> None:
    host.services.workers.require_memory(host.turn, size)


async def _save(
    host: _Host,
    function: Callable[..., Awaitable[T]],
    arguments: Sequence[object],
    options: Mapping[str, object],
) -> T:
    host.turn.note_saving()
    own = {field.name: getattr(host.services, field.name) for field in fields(ResourceServices)}
    own["calendars"] = host.services.calendars.with_offload(host.turn.offload)
    return await function(ResourceServices(**own), *arguments, **options)


async def _call_store(
    host: _Host, name: str, arguments: Sequence[object], options: Mapping[str, object]
) -> object:
    if "audit" in options:  # Only writes have it.
        host.turn.note_saving()
    return await getattr(host.services.factory.store, name)(*arguments, **options)


async def _read_first_jobs(
    host: _Host, name: str, arguments: Sequence[object], keys: Sequence[str]
) -> tuple[int, object]:
    """Look up as many keys as fit into one read; return their number and the jobs."""
    if len(keys) > 1:
        sizes = await host.services.factory.store.measure_jobs(host.namespace, keys)
        keys = next(divide_by_cost(keys, lambda key: sizes.get(key, 0), BYTES_PER_READ))
    return len(keys), await _call_store(host, name, (*arguments, keys), {})


async def _require_documents(
    host: _Host, namespace: str | None, kinds: Sequence[DocumentKind]
) -> None:
    size = await host.services.factory.store.measure_documents(namespace, *kinds)
    await _require_memory(host, DOCUMENT_COPIES * size)


async def _list_documents(
    host: _Host, namespace: str | None, kinds: Sequence[DocumentKind]
) -> object:
    await _require_documents(host, namespace, kinds)
    return await host.services.factory.store.list_documents(namespace, *kinds)


async def _refresh_secrets(host: _Host, known: int) -> VaultContent | None:
    vault = host.services.factory.vault
    await vault.refresh()
    return None if vault.changes == known else vault.content(host.namespace)


async def _read_source(host: _Host, source: SecretSource) -> str:
    return await host.services.factory.vault.read_source(host.namespace, source)
