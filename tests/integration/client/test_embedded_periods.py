"""The client of an embedded node lists and repairs the periods of its functions."""

from tocsin import Node, scheduled


async def test_a_repair_calls_the_failed_function_and_then_its_child(database):
    calls = []

    @scheduled(cron="0 3 1 1 *", retry={"max_attempts": 1})
    async def dump():
        calls.append("dump")
        if len(calls) == 1:
            raise OSError("the disk is full")

    @scheduled(after=["dump"])
    async def purge():
        calls.append("purge")

    async with Node(database=database) as node:
        client = node.client
        await client.backfills.start("dump", "2024-01-01", "2024-01-01", downstream=True)
        (child,) = await client.backfills.list("purge")
        assert (await client.backfills.wait(child, timeout=60)).blocked == 1
        (period,) = [period async for period in client.periods.list("dump", state="open")]
        assert "the disk is full" in period.description

        await client.repairs.wait(await client.repairs.start("dump"), timeout=60)
        grid = await client.periods.grid("dump")
    assert [row.cells[0].state for row in grid.rows] == ["done", "done"]
    assert calls == ["dump", "dump", "purge"]
