"""A long loop lets other tasks run."""

import asyncio
import time

from tests.support.stories.virtual_loop import in_virtual_time
from tocsin.pacing import SLICE_SECONDS, cooperatively


async def run_slow_items() -> list[object]:
    order: list[object] = []
    async for number in cooperatively(range(2)):
        order.append(number)
        asyncio.get_running_loop().call_soon(order.append, "other")
        time.sleep(2 * SLICE_SECONDS)
    return order


async def test_other_tasks_run_between_slow_items():
    assert await run_slow_items() == [0, "other", 1]


@in_virtual_time
async def test_the_speed_of_the_machine_does_not_affect_a_simulation():
    assert await run_slow_items() == [0, 1]
