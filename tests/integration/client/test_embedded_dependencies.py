"""Functions of an embedded node wait for each other, in whatever order they are declared."""

import asyncio

from tocsin import Node, scheduled
from tocsin.node.embedded.declared import declared


async def test_a_function_runs_after_another_and_both_are_removed_together(database):
    calls, done = [], asyncio.Event()

    @scheduled(after=["load"])
    async def report():
        calls.append("report")
        done.set()

    @scheduled(every="1s")
    async def load():
        await asyncio.sleep(0.05)
        calls.append("load")

    async with Node(database=database), asyncio.timeout(120):
        await done.wait()
    assert calls[0] == "load"
    declared.clear()
    scheduled("other", every="1d")(lambda: None)
    async with Node(database=database) as node:
        assert [job.name async for job in node.client.jobs.list()] == ["other"]


async def test_a_function_inherits_what_another_returns(database):
    got = asyncio.Queue()

    @scheduled(every="1s", outputs=["file", "rows"])
    async def export():
        return {"file": b"orders.csv", "rows": {17}, "other": [1]}

    @scheduled(after=["export"], params={"file": {"inherit": True}, "rows": {"inherit": True}})
    async def publish(file, rows):
        await got.put((file, rows))

    async with Node(database=database), asyncio.timeout(120):
        assert await got.get() == ("orders.csv", "17")
