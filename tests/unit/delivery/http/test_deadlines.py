"""Deadlines of calls share timers."""

import asyncio

from tests.support.stories.virtual_loop import VirtualLoop
from tocsin.delivery.http.deadline import DeadlineTimers


class Call:
    expired = False

    def expire(self) -> None:
        self.expired = True


def test_completed_calls_leave_no_timers_and_one_that_hangs_expires() -> None:
    async def main() -> list[int]:
        deadlines, calls = DeadlineTimers(), [Call() for _ in range(200)]
        for number, call in enumerate(calls):
            due = deadlines.add(asyncio.get_running_loop().time() + 30, call)
            await asyncio.sleep(0.01)
            if number != 50:
                due.discard(call)
        assert len(deadlines._slots) == 2
        await asyncio.sleep(31)
        return [number for number, call in enumerate(calls) if call.expired]

    assert VirtualLoop().run(main(), list) == [50]
