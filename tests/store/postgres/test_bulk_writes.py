"""Large writes take turns, so that a small one waits for the locks of at most one."""

import asyncio
import threading

import pytest

pytestmark = pytest.mark.needs("postgres")


async def test_a_bulk_write_waits_for_another_and_a_small_one_does_not(store):
    release, order = threading.Event(), []
    first = asyncio.create_task(store._db.write(lambda _: release.wait(30), "bulk"))
    second = asyncio.create_task(store._db.write(lambda _: order.append("bulk"), "bulk"))
    await asyncio.sleep(0)
    for _ in range(5):
        await store._db.write(lambda _: order.append("user"))
    release.set()
    await asyncio.gather(first, second)
    assert order == ["user"] * 5 + ["bulk"]
