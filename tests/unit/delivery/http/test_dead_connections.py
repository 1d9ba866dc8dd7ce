"""Connections that stay silent or close without notice."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.delivery.http.client_network import Leaving
from tests.unit.delivery.http.connect_proxy import ConnectProxy, through
from tests.unit.delivery.http.hostile_server import (
    OK,
    Peer,
    answered,
    calling,
    certified,
    on_both_loops,
    request,
    serving,
)

HEAD = b"HTTP/1.1 200 OK\r\n"
GATEWAYS_FORGET_AFTER = 120
"""Seconds without a packet; many wait for 350 or 240 s, some for less."""


@pytest.mark.parametrize(
    ("answer", "whole"),
    [
        (HEAD + b"\r\nall of it", False),
        (HEAD + b"Connection: close\r\n\r\nall of it", False),
        (HEAD + b"Content-Length: 9\r\n\r\nall of it", True),
        (HEAD + b"Transfer-Encoding: chunked\r\n\r\n9\r\nall of it\r\n0\r\n\r\n", True),
        # Nothing can be missing where there is nothing.
        (HEAD + b"\r\n", True),
    ],
)
@pytest.mark.parametrize("goodbye", [True, False])
@on_both_loops
async def test_a_response_without_a_length_is_complete_only_after_tls_shutdown(
    answer: bytes, whole: bool, goodbye: bool
) -> None:
    with Leaving(tls=certified("127.0.0.1")) as server:
        async with calling() as client:
            call = asyncio.create_task(client.call(request(server.url)))
            await server.serve([answer])
            server.leave(goodbye=goodbye)
            outcome = await call
    answered(outcome)
    assert outcome.truncated == (not whole and not goodbye)


async def seconds_until_probed(near: int, far: int) -> float | None:
    """When TCP will ask whether the peer of a silent connection is there (see proc_net_tcp)."""
    while True:
        for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
            _, local, remote, _, _, timer, *_ = line.split()
            if (local[-4:], remote[-4:]) == (f"{near:04X}", f"{far:04X}"):
                break
        else:
            raise AssertionError("there is no such connection")
        kind, ticks = timer.split(":")
        if kind != "01":  # what was sent last is acknowledged
            return int(ticks, 16) / 100 if kind == "02" else None
        await asyncio.sleep(0.01)


@pytest.mark.needs("linux")
@pytest.mark.parametrize("proxied", [False, True])
@on_both_loops
async def test_a_connection_is_kept_alive_during_a_slow_response(proxied: bool) -> None:
    ends: list[tuple[int, int]] = []
    found: list[float | None] = []

    async def long(peer: Peer) -> None:
        await peer.request()
        if not proxied:
            ends.append((peer.info("peername")[1], target.port))
        found.append(await seconds_until_probed(*ends[0]))
        peer.send(OK)

    class Proxy(ConnectProxy):
        async def __call__(self, peer: Peer) -> None:
            ends.append((peer.info("peername")[1], proxy.port))
            await super().__call__(peer)

    async with serving(long) as target, serving(Proxy()) as proxy:
        rules = {"proxies": through(proxy)} if proxied else {}
        async with calling(**rules) as client:
            answered(await client.call(request(target.url())))
    [seconds] = found
    assert seconds is not None
    assert 0 < seconds < GATEWAYS_FORGET_AFTER
