"""Nodes with webhook channels, for stories about components."""

import asyncio
import json
import random
import re
from collections import defaultdict
from urllib.parse import urlsplit

import pytest

from tests.support.stories.deployment import Deployment
from tests.support.stories.virtual_loop import VirtualLoop

MINUTE = 60
STORES = [
    "sqlite",
    *(pytest.param(one, marks=pytest.mark.exhaustive) for one in ("postgres", "replicated")),
]


class Installation:
    def __init__(self, store):
        self.deployment = Deployment(store, random.Random(0), self._receive)
        self.messages = defaultdict(list)
        """The webhook bodies, by the name of the channel."""
        self.memory = defaultdict(list)
        """The problems that each node knows of, by its name. A restart keeps them."""
        self.hosts = {}
        """Functions that respond in place of other services, by host name."""
        self.tasks = []

    async def _receive(self, url, _headers, body):
        if respond := self.hosts.get(urlsplit(url).hostname):
            return await respond()
        if url.startswith("https://hooks."):
            self.messages[url.rpartition("/")[2]].append(json.loads(body))
        return 200, None, '{"ok": true, "channel": "C0123456789", "ts": "1.0"}'

    def events(self, channel="ops"):
        """The types of the messages that notify, without those that only edit."""
        types = [one["type"].removeprefix("incident.") for one in self.messages[channel]]
        return [one for one in types if one != "changed"]

    async def start(self, name):
        await self.deployment.start(name)
        self.node(name).parts.components.node_checks.append(lambda _: self.memory[name])

    def _process(self, name):
        return next(one for one in self.deployment.running if one.name == name)

    def node(self, name="node-1"):
        return self._process(name).node

    async def kill(self, name):
        await self.deployment.stop(self._process(name), graceful=False)

    async def fast_forward(self, seconds):
        """Let idle time pass, of which the nodes see only the start and the last two minutes."""
        await asyncio.sleep(20)
        await self.deployment.skip(seconds - 20 - 2 * MINUTE)
        await asyncio.sleep(2 * MINUTE)

    def execute(self, sql):
        """Run SQL on the SQLite database, as another program would."""
        self.deployment.sqlite.driver.executescript(sql)

    async def api(self, method, path, body=None, *, namespace="default", key=None, status=None):
        url = path if path == "/metrics" else f"/api/v1{path}"
        found, response = await self.deployment.request(method, url, body, namespace, key)
        assert found == status if status else found < 300, (found, response)
        return response

    async def add_channel(self, name="ops", namespace="default", *, default=True):
        settings = {"url": f"https://hooks.example.com/{name}"}
        body = {"kind": "webhook", "default": default, "settings": settings}
        await self.api("PUT", f"/channels/{name}", body, namespace=namespace)

    async def incidents(self, namespace="default"):
        return (await self.api("GET", "/incidents", namespace=namespace))["items"]

    async def problems(self, namespace="default"):
        return (await self.api("GET", "/alerting", namespace=namespace))["problems"]

    async def metric(self):
        text = await self.api("GET", "/metrics")
        found = re.findall(r'^tocsin_component_problems\{kind="(\w+)"\} (\S+)$', text, re.MULTILINE)
        return {kind: float(value) for kind, value in found}


def simulate(story, store="sqlite", *, channel=True, site=None, **settings):
    """Run a story on ``node-1``, by default with the default channel ``ops``."""
    site = site or Installation(store)
    site.deployment.polling = site.deployment.polling | settings

    async def main():
        try:
            await site.start("node-1")
            if channel:
                await site.add_channel()
            await asyncio.sleep(1)
            await story(site)
            errors = [*site.deployment.errors, *loop.errors]
            assert not errors, errors
        finally:
            for task in site.tasks:
                task.cancel()
            await site.deployment.close()

    loop = VirtualLoop()
    with site.deployment.installed({}):
        loop.run(main(), lambda: site.deployment.processes)
