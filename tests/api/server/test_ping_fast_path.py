"""Pings on a real socket: the fast path responds and stores as the router does."""

import asyncio
import gc
import re
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from tests.api.harness import Api
from tests.support.stories.manual_clock import ManualClock, manual_clock, real_timeout
from tocsin.api.app import create_api
from tocsin.api.monitors.ping_urls import PREFIX, PingHandler, PingMiddleware
from tocsin.api.server.ping_fast_path import FastPath
from tocsin.api.server.protocol import BoundedHttpProtocol
from tocsin.api.server.server import Config, Server
from tocsin.domain.errors import RateLimitExceeded
from tocsin.node.replication.placeholder_api import not_ready_app
from tocsin.services.monitors.ping_urls import Ping, PingResult

PATH = "/ping/0f8fad5b-d9cb-469f-a165-70867728950e"
HTTP = "HTTP/1.1\r\nHost: x"
LAST = f"GET {PATH} {HTTP}\r\nConnection: close\r\n\r\n"
REQUESTS = [
    f"GET {PATH} HTTP/1.0\r\n\r\n",
    f"HEAD {PATH}/start {HTTP}\r\nUser-Agent: curl/8\r\nX-Request-Id: mine\r\n\r\n",
    f"GET {PATH} {HTTP}\r\nX-Request-Id: not one word\r\n\r\n",
    f"POST {PATH}/3 {HTTP}\r\nContent-Length: 9\r\n\r\ndisk full",
    f"POST {PATH}/log {HTTP}\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n",
    f"POST {PATH} {HTTP}\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nab",
    f"POST {PATH} {HTTP}\r\nContent-Length: 300000\r\n\r\n{'x' * 300_000}",
    f"GET {PATH} {HTTP}\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\n\r\n",
    f"GET {PATH} {HTTP}\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n",
    f"GET {PATH}?rid=1 {HTTP}\r\n\r\nGET /healthz {HTTP}\r\n\r\n",
    f"DELETE {PATH} {HTTP}\r\nContent-Length: 6\r\n\r\nunread",
    f"OPTIONS {PATH} {HTTP}\r\n\r\n",
    f"GET /ping/key/busy {HTTP}\r\n\r\n",
    f"GET /ping/key/bug {HTTP}\r\n\r\n",
]


@pytest.fixture
async def clock() -> AsyncIterator[ManualClock]:
    with manual_clock() as made:
        yield made


@asynccontextmanager
async def serving(
    clock: ManualClock, config: Config, shortcut: FastPath | None
) -> AsyncIterator[int]:
    server = Server(config, max_connections=100, fast_path=shortcut)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        running = asyncio.create_task(server.serve([listener]))
        try:
            yield listener.getsockname()[1]
        finally:
            server.begin_shutdown()
            await clock.run(running)


async def ask(port: int, text: str) -> bytes:
    """All that is answered, without the date and random ids."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(text.encode())
    answer = await reader.read()
    writer.close()
    return re.sub(rb"(?<=date: )[^\r]+|(?<=x-request-id: )[0-9a-f]{16}", b"*", answer)


@pytest.mark.parametrize("trusted", [[], ["127.0.0.1"]])
async def test_fast_path_and_router_agree_byte_for_byte(
    api: Api, clock: ManualClock, trusted: list[str]
) -> None:
    by_long: list[Ping] = []
    by_short: list[Ping] = []

    def noting(heard: list[Ping]) -> PingHandler:
        async def hear(ping: Ping) -> PingResult:
            heard.append(ping)
            if ping.slug:
                raise RateLimitExceeded("busy", wait=60) if ping.slug == "busy" else KeyError
            return PingResult.OK

        return hear

    app = create_api(replace(api.context, ingest_ping=noting(by_long)))
    config = Config(
        app, ws="none", lifespan="off", proxy_headers=bool(trusted), forwarded_allow_ips=trusted
    )
    shortcut = FastPath(
        PREFIX,
        PingMiddleware(app, check_ins=None, ingest=noting(by_short)).respond,
        trusted=trusted,
    )
    async with serving(clock, config, None) as long, serving(clock, config, shortcut) as short:
        for request in REQUESTS:
            answer = await ask(short, request + LAST)
            assert answer == await ask(long, request + LAST)
            assert answer.endswith(b"connection: close\r\n\r\nOK")
    assert by_short == by_long
    assert ("192.0.2.7" in {one.address for one in by_short}) == bool(trusted)


async def test_a_server_that_shuts_down_responds_to_the_ping_in_progress(
    clock: ManualClock,
) -> None:
    came = asyncio.Event()

    async def hear(_: Ping) -> PingResult:
        came.set()
        await asyncio.sleep(3)
        return PingResult.OK

    shortcut = FastPath(
        PREFIX, PingMiddleware(not_ready_app, check_ins=None, ingest=hear).respond, trusted=[]
    )
    async with serving(clock, Config(not_ready_app, ws="none", lifespan="off"), shortcut) as port:
        asking = asyncio.create_task(ask(port, f"GET {PATH} HTTP/1.1\r\nHost: x\r\n\r\n"))
        await came.wait()
    assert (await asking).endswith(b"\r\n\r\nOK")


async def test_a_kept_connection_is_closed_when_idle_and_not_during_a_request(
    clock: ManualClock,
) -> None:
    async def hear(ping: Ping) -> PingResult:
        await clock.advance(3 if ping.method == "POST" else 0)
        return PingResult.OK

    config = Config(not_ready_app, ws="none", lifespan="off", timeout_keep_alive=2)
    shortcut = FastPath(
        PREFIX, PingMiddleware(not_ready_app, check_ins=None, ingest=hear).respond, trusted=[]
    )
    async with serving(clock, config, shortcut) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        for method in ("GET", "POST", "GET"):
            writer.write(f"{method} {PATH} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
            await reader.readuntil(b"\r\n\r\nOK")
        await clock.advance(2)
        async with real_timeout():
            assert await reader.read() == b""
        writer.close()


async def test_a_closed_connection_is_freed_without_the_garbage_collector(
    clock: ManualClock,
) -> None:
    async def hear(_: Ping) -> PingResult:
        return PingResult.OK

    config = Config(not_ready_app, ws="none", lifespan="off")
    shortcut = FastPath(
        PREFIX, PingMiddleware(not_ready_app, check_ins=None, ingest=hear).respond, trusted=[]
    )
    gc.disable()
    try:
        async with serving(clock, config, shortcut) as port:
            assert (await ask(port, LAST)).endswith(b"OK")
        left = [one for one in gc.get_objects() if type(one) is BoundedHttpProtocol]
    finally:
        gc.enable()
    assert not [one for one in left if one.config is config]
