"""One node in virtual time, the application that it calls, and the inbox."""

import asyncio
import heapq
import json
import random
from contextvars import Context
from functools import partial
from itertools import count

from msgspec.structs import replace

from tests.simulation.alerts.month.clients import Clients
from tests.simulation.alerts.month.record import Email, Event, Record
from tests.support.stories import deployment
from tests.support.stories.clock import EPOCH, MINUTE
from tocsin.engine.maintenance_poller import RULES

LONGEST_SKIP = 60 * MINUTE


class World:
    def __init__(self, seed, start):
        self.seed, self.record, self.clients = seed, Record(), Clients(self)
        self.respond = None
        """The called application: a coroutine function from a job's name to a status."""
        self._deployment = deployment.Deployment("sqlite", random.Random(seed), self._receive)
        self._deployment.clock.skipped = round(start - EPOCH) * 1_000
        self._deployment.on_email = self._receive_email
        self._loop = self._deployment.loop
        self.monotonic = self._loop.time
        self._tasks, self._errors = set(), []
        self._sleepers, self._order, self._alarm = [], count(), None
        self._requests = 0
        self._awake_until = 0

    @property
    def time(self):
        return EPOCH + self._deployment.time

    def rng(self, purpose):
        """Return random numbers that depend neither on the product nor on the rest of the story."""
        return random.Random(f"{self.seed} {purpose}")

    def note(self, cause, *names):
        self.record.events += [Event(self.time, cause, name) for name in names]

    def spawn(self, coroutine):
        task = self._loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task):
        self._tasks.discard(task)
        if not task.cancelled() and task.exception():
            self._errors.append(task.exception())

    async def sleep(self, seconds):
        await self.until(self.time + seconds)

    async def until(self, at):
        """Wait for a time on the wall clock, which skips set forward, unlike the loop's."""
        woken = self._loop.create_future()
        heapq.heappush(self._sleepers, (at, next(self._order), woken))
        self._wake_sleepers()
        await woken

    def _wake_sleepers(self):
        if self._alarm:
            self._alarm.cancel()
        while self._sleepers and self._sleepers[0][0] < self.time + 1e-4:
            if not (woken := heapq.heappop(self._sleepers)[2]).done():
                woken.set_result(None)
        if self._sleepers:
            delay = self._sleepers[0][0] - self.time
            # In a context of its own, the alarm outlives a node that has set it.
            self._alarm = self._loop.call_later(delay, self._wake_sleepers, context=Context())

    def stay_awake(self, seconds):
        """Skip no time for a while, so that every poll sees what follows an event."""
        self._awake_until = max(self._awake_until, self.time + seconds)

    async def _skip_idle_time(self):
        """Set the clock to just before anything is due, since idle polls would take hours."""
        while not self._errors:
            await asyncio.sleep(2.5)
            if self.time < self._awake_until or self._requests or not self._deployment.running:
                continue
            store, now = self._deployment._stores[-1], self.time
            work = await store.pending_work(round(now * 1_000), key=RULES)
            due = [work.runs_at, work.monitors_at, work.alerts_at, work.outbox_at, work.resume_at]
            times = [at / 1_000 for at in (*due, work.sweep_at) if at is not None]
            seconds = int(min(now + LONGEST_SKIP, self._sleepers[0][0], *times) - now - 1)
            if seconds > 2:
                await self._skip(store, seconds)
        raise self._errors[0]

    async def _skip(self, store, seconds):
        """Skip time as if the source had stayed in contact, and the node had checked itself."""

        def keep_in_contact(source):
            def shift(contact):
                is_live = contact.seen_at == source.seen_at
                return replace(contact, seen_at=contact.seen_at + is_live * seconds * 1_000)

            return replace(
                source,
                instances=tuple(map(shift, source.instances)),
                environments=tuple(map(shift, source.environments)),
                confirmed_at=source.confirmed_at + seconds * 1_000,
                deadlines_until=source.deadlines_until + seconds * 1_000,
            )

        await self._deployment.skip(seconds)
        await store.change_source("default", "shop", keep_in_contact)
        if seconds > 5 * MINUTE:
            (process,) = self._deployment.running
            await process.ask(
                partial(process.node.parts.components.step, self._deployment.clock.now())
            )
        self._wake_sleepers()

    async def request(self, method, url, body=None, *, headers=None, address=None):
        """Return the status and body of Tocsin's response; raises ``ConnectionError``."""
        headers = (headers or {}) | {"x-address": address or "10.0.0.9"}
        self._requests += 1
        try:
            return await self._deployment.request(method, url, body, headers=headers)
        finally:
            self._requests -= 1

    async def put(self, path, body):
        status, response = await self.request("PUT", f"/api/v1{path}", body)
        assert status < 300, response

    async def _start_node(self):
        await self._deployment.start("tocsin-1")
        (process,) = self._deployment.running
        app = process.app

        def app_with_address(scope, receive, send):
            address = dict(scope["headers"])[b"x-address"].decode()
            return app(scope | {"client": (address, 1)}, receive, send)

        process.app = app_with_address

    async def restart_node(self, seconds):
        """Shut Tocsin down cleanly, and start it again."""
        back_at = self.time + seconds
        self.stay_awake(seconds + 8 * MINUTE)
        await self._deployment.stop(*self._deployment.running, graceful=True)
        await self.until(back_at)
        await self._start_node()

    async def _receive(self, url, _headers, body):
        if url.startswith("https://hooks."):
            self.record.webhooks.append((self.time, json.loads(body)))
            return 200, None
        return await self.respond(url.rpartition("/")[2]), None

    def _receive_email(self, _recipient, subject, text):
        self.record.emails.append(Email(self.time, str(subject), text.replace("\r\n", "\n")))

    def run(self, story):
        """Run a coroutine function with one email channel, and a webhook beside it."""

        async def main():
            await self._start_node()
            mail = {"host": "mail.example.com", "from": "a@example.com", "to": ["b@b.example"]}
            await self.put("/channels/team", {"kind": "email", "settings": mail})
            hook = {"kind": "webhook", "settings": {"url": "https://hooks.example.com/"}}
            await self.put("/channels/hook", hook | {"default": True})
            tasks = [asyncio.create_task(work()) for work in (story, self._skip_idle_time)]
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()

        with self.clients.installed():
            errors = [*self._deployment.run(main), *self._errors]
        assert not errors, errors
