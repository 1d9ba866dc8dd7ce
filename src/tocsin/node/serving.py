"""Setup of the API server, the compatibility APIs and the readiness checks."""

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING

from starlette.types import ASGIApp

from tocsin.api.context import CompatConfig, ReadinessCheck
from tocsin.api.monitors import ping_urls
from tocsin.api.server.base_path import BasePathMiddleware, base_path
from tocsin.api.server.ping_fast_path import FastPath
from tocsin.api.server.request_metrics import MetricsMiddleware
from tocsin.api.server.server import Config, Server
from tocsin.domain.restores.model import HELD
from tocsin.engine.core import EngineCore
from tocsin.node.open_files import api_connection_limit
from tocsin.node.setting_checks import split_commas
from tocsin.node.settings import Settings
from tocsin.node.tls import ServerTls
from tocsin.services.access.authentication import SignInService
from tocsin.services.container import Services
from tocsin.services.stats.store_probe import StoreProbe
from tocsin.telemetry.metrics import Metrics

if TYPE_CHECKING:
    from tocsin.node.replication.participant import ClusterParticipant

KEEP_ALIVE = 125
"""Seconds until an idle API connection is closed.

Longer than proxy timeouts (nginx 60 s, Traefik 90 s, Caddy 120 s), so that proxies close first.
"""


def make_server(
    settings: Settings,
    api: MetricsMiddleware,
    tls: ServerTls | None,
    metrics: Metrics,
    direct: Services | None,
    *,
    segments: Collection[str],
) -> Server:
    """Build the public HTTP server.

    ``direct`` handles pings without the middleware. ``segments`` start the API's own paths.
    """
    base = base_path(settings.public_url)
    trusted = split_commas(settings.trusted_proxies)
    shortcut = None
    # CORS headers and a log line for each request come from the application's layers.
    if direct is not None and not settings.cors_origins and settings.log_level != "debug":
        handler = ping_urls.PingMiddleware(
            api,
            ingest=direct.pings.ingest,
            check_ins=direct.check_ins,
            find_spec=direct.pings.find_spec,
        )
        respond = partial(api.measure_ping, handler.respond)
        shortcut = FastPath(ping_urls.PREFIXES, respond, trusted=trusted)
    return Server(
        Config(
            BasePathMiddleware(api, base, {*segments, ping_urls.PREFIX.strip("/")})
            if base
            else api,
            ws="none",
            ssl_context_factory=None if tls is None else lambda _config, _default: tls.context,
            server_header=False,
            # By default uvicorn trusts proxy headers from localhost.
            proxy_headers=bool(trusted),
            forwarded_allow_ips=list(trusted),
            lifespan="off",
            timeout_keep_alive=KEEP_ALIVE,
            timeout_graceful_shutdown=5,
        ),
        max_connections=api_connection_limit(settings),
        trusted=trusted,
        on_rejected=lambda: metrics.count_rejection("connections"),
        fast_path=shortcut,
    )


@asynccontextmanager
async def serve_in_background(
    app: ASGIApp,
    listener: socket.socket,
    *,
    max_connections: int,
    tls: ssl.SSLContext | None = None,
    keep_alive: int = 5,
    grace: int = 1,
) -> AsyncIterator[None]:
    """Serve an ASGI app during an ``async with`` block, then close the listener.

    Idle connections close after ``keep_alive`` seconds; at the end, requests get ``grace`` seconds.
    """
    config = Config(
        app,
        ws="none",
        ssl_context_factory=None if tls is None else lambda _config, _default: tls,
        server_header=False,
        proxy_headers=False,
        lifespan="off",
        timeout_keep_alive=keep_alive,
        timeout_graceful_shutdown=grace,
    )
    server = Server(config, max_connections=max_connections)
    task = asyncio.create_task(server.serve(sockets=[listener]))
    try:
        yield
    finally:
        server.begin_shutdown()
        await task
        listener.close()


def build_compat_config(settings: Settings, sign_in: SignInService) -> CompatConfig | None:
    """Build the settings of the APIs that emulate other products, if any is enabled."""
    dialects = tuple(dict.fromkeys(split_commas(settings.compat)))
    if not dialects:
        return None
    return CompatConfig(
        dialects=dialects,
        find=sign_in.authenticate_key,
        key=settings.compat_key if settings.auth == "on" else None,
        every=settings.compat_every,
        strict=settings.compat_strict,
        timezone=settings.compat_timezone,
    )


async def check_readiness(
    store_probe: StoreProbe,
    core: EngineCore,
    participant: ClusterParticipant | None,
    stopping: asyncio.Event,
) -> Sequence[ReadinessCheck]:
    """Check whether this node is ready to serve requests, for the ``/readyz`` endpoint."""
    of_cluster = asyncio.create_task(participant.check_readiness()) if participant else None
    store_problem = await store_probe.check_writable()
    engine_problems = core.problems()
    engine_detail = "; ".join(engine_problems)
    set_back = core.rewind.last_backward_jump
    if set_back and not engine_problems:
        engine_detail = (
            f"within the last hour the clock was set back by {set_back / 1000:,.0f} s, and "
            "the next runs were recalculated"
        )
    if core.gate.is_held and not engine_problems:
        engine_detail = HELD
    return [
        ReadinessCheck(name="store", ok=not store_problem, detail=store_problem),
        ReadinessCheck(name="engine", ok=not engine_problems, detail=engine_detail),
        ReadinessCheck(
            name="running",
            ok=not stopping.is_set(),
            detail="this node is stopping" if stopping.is_set() else "",
        ),
        *([] if of_cluster is None else [await of_cluster]),
    ]
