"""The public ``Node``: its settings, and its start and stop in asyncio and plain programs."""

import asyncio
import difflib
import importlib
import logging
import os
import re
import signal
import threading
from collections.abc import Mapping
from concurrent.futures import Future, InvalidStateError
from contextlib import AbstractAsyncContextManager, AsyncExitStack, suppress
from datetime import timedelta
from typing import Any, Self

import httpx
from pydantic import ValidationError
from starlette.types import ASGIApp

from tocsin.api.http.interpreter_tuning import disable_batch_tuning
from tocsin.client import AsyncClient, Client, TocsinError
from tocsin.client.definitions import JobFields
from tocsin.client.found import find_server
from tocsin.client.reporting import embedded_clients
from tocsin.client.tls import create_context
from tocsin.domain import errors
from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.errors import InvalidInput
from tocsin.node import databases
from tocsin.node.embedded import host_process
from tocsin.node.embedded.declared import Program, declared
from tocsin.node.embedded.defaults import read_defaults
from tocsin.node.embedded.invoke import FunctionInvoker, in_function
from tocsin.node.embedded.logs import forward_to_logging
from tocsin.node.embedded.runtime import running_node
from tocsin.node.settings import Settings

log = logging.getLogger("tocsin.functions")


class Node:
    """A node inside this process. Use it with ``async with``, ``with``, or `start` and `stop`.

    ::

        async with tocsin.Node(database="sqlite:///app.db") as node:
            await node.client.jobs.put("ping", every="1m", url="https://…")

    ``settings`` are those of ``tocsin serve``; without ``port`` a free one is used. At its start
    the node stores the jobs declared with ``scheduled``, under the name of the ``program``. Routes
    are looked up in ``app``, and called at ``address`` if that is given. Signals, logging and
    garbage collection are left to the program. ``defaults``, such as ``APSCHEDULER_DEFAULTS``,
    fill in the fields that a declaration omits.
    """

    url: str
    """The address of the API and the web UI. Like the clients, it is set by the start."""
    client: AsyncClient
    """A client for coroutines that needs no key."""
    sync_client: Client
    """A blocking client that needs no key."""

    def __init__(
        self,
        *,
        app: ASGIApp | None = None,
        address: str | None = None,
        program: str = "program",
        port: int = 0,
        defaults: JobFields | None = None,
        **settings: Any,
    ) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]{0,62}", program):
            raise ValueError(f"program is {program!r}; use up to 63 of a-z, 0-9 and '-'")
        self._settings = _parse_settings({"port": port, **settings})
        if self._settings.replicated:
            raise ValueError("a node of a replicated cluster cannot be embedded: use tocsin serve")
        self._app, self._program = app, program
        self._address = find_server(address) if address else None
        self._defaults = read_defaults(defaults or {})
        self._stack = AsyncExitStack()
        self._host: _LoopThread[Node] | None = None
        self._clients_only = False

    async def __aenter__(self) -> Self:
        _check_host_process()
        settings = self._settings
        program = Program(self._program, self._app, self._address, self._defaults)
        has_key = settings.secret_key or settings.secret_key_file
        if (
            program.has_routes
            and not has_key
            and databases.database_kind(settings.database) != "sqlite"
        ):
            raise TocsinError(
                "calls of scheduled routes are signed, and on PostgreSQL that requires secret_key "
                "or TOCSIN_SECRET_KEY, the same on every node: openssl rand -base64 32"
            )
        async with AsyncExitStack() as stack:
            stack.enter_context(forward_to_logging())
            stack.enter_context(disable_batch_tuning())
            # The clients are closed last: functions may use them while the node stops.
            clients = await stack.enter_async_context(AsyncExitStack())
            invoker = FunctionInvoker(settings.max_in_flight)
            # The engine has its own event loop, so that a blocked program cannot cost it its lease.
            engine = _LoopThread(
                "tocsin-engine",
                running_node(settings, program, invoker, clients_only=self._clients_only),
            )
            stack.push_async_callback(lambda: asyncio.wrap_future(engine.stop()))
            try:
                endpoints = await asyncio.wrap_future(engine.entered)
                self.url = endpoints.url
                self.client = await clients.enter_async_context(endpoints.client())
                self.sync_client = Client(
                    endpoints.private_url,
                    key=endpoints.private_key,
                    namespace=DEFAULT_NAMESPACE,
                    http=clients.enter_context(
                        httpx.Client(verify=create_context(), trust_env=False, timeout=60)
                    ),
                )
                embedded_clients.append(self.sync_client)
                clients.callback(embedded_clients.remove, self.sync_client)
            except errors.TocsinError as error:
                raise TocsinError(f"the node cannot start: {error}") from error
            finally:
                invoker.allow_functions()
            self._stack = stack.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()

    def start(self) -> Self:
        """Start the node in background threads, and return once it is firing.

        It runs until `stop` or the end of the program. In a server that forks, call this in the
        worker. If the child of a process pool imports the calling module, it gets only the clients.
        """
        if self._host is not None and not self._host.stopped.done():
            raise RuntimeError("this node is already running")
        # `atexit` is too late: by then the thread pools that store the last results are closed.
        register_exit_hook = getattr(threading, "_register_atexit", None)
        if register_exit_hook is None:
            raise RuntimeError(
                "this Python cannot stop a background node at exit, so its last results would be "
                "lost; use `async with Node(...)`"
            )
        _check_host_process()
        host_process.refuse_gunicorn_master()
        self._clients_only = host_process.is_import_in_pool_child()
        self._host = _LoopThread("tocsin-coroutines", self)
        try:
            self._host.entered.result()
        except BaseException:
            self.stop()
            raise
        # Exit hooks run in reverse order, and that of process pools must follow the functions.
        importlib.import_module("concurrent.futures.process")
        register_exit_hook(self.stop)
        return self

    def stop(self) -> None:
        """Stop a node started with `start`, and wait for its running functions.

        If called from a scheduled function, returns without waiting, to avoid a deadlock.
        """
        if self._host is not None and self._host.pid == os.getpid():
            stopped = self._host.stop()
            if not in_function.get():
                stopped.result()

    def run(self) -> None:
        """Run the node until SIGTERM, Ctrl-C or `stop`, then wait for its running functions.

        Call this in the main thread of a process that only runs jobs.
        """
        previous = signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            with self, suppress(KeyboardInterrupt):
                if self._host is not None and not self._clients_only:
                    self._host.stopped.result()
        finally:
            signal.signal(signal.SIGTERM, previous)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()


class _LoopThread[T]:
    """Keeps an async context manager entered on a new event loop in a new thread."""

    def __init__(self, name: str, context: AbstractAsyncContextManager[T]) -> None:
        self.pid = os.getpid()
        """Threads do not survive a fork."""
        self.entered: Future[T] = Future()
        self._stopping: Future[None] = Future()
        self.stopped: Future[None] = Future()
        for future in (self.entered, self.stopped):
            future.set_running_or_notify_cancel()  # A cancelled waiter must not cancel it.
        threading.Thread(target=self._run, args=[context], name=name, daemon=True).start()

    def stop(self) -> Future[None]:
        """Ask the thread to exit; the returned future completes once its event loop has closed."""
        with suppress(InvalidStateError):
            self._stopping.set_result(None)
        return self.stopped

    def _run(self, context: AbstractAsyncContextManager[T]) -> None:
        async def main() -> None:
            async with context as value:
                self.entered.set_result(value)
                await asyncio.wrap_future(self._stopping)

        try:
            asyncio.run(main())
        except BaseException as error:  # noqa: BLE001  # raised in the waiting thread
            (self.stopped if self.entered.done() else self.entered).set_exception(error)
        with suppress(InvalidStateError):
            self.stopped.set_result(None)


def _check_host_process() -> None:
    host_process.require_real_threads()
    if declared and (option := host_process.worker_recycling_option()):
        log.warning(
            "%s stops this worker after some requests; it then serves none while it waits for a "
            "scheduled function, and may be killed in the middle of it; %s",
            option,
            host_process.RECIPE,
        )


def _parse_settings(values: Mapping[str, Any]) -> Settings:
    for name in values:
        if name == "processes" or name.startswith("log_"):
            raise TypeError(f"{name} is left to the program; the node's logger is `tocsin`")
        if name not in Settings.model_fields:
            near = difflib.get_close_matches(name, Settings.model_fields, 1)
            hint = f"did you mean {near[0]}?" if near else "`tocsin serve --help-all` lists them"
            raise TypeError(f"{name} is not a setting; {hint}")
    try:
        return Settings(**{name: _setting_value(value) for name, value in values.items()})
    except InvalidInput as error:
        raise ValueError(str(error)) from None
    except ValidationError as error:
        problems = [
            ": ".join([*map(str, problem["loc"]), problem["msg"].removeprefix("Value error, ")])
            for problem in error.errors()
        ]
        raise ValueError("; ".join(problems)) from None


def _setting_value(value: Any) -> Any:
    match value:
        case timedelta():
            return f"{round(value.total_seconds() * 1_000)}ms"
        case list() | tuple() | set() | frozenset():
            return ",".join(map(str, value))
        case os.PathLike():
            return os.fspath(value)
    return value
