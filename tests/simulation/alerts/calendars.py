"""Calendars in a scenario. The oracle knows nothing of them, so they must change no verdict.

``open`` has every day of a scenario open, whatever its edits do to later days. ``holiday`` has
them all closed: its monitor is never due, and its silence never in force.
"""

import asyncio
import random
from contextlib import suppress

DAILY = {"days": 1, "from": "2027-01-01"}
ON_OPEN_DAYS = (
    {"calendar": "open"},
    {"calendar": "open", "when_closed": "next"},
    {"calendar": "open", "when_closed": "previous", "repeat": DAILY},
    {"repeat": DAILY},
)
ON_NO_DAY = (
    {"calendar": "holiday"},
    {"calendar": "holiday", "when_closed": "next"},
    {"calendar": "holiday", "business_day": 1},
    {"repeat": {"weeks": 8, "from": "2027-01-04"}},
)


class Calendars:
    """Has its own random numbers. Half of the seeds use calendars."""

    def __init__(self, scenario):
        self._scenario, self._world = scenario, scenario.world
        self._rng = random.Random(f"{self._world.seed} calendars")
        self._namespaces = ()

    async def start(self, namespaces):
        if self._rng.random() < 0.5:
            return
        self._namespaces = namespaces
        for namespace in namespaces:
            for name in ("open", "holiday"):
                await self._edit(namespace, name)
            never = {"cron": "* * * * *", **self._rng.choice(ON_NO_DAY)}
            silence = {"recurring": never, "duration": 120}
            await self._world.api(namespace, "PUT", "/api/v1/silences/holiday", silence)
            await self._scenario.add_program(namespace, "holiday", None, "end", {"schedule": never})
        self._world.spawn(self._edit_repeatedly())

    def follow(self, schedule):
        """Return a schedule with the same times, which may use a calendar."""
        if not self._namespaces or "cron" not in schedule:
            return schedule
        return schedule | self._rng.choice(ON_OPEN_DAYS)

    async def _edit_repeatedly(self):
        for _ in range(10):
            await asyncio.sleep(self._rng.uniform(10, 200))
            with suppress(ConnectionError):
                name = self._rng.choice(("open", "open", "holiday"))
                await self._edit(self._rng.choice(self._namespaces), name)

    async def _edit(self, namespace, name):
        closed = [f"2027-03-{self._rng.randint(1, 31):02}"]
        closed += ["2027-01-01..2027-02-15"] * (name == "holiday")
        body, request = {"weekend": [], "closed": closed}, self._world.deployment.request
        status, response = await request("PUT", f"/api/v1/calendars/{name}", body, namespace.name)
        self._world.log("the calendar", name, "closes", *closed)
        assert status < 300, response
