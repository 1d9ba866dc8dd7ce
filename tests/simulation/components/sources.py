"""A simulated source that sends its inventory and its runs to a node."""

import asyncio
from asyncio import sleep
from contextlib import suppress

from tests.support.stories.installation import MINUTE

FAST = {"schedule": {"every": "1m"}, "grace": "10s"}
"""A grace that ends before the source counts as silent."""


class Instance:
    """Runs each of its entries every minute, and sends its inventory, while it is ``on``."""

    def __init__(self, site, name, *keys, idle=(), interval=15):
        self.site, self.name, self.idle, self.interval = site, name, set(idle), interval
        self.entries = {key: {"key": key, **FAST} for key in keys}
        self.on, self.envelope = True, {}
        site.tasks += [asyncio.create_task(loop()) for loop in (self._send, self._run)]

    async def _send(self):
        while True:
            entries = list(self.entries.values())
            body = {"kind": "test", "instance": self.name, "interval": f"{self.interval}s"}
            body |= self.envelope
            body["digest"] = " ".join(f"{each['key']}:{each.get('enabled')}" for each in entries)
            with suppress(ConnectionError):
                if (
                    self.on
                    and (await self.site.api("PUT", "/sources/shop", body))["entries_needed"]
                ):
                    await self.site.api("PUT", "/sources/shop", body | {"entries": entries})
            await sleep(self.interval)

    async def _run(self):
        await sleep(5)
        while True:
            for key in sorted(self.entries.keys() - self.idle) if self.on else ():
                with suppress(ConnectionError):
                    await report(self.site, key, "succeeded")
            await sleep(MINUTE)


async def report(site, key, status):
    body = {"status": status, "monitor": {"tags": ["source:shop"]}}
    await site.api("POST", f"/monitors/shop.{key}/reports", body)


async def healths(site):
    monitors = (await site.api("GET", "/monitors"))["items"]
    return {monitor["title"]: monitor["health"] for monitor in monitors}


def alerted(site):
    """The subjects of each message that opened an incident."""
    opened = [message for message in site.messages["ops"] if message["type"] == "incident.opened"]
    return [
        [each["name"] for each in message["data"]["incident"]["subjects"]] for message in opened
    ]
