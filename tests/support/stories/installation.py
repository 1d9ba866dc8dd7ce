"""What a story has: nodes, an application that they call, programs that report, and channels."""

import asyncio
import itertools
import json
import random
import re
from collections import defaultdict
from urllib.parse import urlsplit

import pytest

from tests.support.stories.clock import EPOCH, MINUTE
from tests.support.stories.deployment import Deployment

__all__ = ["MINUTE", "STORES", "Installation", "simulate", "simulate_with_email"]

STORES = [
    "sqlite",
    *(pytest.param(one, marks=pytest.mark.exhaustive) for one in ("postgres", "replicated")),
]


class Installation:
    def __init__(self, store="sqlite"):
        self.deployment = Deployment(store, random.Random(0), self._receive)
        self.messages = defaultdict(list)
        """The webhook bodies, by the name of the channel."""
        self.memory = defaultdict(list)
        """The problems that each node knows of, by its name. A restart keeps them."""
        self.hosts = {}
        """Functions that respond in place of other services, by host name."""
        self.ledger = defaultdict(list)
        """When each job or program has done its work."""
        self.inboxes = defaultdict(list)
        """By channel, the time, subject and text of each email."""
        self.inbox = self.inboxes["team"]
        self.receivers = {}
        """By job, a function that responds in place of its work."""
        self.runs = map(str, itertools.count())
        self.tasks = self.deployment.tasks
        self.api = self.deployment.call

    @property
    def time(self):
        return self.deployment.clock.now() / 1_000 - EPOCH

    def _receive_email(self, recipient, subject, text):
        self.inboxes[recipient.partition("@")[0]].append((self.time, subject, text))

    async def _receive(self, url, _headers, body):
        if respond := self.hosts.get(urlsplit(url).hostname):
            return await respond()
        name = url.rpartition("/")[2]
        if url.startswith("https://app."):
            if respond := self.receivers.get(name):
                return await respond()
            self.ledger[name].append(self.time)
            return 200, None
        if url.startswith("https://hooks."):
            self.messages[name].append(json.loads(body))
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

    async def until(self, time):
        await asyncio.sleep(max(0, time - self.time))

    async def jump(self, time, stay=3):
        """Go to a time without polls on the way. No job may be due before it."""
        if time - self.time > 3:
            await self.deployment.skip(time - self.time - 2)
        await self.until(time + stay)

    async def add_inbox(self, name, **fields):
        settings = {
            "host": "mail.example.com",
            "from": "a@example.com",
            "to": [f"{name}@b.example"],
        }
        await self.api(
            "PUT", f"/channels/{name}", {"kind": "email", "settings": settings, **fields}
        )

    async def add_monitor(self, name, cron, **fields):
        await self.api("PUT", f"/monitors/{name}", {"schedule": {"cron": cron}, **fields})

    async def add_job(self, name, cron, timeout="30s", **fields):
        target = {"url": f"https://app.example.com/{name}", "timeout": timeout}
        body = {"schedule": {"cron": cron}, "target": target, "retry": {"max_attempts": 1}}
        await self.api("PUT", f"/jobs/{name}", body | fields)

    async def report(self, name, status, **fields):
        await self.api("POST", f"/monitors/{name}/reports", {"status": status, **fields})

    async def work(self, name, status="succeeded", seconds=1, **fields):
        """Report a run from its start to its end."""
        run = next(self.runs)
        await self.report(name, "started", run=run)
        await asyncio.sleep(seconds)
        if status == "succeeded":
            self.ledger[name].append(self.time)
        await self.report(name, status, run=run, **fields)

    async def health(self, name):
        return (await self.api("GET", f"/monitors/{name}"))["health"]

    async def open_incidents(self):
        return [incident for incident in await self.incidents() if not incident["closed_at"]]

    def subjects(self):
        return [subject for _, subject, _ in self.inbox]


def simulate(story, store="sqlite", *, channel=True, site=None, **settings):
    """Run a story on ``node-1``, by default with the default webhook channel ``ops``."""
    site = site or Installation(store)
    site.deployment.polling = site.deployment.polling | settings

    async def main():
        await site.start("node-1")
        if channel:
            await site.add_channel()
        await asyncio.sleep(1)
        await story(site)

    errors = site.deployment.run(main)
    assert not errors, errors


def simulate_with_email(story, store="sqlite", *, site=None, **settings):
    """Run a story in which the email channel ``team`` is the default."""
    site = site or Installation(store)
    site.deployment.on_email = site._receive_email

    async def main(site):
        await site.add_inbox("team")
        await story(site)

    simulate(main, site=site, channel=False, **settings)
