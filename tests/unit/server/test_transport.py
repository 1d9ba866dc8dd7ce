"""Fewer, larger writes to a connection: what leaves when, and in which order."""

import asyncio
from typing import Any, cast

from tocsin.api.server.transport import MAX_BUFFERED, CoalescingTransport


class Below:
    """A transport that notes what it is told."""

    def __init__(self) -> None:
        self.calls: list[Any] = []
        self.lost = False

    def is_closing(self) -> bool:
        return self.lost

    def write(self, data: bytes) -> None:
        self.calls.append(data)

    def close(self) -> None:
        self.calls.append("close")

    def abort(self) -> None:
        self.calls.append("abort")

    def get_extra_info(self, name: str) -> str:
        return f"the {name}"


def made() -> tuple[CoalescingTransport, Below]:
    below = Below()
    transport = CoalescingTransport(cast("asyncio.Transport", below), asyncio.get_running_loop())
    return transport, below


async def test_writes_of_one_loop_iteration_are_sent_together() -> None:
    transport, below = made()
    transport.write(b"head ")
    transport.write(b"body")
    assert below.calls == []
    await asyncio.sleep(0)
    assert below.calls == [b"head body"]
    transport.write(b"another turn")
    await asyncio.sleep(0)
    assert below.calls == [b"head body", b"another turn"]


async def test_close_flushes_pending_writes_and_abort_drops_them() -> None:
    transport, below = made()
    transport.write(b"last words")
    transport.close()
    assert below.calls == [b"last words", "close"]
    transport, below = made()
    transport.write(b"unsaid")
    transport.abort()
    await asyncio.sleep(0)
    assert below.calls == ["abort"]


async def test_close_is_delayed_only_while_the_connection_is_open() -> None:
    below = Below()
    transport = CoalescingTransport(
        cast("asyncio.Transport", below), asyncio.get_running_loop(), lingers=lambda: True
    )
    transport.write(b"last words")
    transport.close()
    assert below.calls == [b"last words"]
    below.lost = True
    transport.close()
    assert below.calls == [b"last words", "close"]


async def test_continuous_writes_keep_the_buffer_bounded() -> None:
    transport, below = made()
    piece = b"x" * 10_000
    for _ in range(20):
        transport.write(piece)
    held = 20 * len(piece) - sum(map(len, below.calls))
    assert held <= MAX_BUFFERED
    await asyncio.sleep(0)
    assert b"".join(below.calls) == piece * 20


async def test_other_methods_are_delegated_to_the_transport() -> None:
    transport, _ = made()
    assert transport.get_extra_info("peername") == "the peername"


async def test_pending_writes_are_dropped_after_a_disconnect() -> None:
    transport, below = made()
    transport.write(b"unheard")
    below.lost = True
    await asyncio.sleep(0)
    assert below.calls == [], "to write to a connection that is closed raises"
