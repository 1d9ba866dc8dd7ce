"""The API server ticks rarely, but stops at once."""

import asyncio
from typing import Any

import pytest
import uvicorn

from tests.support.process import WAIT_TIMEOUT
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
    server = Server(uvicorn.Config(nothing), max_connections=10)
    ticking = asyncio.create_task(server.main_loop())
    for _ in range(2):
        server.server_state.default_headers = []
        async with asyncio.timeout(WAIT_TIMEOUT):
            while [name for name, _ in server.server_state.default_headers] != [b"date"]:
                await asyncio.sleep(0)
    server.begin_shutdown()
    await ticking
