"""An installation with programs that report to it, a ledger of the work done, and an inbox."""

import asyncio
import email
import email.policy
import itertools
from collections import defaultdict
from unittest.mock import patch

from tests.support.stories.clock import EPOCH
from tests.support.stories.installation import Installation, simulate
from tocsin.channels.email_smtp import MailServer


class Site(Installation):
    def __init__(self, store="sqlite"):
        super().__init__(store)
        self.ledger = defaultdict(list)
        """When each job or program has done its work."""
        self.inboxes = defaultdict(list)
        """By channel, the time, subject and text of each email."""
        self.inbox = self.inboxes["team"]
        self.receivers = {}
        """By job, a function that responds in place of its work."""
        self.runs = map(str, itertools.count())

    @property
    def time(self):
        return self.deployment.clock.now() / 1_000 - EPOCH

    async def _receive(self, url, headers, body):
        if not url.startswith("https://app."):
            return await super()._receive(url, headers, body)
        name = url.rpartition("/")[2]
        if respond := self.receivers.get(name):
            return await respond()
        self.ledger[name].append(self.time)
        return 200, None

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


def run(story, store="sqlite", *, site=None):
    """Run a story in which email is the default channel."""
    site = site or Site(store)

    async def deliver(_server, mail, *_, **__):
        message = email.message_from_bytes(mail.content, policy=email.policy.default)
        read = site.time, message["Subject"], message.get_body(["plain"]).get_content()
        site.inboxes[mail.to[0].partition("@")[0]].append(read)
        return {}

    async def main(site):
        await site.add_inbox("team")
        await story(site)

    with patch.object(MailServer, "send", deliver):
        simulate(main, site=site, channel=False, public_status="default")
