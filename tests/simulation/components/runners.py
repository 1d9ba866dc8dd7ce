"""A simulated runner that polls a node."""

import asyncio
from asyncio import sleep
from contextlib import suppress


class Runner:
    """Polls every 40 s while it is ``on``."""

    def __init__(self, site, key, name):
        self.site, self.key, self.on = site, key, True
        self.host = {"hostname": f"{name}.example.com", "commands": ["backup"]}
        self.task = asyncio.create_task(self._run())

    async def poll(self):
        body = {**self.host, "capacity": 1, "wait": 0}
        return (await self.site.api("POST", "/runner/poll", body, key=self.key))["offers"]

    async def _run(self):
        while True:
            if self.on:
                with suppress(ConnectionError):
                    await self.poll()
            await sleep(40)


async def add_runner(site, name="db-1", namespace="default"):
    body = {"name": name, "labels": ["db"]}
    runner = Runner(
        site, (await site.api("POST", "/runners", body, namespace=namespace))["key"], name
    )
    site.tasks.append(runner.task)
    await sleep(1)
    return runner
