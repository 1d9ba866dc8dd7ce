"""Runs a request's work in a worker, with services that read the node's store.

The worker has no database connection. So it works with every store, and killing it cannot leave a
transaction open.
"""

import asyncio
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import partial
from typing import Any, Concatenate, override

from tocsin.cluster.bus import Bus
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.secrets.external_sources import SecretSource
from tocsin.services.common.ids import Uuid7
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import Services
from tocsin.services.resource_services import ResourceFactory, ResourceOptions, ResourceServices
from tocsin.services.resources.store import StoreCall, StoreProxy
from tocsin.services.secrets.cache import Vault, VaultContent
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.stats.timeline import load_scheduled_jobs
from tocsin.services.workers.main import call_node
from tocsin.services.workers.pool import Turn
from tocsin.store.port.documents import Document
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost

DOCUMENT_COPIES = 3
"""The least memory that stored documents take, in the node and a worker, for each byte."""


async def run_in_worker[T](
    services: Services,
    scope: CallerScope,
    work: Callable[[Workspace], Coroutine[Any, Any, T]],
    body: list[bytes],
) -> T:
    """Wait for the caller's turn, and return the result of ``work``; see ``WorkerPool.run``."""
    return await services.workers.run(
        scope, lambda turn: run_in_turn(turn, services, scope, work, body), sum(map(len, body))
    )


async def run_in_turn[T](
    turn: Turn,
    services: Services,
    scope: CallerScope,
    work: Callable[[Workspace], Coroutine[Any, Any, T]],
    body: list[bytes],
) -> T:
    """Like ``run_in_worker``, for a caller who has the turn."""
    factory = services.factory
    await factory.store.finish_batch(scope.namespace)
    if turn.is_small:  # Reading empties the list, and the work may have to start again.
        body = body.copy()
    host = _Host(services=services, turn=turn, namespace=scope.namespace, body=body)
    secrets = factory.vault.content(scope.namespace)
    return await turn.call(_run, work, scope, factory.options, secrets, factory.now(), host=host)


def _run[T](
    work: Callable[[Workspace], Coroutine[Any, Any, T]],
    scope: CallerScope,
    options: ResourceOptions,
    secrets: VaultContent,
    now: Millis,
) -> T:
    loop = asyncio.new_event_loop()
    # An error leaves asynchronous generators unfinished. The loop would close each in a task that
    # never runs; without its hooks, Python closes them at once.
    loop.call_soon(sys.set_asyncgen_hooks, None, None)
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
        store = _NodeStore(self)
        vault = _NodeVault(self, store, secrets, options)
        factory = ResourceFactory(
            options=options,
            store=store,
            vault=vault,
            now=self.now,
            new_id=Uuid7(self.now),
            offload=self._offload,
        )
        self.services = factory.make(Bus(), options.catalog(store))
        """Their caches and listeners are not the node's, so most writes need ``save``."""
        self.draft = factory.draft
        self.find_scheduled = partial(load_scheduled_jobs, store, scope)

    def now(self) -> Millis:
        """Return the node's time at its last message."""
        return self._now

    def read_body(self) -> bytes:
        """Receive the request's body."""
        return b"".join(iter(partial(self.ask, _next_chunk), None))

    def require_memory(self, size: int) -> None:
        """End the work at once, unless the node has so many more bytes free."""
        self.ask(_require_memory, size)

    def require_process(self) -> None:
        """Leave a thread, before work whose cost does not follow from the size of its input."""
        self.ask(_require_process)

    async def _offload[T](self, _scope: CallerScope, function: Callable[[], T], /) -> T:
        self.require_process()
        return function()

    async def save[**P, T](
        self,
        function: Callable[Concatenate[ResourceServices, P], Awaitable[T]],
        *arguments: P.args,
        **options: P.kwargs,
    ) -> T:
        """Make a change on the node, with its services. The change must be small."""
        return self.ask(_save, function, arguments, options)

    def ask[*Ts, T](self, function: Callable[[_Host, *Ts], Awaitable[T]], *arguments: *Ts) -> T:
        """Return the result of one of this module's functions that run on the node."""
        value: T
        value, self._now = call_node(_with_time, function, arguments)
        return value


class _NodeStore(StoreProxy):
    """Passes each call on to the node's store, without letting the node load too much at once."""

    def __init__(self, workspace: Workspace) -> None:
        self._ask = workspace.ask
        self._namespace = workspace.scope.namespace

    async def read[T](self, call: StoreCall[T]) -> T:
        return self._ask(_read_store, call)

    async def write[T](self, call: StoreCall[T]) -> T:
        return self._ask(_write_store, call)

    async def list_documents(
        self, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        self._ask(_require_documents, namespace, kinds)
        return await super().list_documents(namespace, *kinds)

    async def get_document(self, namespace: str, kind: DocumentKind, name: str) -> Document | None:
        if kind is DocumentKind.OWNER:  # No other can be too large for the memory that is left.
            self._ask(_require_documents, namespace, (kind,))
        return await super().get_document(namespace, kind, name)

    async def find_jobs(self, namespace: str, names: Sequence[str]) -> dict[str, Job]:
        return await self._read_in_parts(partial(super().find_jobs, namespace), names)

    async def get_jobs(self, ids: Sequence[str]) -> dict[str, Job]:
        return await self._read_in_parts(super().get_jobs, list(ids))

    async def _read_in_parts(
        self, read: Callable[[Sequence[str]], Awaitable[dict[str, Job]]], refs: Sequence[str]
    ) -> dict[str, Job]:
        found: dict[str, Job] = {}
        for start in range(0, len(refs), JOBS_PER_READ):
            page = refs[start : start + JOBS_PER_READ]
            sizes = Counter(await self.measure_jobs(self._namespace, page) if page[1:] else {})
            for part in divide_by_cost(page, sizes.__getitem__, BYTES_PER_READ):
                found |= await read(part)
        return found


class _NodeVault(Vault):
    """A copy of the node's secrets of one namespace."""

    def __init__(
        self,
        workspace: Workspace,
        store: _NodeStore,
        content: VaultContent,
        options: ResourceOptions,
    ) -> None:
        super().__init__(
            store=store,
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
        return self._ask(_read_source, source)

    def _load(self, content: VaultContent) -> None:
        self._decrypted, self.undecryptable = content.decrypted, content.undecryptable
        self._in_body = content.in_body
        self.external.secrets, self.changes = content.external, content.changes


# --- on the node


@dataclass(frozen=True, kw_only=True, slots=True)
class _Host:
    services: Services
    turn: Turn
    namespace: str
    body: list[bytes]


async def _with_time[T](
    host: _Host, function: Callable[..., Awaitable[T]], arguments: Sequence[object]
) -> tuple[T, Millis]:
    return await function(host, *arguments), host.services.factory.now()


async def _next_chunk(host: _Host) -> bytes | None:
    return host.body.pop(0) if host.body else None


async def _require_memory(host: _Host, size: int) -> None:
    host.services.workers.require_memory(host.turn, size)


async def _save[T](
    host: _Host,
    function: Callable[..., Awaitable[T]],
    arguments: Sequence[object],
    options: Mapping[str, object],
) -> T:
    host.turn.note_saving()
    own = {field.name: getattr(host.services, field.name) for field in fields(ResourceServices)}
    own["calendars"] = host.services.calendars.with_offload(host.turn.offload)
    return await function(ResourceServices(**own), *arguments, **options)


async def _require_process(host: _Host) -> None:
    host.turn.require_process()


async def _read_store[T](host: _Host, call: StoreCall[T]) -> T:
    return await call(host.services.factory.store)


async def _write_store[T](host: _Host, call: StoreCall[T]) -> T:
    host.turn.note_saving()
    return await call(host.services.factory.store)


async def _require_documents(
    host: _Host, namespace: str | None, kinds: Sequence[DocumentKind]
) -> None:
    size = await host.services.factory.store.measure_documents(namespace, *kinds)
    await _require_memory(host, DOCUMENT_COPIES * size)


async def _refresh_secrets(host: _Host, known: int) -> VaultContent | None:
    vault = host.services.factory.vault
    await vault.refresh()
    return None if vault.changes == known else vault.content(host.namespace)


async def _read_source(host: _Host, source: SecretSource) -> str:
    return await host.services.factory.vault.read_source(host.namespace, source)
