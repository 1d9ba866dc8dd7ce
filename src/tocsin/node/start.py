"""Process startup, signal handling and shutdown."""

import asyncio
import contextlib
import gc
import os
import signal
import socket
import sys
import time
import uuid
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import structlog
import uvloop

from tocsin.domain.doctor_findings import FindingReporter
from tocsin.domain.errors import InvalidInput, StoreFull, StoreUnavailable, TocsinError
from tocsin.engine.clock import SharedClock, SystemClock
from tocsin.engine.maintenance.clock_sync import create_store_clock
from tocsin.node import databases
from tocsin.node.assembly import NodeParts
from tocsin.node.listening import listen, listener_url
from tocsin.node.lost_database import require_database_in_place
from tocsin.node.master_key import require_master_key
from tocsin.node.node import Node
from tocsin.node.processes.launch import child_command
from tocsin.node.processes.role import ProcessRole, pop_process_role
from tocsin.node.processes.supervisor import Supervisor
from tocsin.node.settings import Settings
from tocsin.node.systemd import pop_ready_notifier
from tocsin.services.common.store_metadata import ensure_cluster_id
from tocsin.store.port import Store  # noqa: TID251
from tocsin.telemetry.logging import configure_logging, flush_logging

log = structlog.stdlib.get_logger("tocsin")

GC_THRESHOLDS = (50_000, 3, 1_000)
"""Python's defaults would repeatedly scan a batch's many acyclic objects. A collection stops all
threads, so those of the middle generation are kept small, and full ones rare."""

SWITCH_INTERVAL = 0.001
"""The GIL switch interval in seconds; with the default, store threads delay calls by 5 ms."""


def run(settings: Settings) -> int:
    """Run the server until SIGTERM or SIGINT, and return the exit code.

    If ``processes`` is above 1, supervise that many children instead. Raises ``InvalidInput`` if a
    setting proves unusable during startup.
    """
    role, notify_ready = pop_process_role(), pop_ready_notifier()
    alone = role is None and settings.processes == 1
    configure_logging(
        level=settings.log_level,
        format=settings.log_format,
        file=settings.log_file,
        file_bytes=settings.log_file_bytes,
        file_count=settings.log_file_count,
        process=None if alone else settings.node_name,
    )
    try:
        if role is None:
            require_database_in_place(settings)
        if role is None and not alone:
            return asyncio.run(_supervise(settings, notify_ready))
        sys.setswitchinterval(SWITCH_INTERVAL)
        with asyncio.Runner(loop_factory=uvloop.Loop) as runner:
            runner.run(_serve(settings, role, notify_ready))
    except InvalidInput:
        raise
    except (TocsinError, OSError) as error:
        code = error.code if isinstance(error, TocsinError) else "os_error"
        log.error("start.failed", code=code, error=str(error))  # noqa: TRY400  # a traceback would not help
        return 1
    finally:
        flush_logging()
    return 0


def migrate(settings: Settings, report: FindingReporter) -> None:
    """Migrate the database schema; raises ``StoreError`` on failure."""
    require_database_in_place(settings)
    databases.migrate(settings.database, report)


def check_migrations(settings: Settings) -> None:
    """Raise ``SchemaMismatch`` if a migration is pending."""
    databases.check_schema(settings.database)


async def _supervise(settings: Settings, notify_ready: Callable[[], None]) -> int:
    """Open the listening socket and migrate the database, then supervise the child processes."""
    listener = listen(settings.host, settings.port)
    with contextlib.closing(listener):
        await _retry_until_available(
            settings, lambda: asyncio.to_thread(databases.migrate, settings.database)
        )
        log.info("supervising", url=listener_url(listener, settings), processes=settings.processes)
        return await Supervisor(
            count=settings.processes,
            launch=lambda number: child_command(_child_settings(settings, number)),
            listener=listener,
            # Each shutdown phase is bounded by the shutdown grace or the lease TTL.
            timeout=(3 * settings.shutdown_grace + settings.lease_ttl) / 1_000 + 30,
            on_started=notify_ready,
        ).run()


async def _serve(
    settings: Settings, role: ProcessRole | None, notify_ready: Callable[[], None]
) -> None:
    if role is None:
        listener = listen(settings.host, settings.port)
    else:
        listener = socket.socket(fileno=role.listener)
    with contextlib.closing(listener):
        url = listener_url(listener, settings)
        if settings.replicated:
            notify_ready()  # Joining waits for other machines, which may be started after this one.
            await _serve_replicated(settings, listener, url)
            return
        store = await _open_store(settings, migrate=role is None)
        try:
            # Fail now if the database is read-only. A full disk is tolerated, as at run time.
            with contextlib.suppress(StoreFull):
                await store.ping()
            await require_master_key(store, settings)
            cluster = None
            if settings.redis is not None:
                cluster = await ensure_cluster_id(store, lambda: str(uuid.uuid4()))
            clock = await create_store_clock(store)
            node = Node(NodeParts(settings, store, url, clock, role, cluster=cluster))
            await _run_node(node, listener, alone=role is None, on_started=notify_ready)
        finally:
            await store.close()


async def _serve_replicated(settings: Settings, listener: socket.socket, url: str) -> None:
    from tocsin.node.replication.start import join_cluster  # gRPC is slow to import

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, exit_immediately, number)
    async with join_cluster(settings, listener) as part:
        clock, cluster = SharedClock(SystemClock()), part.replica.copy.cluster
        parts = NodeParts(settings, part.store, url, clock, None, cluster=cluster, participant=part)
        await _run_node(Node(parts), listener, alone=True)


async def _run_node(
    node: Node,
    listener: socket.socket,
    *,
    alone: bool,
    on_started: Callable[[], None] = lambda: None,
) -> None:
    async def report_start() -> None:
        await node.started.wait()
        on_started()

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, _on_stop_signal, node, number, alone)
    reporting = asyncio.create_task(report_start())
    try:
        await node.run(listener, settled=_tune_gc)
    finally:
        reporting.cancel()


def _on_stop_signal(node: Node, number: signal.Signals, alone: bool) -> None:
    if node.stop() and alone:
        # A second signal forces the exit; the next start rescues running calls.
        exit_immediately(number)
    # A child may be signalled by both the service manager and the supervisor, so it ignores
    # repeats.


def _tune_gc() -> None:
    """Exempt all existing objects from garbage collection, and collect less often."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)


def exit_immediately(number: signal.Signals) -> None:
    """Flush the logs and exit with the signal's exit code, skipping graceful shutdown."""
    log.warning("stopped.at_once", signal=number.name)
    flush_logging()
    os._exit(128 + number)


async def _open_store(settings: Settings, *, migrate: bool) -> Store:
    """Optionally migrate, then open the store, retrying while the database is unavailable."""
    store = databases.make_store(
        settings.database, prepare=settings.database_prepare, lease_ttl=settings.lease_ttl
    )

    async def try_to_open() -> None:
        if migrate:
            await asyncio.to_thread(databases.migrate, settings.database)
        await store.open()

    await _retry_until_available(settings, try_to_open)
    return store


async def _retry_until_available(settings: Settings, act: Callable[[], Awaitable[object]]) -> None:
    # No handler exists yet, and PID 1 in a container ignores SIGTERM by default.
    # After Ctrl-C, asyncio would wait for the thread of a blocked migration.
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, exit_immediately, number)
    give_up = time.monotonic() + settings.database_wait / 1_000
    while True:
        try:
            await act()
        except StoreUnavailable as error:
            if (
                time.monotonic() >= give_up
                or databases.database_kind(settings.database) == "sqlite"
            ):
                raise
            log.warning("store.waiting", error=str(error))
            await asyncio.sleep(1)
        else:
            return


def _child_settings(settings: Settings, number: int) -> dict[str, Any]:
    """Return a child's settings, with its own name and log file.

    Two processes that rotate one file would lose lines.
    """
    values = settings.model_dump(mode="json", include=settings.model_fields_set)
    values["database"] = settings.database  # The dump has lost the file that it came from.
    values["node_name"] = f"{settings.node_name[:97]}-{number}"
    if settings.log_file is not None:
        path = Path(settings.log_file)
        values["log_file"] = str(path.with_name(f"{path.stem}-{number}{path.suffix}"))
    return values
