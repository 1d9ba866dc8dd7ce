"""Waking at instants."""

import asyncio

from tests.support.stories.virtual_loop import VirtualLoop
from tocsin.engine.pace import Pace
from tocsin.engine.wakeup_timer import WakeupTimer


def lateness(instants: list[int]) -> list[int]:
    async def main() -> list[int]:
        loop = asyncio.get_running_loop()
        began, left, late = loop.time(), list(instants), []

        def wake() -> None:
            now = round(1_000 * (loop.time() - began))
            while left and left[0] <= now:
                late.append(now - left.pop(0))
                pace.count(1)
            waker.set(left[0] if left else None, now)

        pace = Pace(lambda: loop.time() - began)
        waker = WakeupTimer(wake, pace)
        wake()
        await asyncio.sleep(60)
        return late

    return VirtualLoop().run(main(), list)


def test_instants_share_a_wake_only_while_hundreds_come_in_a_second() -> None:
    late = lateness([*range(1_000, 4_000), 6_000, 6_001, 6_002])
    assert set(late[:2_000]) == {0}
    assert set(late[2_000:-3]) == {0, 1}
    assert late[-3:] == [0, 0, 0]


def test_instants_that_are_two_milliseconds_apart_are_never_late() -> None:
    assert lateness(list(range(1_000, 5_000, 2))) == [0] * 2_000
