"""Running a node: its start, and its graceful shutdown."""

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable

import structlog

from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.schedule.zones import active_rules
from tocsin.node.assembly import NodeParts
from tocsin.node.listening import find_public_url_problem
from tocsin.node.local_runner import run_local_runner
from tocsin.node.processes.role import SupervisorLink

log = structlog.stdlib.get_logger("tocsin")


class Node:
    """Starts the parts of one server process in order, and stops them."""

    def __init__(self, parts: NodeParts) -> None:
        self.parts = parts
        self.started = asyncio.Event()
        self._orphaned = False

    async def run(
        self,
        listener: socket.socket,
        *,
        settled: Callable[[], None] = lambda: None,
        drain: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Serve the API and run jobs until stopped, then shut down gracefully.

        ``settled`` is called when startup has created all long-lived objects. ``drain`` is awaited
        at shutdown, to let job calls finish that cannot be interrupted.
        """
        parts = self.parts
        async with parts.telemetry.export_while_running(parts.context, listener):
            with contextlib.closing(parts.services.workers):
                await self._serve_until_stopped(listener, settled, drain)

    async def _serve_until_stopped(
        self,
        listener: socket.socket,
        settled: Callable[[], None],
        drain: Callable[[], Awaitable[None]] | None,
    ) -> None:
        parts, loop = self.parts, asyncio.get_running_loop()
        if parts.supervisor is not None:
            loop.add_reader(parts.supervisor.fileno(), self._on_supervisor_exit, parts.supervisor)
        await self._load_hold()
        if parts.participant is None:
            await parts.database_setup.run_once()
        background = [
            asyncio.create_task(
                parts.out.vault.keep_refreshed(parts.engine.core.poller.wait_for_work), name="vault"
            )
        ]
        if parts.tls is not None:
            background.append(asyncio.create_task(parts.tls.reload_on_change(), name="tls"))
        settled()
        if parts.siblings is not None:
            await parts.siblings.open(
                receive=parts.peer_events.receive,
                metrics=lambda: parts.metrics.render_for_host(with_store=False),
            )
        await parts.peer_events.start()
        if parts.participant is not None:
            background.append(
                asyncio.create_task(parts.participant.track_leadership(), name="roles")
            )
        await parts.engine.start()
        serving = asyncio.create_task(parts.server.serve(sockets=[listener]))
        stopping = asyncio.create_task(parts.stopping.wait())
        stopped_with_calls: list[asyncio.Task[None]] = []
        if parts.settings.has_runner and parts.is_first_process:
            runner = run_local_runner(parts.settings, parts.store, parts.url, parts.clock.now)
            tasks = stopped_with_calls if parts.settings.runner_stop_commands else background
            tasks.append(asyncio.create_task(runner, name="runner"))
        if parts.settings.auth == "off":
            log.warning(
                "auth.off",
                meaning="everybody who reaches this address may do everything, without a key",
                remedy="for experiments only; remove --auth off",
            )
        if finding := find_public_url_problem(parts.settings):
            log.warning("public_url.unusable", meaning=finding.problem, remedy=finding.remedy)
        log.info(
            "started",
            url=parts.url,
            host=parts.settings.host,
            docs=f"{parts.url}/api/docs",
            node=parts.settings.node_name,
            zone_rules=active_rules().version,
        )
        if parts.supervisor is not None:
            parts.supervisor.report_started()
        self.started.set()
        await asyncio.wait({serving, stopping}, return_when=asyncio.FIRST_COMPLETED)
        log.info("stopping", in_flight=parts.engine.core.dispatcher.in_flight)
        for task in stopped_with_calls:
            task.cancel()
        parts.services.runner_polls.close()
        parts.services.command_runs.early_takes.close()
        if parts.participant is not None:
            await parts.engine.stop_alerts()
            await parts.participant.resign_for_shutdown()
        await parts.engine.stop(drain)
        await asyncio.gather(*stopped_with_calls, return_exceptions=True)
        parts.events.close()
        parts.server.begin_shutdown()
        stopping.cancel()
        await serving
        await parts.failed_deliveries.close(parts.clock.now())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(1):
                await parts.sign_in.flush_usage()
        await parts.out.close()
        for task in background:
            task.cancel()
        await parts.rates.close()
        await parts.peer_events.stop()
        if parts.siblings is not None:
            parts.siblings.close(orphaned=self._orphaned)
        log.info("stopped")

    async def _load_hold(self) -> None:
        # A replicated node may find its copy damaged only now, as it catches up with the log. It
        # then fetches another node's copy, and cannot read until that has arrived.
        parts = self.parts
        while parts.participant is not None and not parts.stopping.is_set():
            with contextlib.suppress(StoreUnavailable):
                return await parts.hold.load()
            await asyncio.sleep(0.2)
        return await parts.hold.load()

    def stop(self) -> bool:
        """Request shutdown; return whether it was already requested."""
        was_stopping = self.parts.stopping.is_set()
        self.parts.stopping.set()
        return was_stopping

    def _on_supervisor_exit(self, line: SupervisorLink) -> None:
        asyncio.get_running_loop().remove_reader(line.fileno())
        self._orphaned = True
        if not self.parts.stopping.is_set():
            log.error("supervisor.gone", remedy="this process stops; start Tocsin again")
            self.parts.stopping.set()
