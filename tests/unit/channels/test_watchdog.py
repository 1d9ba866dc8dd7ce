"""Another service hears of this node as long as it fires."""

from pathlib import Path

from tests.support.processes.process import Receiver
from tocsin.channels.port import Transport
from tocsin.delivery.watchdog import Watchdog


async def test_only_a_node_without_problems_pings(transport: Transport, tmp_path: Path) -> None:
    receiver = Receiver(tmp_path)
    try:
        problems = ["its lease has lapsed"]

        async def reasons(_now: int) -> list[str]:
            return list(problems)

        watchdog = Watchdog(receiver.url(), call=transport.call, reasons=reasons)
        assert not await watchdog.step(0)
        assert receiver.count() == 0
        problems.clear()
        assert await watchdog.step(0)
        refused = Watchdog(receiver.url("/status?code=404"), call=transport.call, reasons=reasons)
        assert not await refused.step(0)
    finally:
        receiver.close()
