"""The engine and the API of an embedded node."""

import asyncio
import hmac
import secrets
import socket
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, closing
from dataclasses import dataclass
from functools import partial
from urllib.parse import urlsplit

import httpx
from starlette.datastructures import Headers
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from tocsin.client import AsyncClient
from tocsin.client.receive import own_keys
from tocsin.client.tls import create_context
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.clock_sync import create_store_clock
from tocsin.node import databases
from tocsin.node.assembly import NodeParts
from tocsin.node.embedded.declared import Program
from tocsin.node.embedded.executor import FunctionExecutor
from tocsin.node.embedded.invoke import FunctionInvoker
from tocsin.node.embedded.job_sync import JobSync
from tocsin.node.embedded.overlap import RUNS, wait_for_other_workers
from tocsin.node.embedded.passive_mode import STANDBY, Standby, hash_settings
from tocsin.node.embedded.runs import FunctionRuns
from tocsin.node.embedding import Embedding
from tocsin.node.listening import listen, listener_url
from tocsin.node.node import Node
from tocsin.node.serving import KEEP_ALIVE, serve_in_background
from tocsin.node.settings import Settings
from tocsin.services.common.store_metadata import ensure_cluster_id
from tocsin.services.secrets.cache import Vault


@dataclass(frozen=True, kw_only=True, slots=True)
class Endpoints:
    """The addresses of a running node."""

    url: str
    private_url: str
    """A loopback address that serves the API to the program itself."""
    private_key: str
    """The only key that `private_url` accepts. It is never stored."""

    @asynccontextmanager
    async def client(self) -> AsyncIterator[AsyncClient]:
        """Open a client for the node's loopback API, on the current event loop."""
        async with httpx.AsyncClient(verify=create_context(), trust_env=False, timeout=60) as http:
            yield AsyncClient(
                self.private_url, key=self.private_key, namespace=DEFAULT_NAMESPACE, http=http
            )


@asynccontextmanager
async def running_node(
    settings: Settings, program: Program, invoker: FunctionInvoker, *, clients_only: bool
) -> AsyncIterator[Endpoints]:
    """Run a node on the current event loop during the context, yielding once it has started.

    With ``clients_only``, only the private API is served: nothing joins the cluster or fires.
    """
    allowed = ",".join([settings.egress_allow, *map(_host_and_port, program.own_urls)])
    backups = settings.backup_dir or "off"  # The program's files are its own matter.
    settings = settings.model_copy(update={"egress_allow": allowed, "backup_dir": backups})
    async with AsyncExitStack() as stack:
        stack.callback(invoker.close)
        public = private = stack.enter_context(closing(listen("127.0.0.1", 0)))
        if not clients_only:
            public = listen(settings.host, settings.port, shared=settings.port != 0)
            stack.callback(public.close)
        endpoints = Endpoints(
            url=listener_url(public, settings),
            private_url=f"http://127.0.0.1:{private.getsockname()[1]}",
            private_key=secrets.token_urlsafe(32),
        )
        await asyncio.to_thread(databases.migrate, settings.database)
        store = databases.make_store(
            settings.database, prepare=settings.database_prepare, lease_ttl=settings.lease_ttl
        )
        await store.open()
        stack.push_async_callback(store.close)
        cluster = (
            await ensure_cluster_id(store, lambda: str(uuid.uuid4())) if settings.redis else None
        )
        clock = await create_store_clock(store)
        runs = FunctionRuns(invoker)

        def make_executor(vault: Vault, lease: Lease) -> FunctionExecutor:
            return FunctionExecutor(
                vault,
                program=program,
                invoker=invoker,
                runs=runs,
                now=clock.now,
                excerpt=settings.excerpt,
                wait_for_others=partial(
                    wait_for_other_workers, store, clock.now, lambda: lease.incarnation
                ),
            )

        settings_hash = hash_settings(settings)
        embedding = Embedding(
            make_executor=make_executor,
            published={RUNS: runs.list_executions}
            if program.jobs
            else {STANDBY: lambda: settings_hash},
        )
        parts = NodeParts(
            settings, store, endpoints.url, clock, None, cluster=cluster, embedding=embedding
        )
        own_keys.append(parts.signing_keys)
        stack.callback(own_keys.remove, parts.signing_keys)
        api = _require_bearer_key(parts.make_private_api(), endpoints.private_key)
        await stack.enter_async_context(
            serve_in_background(
                api,
                private,
                max_connections=settings.max_connections,
                keep_alive=KEEP_ALIVE,
                grace=5,
            )
        )
        if clients_only:
            yield endpoints
            return
        stack.push_async_callback(runs.close)
        client = await stack.enter_async_context(endpoints.client())
        firing = _run_in_background(Node(parts), public, runs.drain)
        if program.jobs:
            sync = JobSync(
                program,
                client,
                store,
                clock.now,
                jobs=parts.services.jobs,
                excluded_jobs=parts.engine.core.claimer.excluded_jobs,
            )
            await sync.apply()  # Before the first claim, so that overdue fires use today's code.
            await stack.enter_async_context(firing)
            await sync.record_ownership()
            following = asyncio.create_task(sync.sync_after_deploys())
        else:
            standby = Standby(parts.engine, store, settings, clock.now)
            await standby.step()
            await stack.enter_async_context(firing)
            following = asyncio.create_task(standby.run())
        stack.push_async_callback(asyncio.wait, [following])
        stack.callback(following.cancel)
        yield endpoints


def _host_and_port(url: str) -> str:
    parts = urlsplit(url)
    return parts.netloc + ("" if parts.port else ":443" if parts.scheme == "https" else ":80")


def _require_bearer_key(api: ASGIApp, key: str) -> ASGIApp:
    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        given = Headers(scope=scope).get("authorization", "")
        is_valid = hmac.compare_digest(given.encode(), f"Bearer {key}".encode())
        await (api if is_valid else Response(status_code=401))(scope, receive, send)

    return guarded


@asynccontextmanager
async def _run_in_background(
    node: Node, listener: socket.socket, drain: Callable[[], Awaitable[None]]
) -> AsyncIterator[None]:
    running = asyncio.create_task(node.run(listener, drain=drain))
    started = asyncio.create_task(node.started.wait())
    try:
        await asyncio.wait({started, running}, return_when=asyncio.FIRST_COMPLETED)
        if not running.done():
            yield
    finally:
        started.cancel()
        node.stop()
        await running
