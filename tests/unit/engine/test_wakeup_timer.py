"""Waking at instants."""

import asyncio

from tests.support.virtual_loop import VirtualLoop
from tocsin.engine.wakeup_timer import BUSY_WAKES, WakeupTimer


def lateness(instants: list[int]) -> list[int]:
    async def main() -> list[int]:
        loop = asyncio.get_running_loop()
        began, left, late = loop.time(), list(instants), []

        def wake() -> None:
            now = round(1_000 * (loop.time() - began))
            while left and left[0] <= now:
                late.append(now - left.pop(0))
            waker.set(left[0] if left else None, now)

        waker = WakeupTimer(wake)
        wake()
        await asyncio.sleep(60)
        return late

    return VirtualLoop().run(main(), list)


def test_instants_share_a_wake_only_while_hundreds_come_in_a_second() -> None:
    late = lateness([*range(1_000, 2_000), 3_000, 3_001, 3_002])
    assert late[:BUSY_WAKES] == [0] * BUSY_WAKES
    assert late[BUSY_WAKES:-3] == [1, 0] * 485
    assert late[-3:] == [0, 0, 0]


def test_instants_that_are_two_milliseconds_apart_are_never_late() -> None:
    assert lateness(list(range(1_000, 2_000, 2))) == [0] * 500
