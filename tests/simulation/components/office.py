"""An installation whose channel is read by people, day after day. The first day is a Tuesday."""

import asyncio
import json
from functools import partial

from tests.support.stories.clock import DAY, EPOCH, HOUR
from tests.support.stories.installation import Installation, simulate
from tocsin.services.access.random_secrets import new_key_secret

SUMMARY = "Daily summary"
FIRST_MONDAY = 6


class Office(Installation):
    """An installation whose default channel, ``chat``, is read by people."""

    def __init__(self, store="sqlite"):
        super().__init__(store)
        self.status = 200
        self.is_chat_down = False
        self.hosts["app.example.com"] = self._respond
        self.heard = []
        """The day, channel and text of each message to a chat."""

    async def _respond(self):
        return self.status, None

    async def _receive(self, url, headers, body):
        if url.startswith("https://chat."):
            if self.is_chat_down:
                return 503, None
            message = json.loads(body)
            self.heard.append((int(self.time // DAY), url.rpartition("/")[2], message["text"]))
            return 200, None, "ok"
        return await super()._receive(url, headers, body)

    @property
    def time(self):
        return self.deployment.clock.now() / 1_000 - EPOCH

    async def go(self, day, hour, stay=20):
        await self.deployment.skip(day * DAY + hour * HOUR - self.time - 1)
        await asyncio.sleep(stay)

    async def add_chat(self, name="chat", *, default=True, **settings):
        settings = {"url": f"https://chat.example.com/{name}", **settings}
        body = {"kind": "slack_webhook", "default": default, "settings": settings}
        await self.api("PUT", f"/channels/{name}", body)

    async def add_job(self, name, cron="0 2 * * *", **fields):
        body = {
            "name": name,
            "schedule": {"cron": cron},
            "target": {"url": "https://app.example.com/"},
            "retry": {"max_attempts": 1},
        }
        await self.api("POST", "/jobs", body | fields)

    async def fail(self, monitor, error="disk full", **fields):
        """Report a failure of a monitor without a schedule, which is created if need be."""
        await self.deployment.request("POST", "/api/v1/monitors", {"name": monitor, **fields})
        await self.api("POST", f"/monitors/{monitor}/reports", {"status": "failed", "error": error})
        await asyncio.sleep(2)

    async def mornings(self, *days):
        for day in days:
            await self.go(day, 8, stay=5)

    def summaries(self, channel="chat"):
        found = [(day, text) for day, to, text in self.heard if to == channel and SUMMARY in text]
        assert len(dict(found)) == len(found), "two summaries on one day"
        return dict(found)

    def alerts(self, channel="chat"):
        return [text for _, to, text in self.heard if to == channel and SUMMARY not in text]


def run(story, store="sqlite", *, site=None, **settings):
    async def main(site):
        await site.add_chat()
        await story(site)

    simulate(main, site=site or Office(store), channel=False, **settings)


def run_with_keys(story):
    """Run a story with authentication. Requests have an admin's key unless they name another."""
    site, key = Office(), new_key_secret()[0]
    site.api = partial(site.api, key=key)
    run(story, site=site, auth="on", bootstrap_key=key)
