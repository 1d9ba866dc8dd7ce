"""One timer for the limits of many requests."""

import asyncio

import pytest

from tests.support.stories.virtual_loop import VirtualLoop
from tocsin.api.http.timeouts import SharedTimeout


def test_each_task_has_its_own_timeout() -> None:
    timeouts = SharedTimeout(10)

    async def work(start: float, takes: float) -> tuple[float, bool]:
        await asyncio.sleep(start)
        now = asyncio.get_running_loop().time
        began, done = now(), False
        try:
            with timeouts:
                done = await asyncio.sleep(takes, True)
        except TimeoutError:
            await asyncio.sleep(0)  # It is not cancelled any more.
        return round(now() - began, 3), done

    async def main() -> list[tuple[float, bool]]:
        plans = [(0, 4), (1, 60), (1, 60), (3, 9), (8, 11), (30, 1), (32, 60)]
        return await asyncio.gather(*(work(*plan) for plan in plans))

    cut = (10, False)
    for _ in range(2):  # The second time on another loop.
        assert VirtualLoop().run(main(), list) == [
            (4, True),
            cut,
            cut,
            (9, True),
            cut,
            (1, True),
            cut,
        ]


async def test_an_outside_cancellation_does_not_become_a_timeout() -> None:
    async def work() -> None:
        with SharedTimeout(600):
            await asyncio.Event().wait()

    task = asyncio.create_task(work())
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
