"""Stories in which the database goes back in time. They begin on 2027-01-12 at 00:00 UTC.

The node is killed at the time of the backup, and the clock moves on. Whatever was unfinished or
became due meanwhile, the lost installation may have done, so any call for it is a repeat.
"""

import asyncio
from functools import partial

import pytest

from tests.simulation.periods import site
from tests.simulation.periods.world import STEP, at
from tests.support.stories.deployment import STORES
from tocsin.domain.restores.model import RestoreKind
from tocsin.services.common.ids import Uuid7
from tocsin.services.restores.service import RestoreService
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.restores.record import BACKUP_MARK, BackupMark

NIGHTLY = "0 1 * * *"
ONCE = {"delivery": "at_most_once"}
TRACKED = {"track": "every"}
ON_STORES = [
    pytest.param(store, marks=[pytest.mark.needs("postgres")] * (store == "postgres"))
    for store in STORES
]


class RestoredSite(site.Site):
    async def restore(self, time, kind="command"):
        """Take a backup now, and start a node on it at a later time."""
        world, deployment = self.world, self.world.deployment
        await world.kill()
        store, now = await deployment._open_store(), deployment.clock.now
        mark = BackupMark(now(), await store.get_metadata(LAST_AVAILABLE_AT))
        await store.set_metadata(BACKUP_MARK, mark.encode(), if_value=None)
        await deployment.skip(at(time) - world.now)
        if kind != "by_hand":
            service = RestoreService(store=store, now=now, new_id=Uuid7(now))
            await service.begin(RestoreKind(kind))
            await service.finish_review()
        self.received.clear()
        self.messages.clear()
        await world.restart()

    async def stay_held(self, time):
        """Unlike ``go``, this does not record that monitors were being checked."""
        self.world.deployment.clock.skipped += round((at(time) - self.world.now) * 1_000)
        await asyncio.sleep(2 * STEP)

    async def release(self):
        await self.act("/restore/release")
        await asyncio.sleep(4 * STEP)

    async def preview(self):
        """Return how many periods of each affected job will need a check."""
        found = await self.require("GET", "/restore/release")
        return {job["name"]: job["check"] for job in found["jobs"]}

    async def checks(self, job):
        """Return the days of a job's entries, all of which must need a check."""
        entries = [entry for entry in await self.undone() if entry[0] == job]
        assert {status for _, _, status in entries} <= {"check"}
        return [int(day[3:]) for _, day, _ in entries]

    async def add_channel(self):
        url = f"https://app.example.com/{self.name}/alerts"
        await self.require("PUT", "/channels/ops", {"kind": "webhook", "settings": {"url": url}})

    def events(self):
        return [message["type"] for message in self.messages]


story = partial(site.story, site_class=RestoredSite)
