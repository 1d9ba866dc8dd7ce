"""The API, the store and the check of deadlines, with a clock that the scenario moves."""

from contextlib import asynccontextmanager
from datetime import UTC, datetime

from tests.api.harness import serving
from tests.api.monitors.single_monitor import SYNC, wait_until
from tests.support.build import NOW
from tests.support.store.stores import InMemory


def format_time(time):
    return datetime.fromtimestamp(NOW // 1000 + time, UTC).isoformat()


class World:
    def __init__(self, api):
        self._api = api
        self.now = 0
        self.trace = []

    async def request(self, method, path="", body=None):
        headers = {"Tocsin-Sent-At": format_time(self.now)}
        self._api.clock.now = NOW + 1000 * self.now
        response = await self._api.client.request(method, SYNC + path, json=body, headers=headers)
        self.trace.append(f"{format_time(self.now)} {method} {path} {body} {response.status_code}")
        return response

    async def observe(self):
        """Return whether the monitor has an alert, and when it is due."""
        monitor = await wait_until(self._api, NOW + 1000 * self.now)
        due = monitor["due_at"] and datetime.fromisoformat(monitor["due_at"]).timestamp()
        self.trace.append(f"{format_time(self.now)} {monitor['health']}, due {monitor['due_at']}")
        stored = await self._api.store.find_monitor("default", monitor["name"])
        return stored.state.alerting, due and due - NOW // 1000


@asynccontextmanager
async def open_world():
    store = InMemory()
    try:
        async with serving(store) as api:
            yield World(api)
    finally:
        await store.close()
