"""The API server ticks rarely, but stops at once."""

import asyncio
import socket
from typing import Any

import httpx
import pytest
import uvicorn
from starlette.responses import Response

from tests.support.processes.process import WAIT_TIMEOUT
from tocsin.api.server import server as server_module
from tocsin.api.server.server import Server


async def nothing(*_: Any) -> None:
    """An application that nobody asks."""


async def test_the_server_stops_at_once_despite_a_long_tick(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(server_module, "TICK", 3_600.0)
    server = Server(uvicorn.Config(nothing), max_connections=10)
    ticking = asyncio.create_task(server.main_loop())
    await asyncio.sleep(0)
    assert not ticking.done()
    server.begin_shutdown()
    async with asyncio.timeout(WAIT_TIMEOUT):
        await ticking


async def test_the_date_header_stays_current(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_module, "TICK", 0.0)
    config = uvicorn.Config(Response(), lifespan="off", ws="none", log_config=None)
    server = Server(config, max_connections=10)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        serving = asyncio.create_task(server.serve([listener]))
        async with httpx.AsyncClient(trust_env=False) as client:
            await asyncio.sleep(0.05)
            for _ in ("after a time without clients", "on a kept connection"):
                server.server_state.default_headers = [(b"date", b"stale")]
                await asyncio.sleep(0.05)
                response = await client.get(f"http://127.0.0.1:{listener.getsockname()[1]}")
                assert response.headers["date"].endswith("GMT")
        server.begin_shutdown()
        await serving
