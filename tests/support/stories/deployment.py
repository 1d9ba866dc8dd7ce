"""Real nodes on a real database, in virtual time. Only their sockets and clock are replaced."""

import asyncio
import email
import email.policy
import json
import logging
import uuid
from contextlib import ExitStack, contextmanager
from functools import cache
from types import SimpleNamespace
from unittest.mock import patch

import structlog

from tests.support.postgres.postgres import new_database
from tests.support.shared_routes import shared_api
from tests.support.store.replicated_store import ComparedStore
from tests.support.store.stores import _ByCallersClock
from tests.support.stories.caps import lower
from tests.support.stories.clock import EPOCH, now
from tests.support.stories.database import NodeStore, SimDatabase
from tests.support.stories.virtual_loop import PROCESS, Process, VirtualLoop
from tocsin.channels.email_smtp import MailServer
from tocsin.delivery.executors.base import Outcome
from tocsin.delivery.executors.registry import ExecutorRouter
from tocsin.delivery.http import HttpOutcome
from tocsin.domain.executions.model import ErrorKind, Timings
from tocsin.domain.instant import format_instant
from tocsin.engine.maintenance.clock_rewind import WATERMARK_KEY
from tocsin.node.assembly import NodeParts
from tocsin.node.node import Node
from tocsin.node.settings import Settings
from tocsin.services.common.ids import Uuid7
from tocsin.services.jobs.targets.registry import SCHEMAS
from tocsin.services.workers.process import WorkerThread
from tocsin.store.postgres import PostgresStore

STORES = ("sqlite", "postgres", "replicated")

TARGET_FIELDS = {schema.kind: list(schema.request.__annotations__) for schema in SCHEMAS}
"""The fields of each kind of target, which the OpenAPI document lists together."""

FUNCTION = "shop/work"

SLOW_POLLING = {
    "poll_interval": "15s",
    "claim_horizon": "30s",
    "heartbeat_interval": "15s",
    "lease_ttl": "31s",  # With two heartbeats or less, every check for dead nodes is a write.
    "adopt_interval": "1m",
    "retention_interval": "10m",
}
"""Idle polls would be most of a seed's cost. The alerting loops do not depend on these."""


@cache
def _settings(name, **polling):
    defaults = {"auth": "off", "secret_key": "ab" * 32, "backup_dir": "off"}
    return Settings(node_name=name, rate_limit="off", **defaults | polling)


class _Clock:
    ready = True
    monotonic = staticmethod(now)
    skipped = 0
    """Milliseconds by which the clock has been set forward."""

    def now(self):
        return EPOCH * 1_000 + int(now() * 1_000 + 1e-4) + self.skipped


class NoConnection(Exception):
    """Raised by a receiver whose host drops packets."""


class _HttpClient:
    handshakes = SimpleNamespace(full=0, resumed=0)
    preconnector = SimpleNamespace(opened=0, expect=lambda _: None, forecast=lambda _: None)

    def __init__(self, respond):
        self._respond = respond

    def build_head(self, *_):
        return SimpleNamespace(start=b"")

    def start(self, *_, **__):
        """Decline the fast path, so that every request goes through ``call``."""

    async def call(self, request):
        started = now()
        headers = dict(line.lower().split(": ", 1) for line in request.raw_headers.splitlines())
        headers |= request.headers
        status = retry_after = kind = error = None
        text, is_sent = (), True
        request.may_send()  # A real client asks this just before it writes.
        try:
            async with asyncio.timeout(request.timeout):
                status, retry_after, *text = await self._respond(request.url, headers, request.body)
        except TimeoutError:
            kind = error = "timeout"
        except NoConnection:
            kind, error, is_sent = "timeout", "no connection within 10s", False
        except ConnectionRefusedError:
            kind, error, is_sent = "connection", "app.example.com:443: connection refused", False
        return HttpOutcome(
            status=status,
            content_type=None,
            location="".join(text) if status == 302 else None,
            retry_after=retry_after,
            excerpt="".join(text),
            truncated=False,
            error_kind=kind,
            error=error,
            request_written=is_sent,
            timings=Timings(),
            total_ms=1_000 * (now() - started),
        )

    async def close(self):
        """There are no connections."""


class _Executor:
    """Stands in for the transport of a target that is neither a URL nor a command."""

    def __init__(self, kind, respond):
        self.kind = kind
        self.capabilities = frozenset([f"function:{FUNCTION}" if kind == "function" else kind])
        self._respond = respond

    async def execute(self, claim, _secrets):
        execution, target = claim.execution, claim.job.spec.target
        headers = {
            "webhook-id": execution.id,
            "tocsin-job-id": execution.job_id,
            "tocsin-fire-time": format_instant(execution.logical_time),
        }
        try:
            async with asyncio.timeout(target.time_limit and target.time_limit / 1_000):
                status, *_ = await self._respond(json.dumps(target.to_json()), headers, b"")
        except TimeoutError:
            return Outcome(error_kind=ErrorKind.TIMEOUT, error="timeout")
        if status == 200:
            return Outcome()
        return Outcome(error_kind=ErrorKind.HTTP_STATUS, error="refused", http_status=status)


class _Server:
    def __init__(self, _settings, app, *_, **__):
        PROCESS.get().app = app
        self._ended = asyncio.Event()
        self.begin_shutdown = self._ended.set

    async def serve(self, sockets):
        await self._ended.wait()


class _InlinePostgres(PostgresStore):
    """Uses no threads, and the virtual clock instead of the server's."""

    def __init__(self, url):
        super().__init__(url, statements=_ByCallersClock(), stall=600_000)
        self._database._run = self._run

    async def _run(self, _pool, work):
        return work()

    async def time(self):
        return None

    async def close(self):
        self._database._retire_connections()


class Deployment:
    """Nodes that share a database. ``respond`` handles their outgoing requests."""

    def __init__(self, store, rng, respond):
        self.processes = []
        self.errors = []
        """Exceptions that the nodes logged."""
        self.polling = SLOW_POLLING
        self.replaced_targets = ()
        """The kinds of target, besides URLs, whose calls go to ``respond``."""
        self.sqlite = SimDatabase()
        """The database, if the store is SQLite."""
        self.clock = _Clock()
        self.warning = ""
        """The latest response's ``Tocsin-Warning`` header."""
        self.loop = VirtualLoop()
        self.tasks = []
        """What runs beside the story, such as programs that report. They end with it."""
        self.on_email = None
        """A function of an email's recipient, subject and text, in place of an SMTP server."""
        self._kind = store
        self._rng = rng
        self._respond = respond
        self._stores = []
        self._database = None

    @property
    def time(self):
        """The seconds since the story began, with those skipped. Other threads may read it too."""
        return round(self.loop.time() - 1_000 + self.clock.skipped / 1_000, 6)

    def run(self, story, caps=None):
        """Run a coroutine function, and return the exceptions that nodes and callbacks have had."""

        async def main():
            try:
                await story()
                for task in self.tasks:
                    if task.done() and not task.cancelled():
                        task.result()
                return [*map(str, (*self.errors, *self.loop.errors))]
            finally:
                for task in self.tasks:
                    task.cancel()
                await self.close()

        with self._installed(caps or {}):
            return self.loop.run(main(), lambda: self.processes)

    def spawn(self, coroutine):
        self.tasks.append(task := asyncio.create_task(coroutine))
        return task

    async def call(self, method, path, body=None, *, namespace="default", key=None, status=None):
        """Return the body of a response, which must have a status, by default that of a success."""
        url = path if path.startswith(("/api/", "/metrics")) else f"/api/v1{path}"
        found, response = await self.request(method, url, body, namespace, key)
        assert found == status if status else found < 300, (method, path, found, response)
        return response

    async def _send_email(self, mail, *_, **__):
        message = email.message_from_bytes(mail.content, policy=email.policy.default)
        self.on_email(mail.to[0], message["Subject"], message.get_body(["plain"]).get_content())
        return {}

    @contextmanager
    def _installed(self, caps):
        """Create the database, and replace sockets, logs and sources of randomness."""

        def new_uuid():
            return uuid.UUID(int=self._rng.getrandbits(128), version=4)

        with ExitStack() as stack:
            lower(stack, caps)
            for target, value in {
                "tocsin.node.assembly.create_api": shared_api,
                "tocsin.node.assembly.make_server": _Server,
                "tocsin.node.outbound.ExecutorRouter": self._make_router,
                "tocsin.node.outbound.http_client": lambda *_: _HttpClient(self._respond),
                "tocsin.services.workers.pool.WorkerProcess": WorkerThread,
                "uuid.uuid4": new_uuid,
            }.items():
                stack.enter_context(patch(target, value))
            if self.on_email:
                stack.enter_context(patch.object(MailServer, "send", self._send_email))
            stack.callback(setattr, Uuid7.__init__, "__defaults__", Uuid7.__init__.__defaults__)
            Uuid7.__init__.__defaults__ = (self._rng.randbytes,)
            stack.callback(structlog.configure, **structlog.get_config())
            structlog.configure(
                processors=[structlog.processors.format_exc_info, self._log],
                wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING),
                cache_logger_on_first_use=False,
            )
            if self._kind == "postgres":
                self._database = new_database()
            yield

    def _make_router(self, http, executors, **options):
        others = [_Executor(kind, self._respond) for kind in self.replaced_targets]
        return ExecutorRouter(http, [*executors, *others], **options)

    def _log(self, _logger, _level, event):
        if "exception" in event:
            self.errors.append(f"{event['event']}: {event['exception'][-1_500:]}")
        raise structlog.DropEvent

    @property
    def running(self):
        return [process for process in self.processes if process.alive and process.serving]

    async def _open_store(self):
        if self._kind == "sqlite":
            store = NodeStore(self.sqlite)
        elif self._kind == "postgres":
            store = _InlinePostgres(self._database)
        elif self._stores:
            return self._stores[0]  # Elections are the subject of tests/simulation/replicated.
        else:
            store = ComparedStore()
        await store.open()
        # Without this mark, the first node would search the empty tables for rows to replan.
        await store.set_metadata(WATERMARK_KEY, str(self.clock.now()), if_value=None)
        self._stores.append(store)
        return store

    async def start(self, name):
        store = await self._open_store()
        process = Process(asyncio.get_running_loop(), name)
        process.serving = False
        self.processes.append(process)

        async def boot():
            url = "https://tocsin.example.com"
            settings = _settings(name, **self.polling)
            process.node = Node(NodeParts(settings, store, url, self.clock, None, cluster=None))
            process.main = asyncio.create_task(process.node.run(None))
            await process.node.started.wait()

        await process.ask(boot)
        process.serving = True

    async def stop(self, process, *, graceful):
        process.serving = False
        if graceful:
            process.node.stop()
            await process.main
        process.kill()

    async def skip(self, seconds):
        """Set the clock forward without idle polls. Running nodes do not count it as an outage."""
        self.clock.skipped += round(seconds * 1_000)
        if self.running:
            await self._stores[-1].record_availability(self.clock.now(), gap=2**62)

    async def close(self):
        for process in self.processes:
            process.kill()
        for store in self._stores:
            await store.close()
        await self.sqlite.close()

    async def request(self, method, url, body=None, namespace="default", key=None, headers=None):
        """Return status and body from any node; raises ``ConnectionError``."""
        if not self.running:
            raise ConnectionRefusedError
        path, _, query = url.partition("?")
        content = b"" if body is None else json.dumps(body).encode()
        headers = {
            "host": "localhost",
            "content-type": "application/json",
            "content-length": str(len(content)),
            "tocsin-namespace": namespace,
            **({"authorization": f"Bearer {key}"} if key else {}),
            **(headers or {}),
        }
        scope = {
            "type": "http",
            "http_version": "1.1",
            "scheme": "http",
            "method": method,
            "path": path,
            "raw_path": path.encode(),
            "query_string": query.encode(),
            "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
            "client": ("127.0.0.1", 1),
        }
        sent, unread = [], [{"type": "http.request", "body": content}]

        async def receive():
            return unread.pop() if unread else await asyncio.Future()

        async def send(message):
            sent.append(message)

        process = self._rng.choice(self.running)
        await process.ask(lambda: process.app(scope, receive, send))
        self.warning = dict(sent[0]["headers"]).get(b"tocsin-warning", b"").decode()
        text = b"".join(message.get("body", b"") for message in sent).decode()
        return sent[0]["status"], json.loads(text) if text.startswith("{") else text
