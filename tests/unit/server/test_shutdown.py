"""A server that ends while a connection comes in."""

import asyncio
import select
import socket

import pytest
import uvloop

from tocsin.api.server.server import Config, Server
from tocsin.node.replication.placeholder_api import not_ready_app


# Before the third turn uvloop has not handed the socket over, and drops it by itself.
@pytest.mark.parametrize("turns", range(3, 8))
def test_no_connection_is_left_half_accepted(turns: int, caplog: pytest.LogCaptureFixture) -> None:
    config = Config(not_ready_app, ws="none", lifespan="off", timeout_graceful_shutdown=30)
    config.load()
    server = Server(config, max_connections=10)

    async def main() -> None:
        server.lifespan = config.lifespan_class(config)
        with (
            socket.create_server(("127.0.0.1", 0)) as listener,
            socket.create_connection(listener.getsockname()) as client,
        ):
            client.sendall(b"GET /readyz HTTP/1.1\r\nhost: test\r\n\r\n")
            select.select([listener], [], [])
            await server.startup([listener])
            for _ in range(turns):
                await asyncio.sleep(0)
            await server.shutdown([listener])
            assert not server.server_state.connections

    uvloop.run(main())
    assert not [one for one in caplog.records if one.exc_info]
