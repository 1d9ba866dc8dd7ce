"""The beginnings of stories that several tests continue."""

from tests.support.stories.clock import DAY, HOUR, MINUTE

STEP = 5 * MINUTE


class Application:
    """Its workers make contact every five minutes, and its job runs when a test says so."""

    def __init__(self, site, every="1h", **envelope):
        self.site, self.workers = site, ["first"]
        entries = [{"key": "sync", "schedule": {"every": every}}]
        self.body = {"kind": "apscheduler", "interval": "5m", "entries": entries, **envelope}

    async def contact(self):
        for worker in self.workers:
            await self.site.api("PUT", "/sources/shop", self.body | {"instance": worker})

    async def until(self, time):
        while self.site.time < time:
            await self.site.jump(min(time, (self.site.time // STEP + 1) * STEP), stay=1)
            await self.contact()

    async def start(self):
        await self.contact()
        await self.run_at(0)
        return self

    async def restart_at(self, time, *workers):
        await self.until(time)
        self.workers = workers or [f"started-{time}"]
        await self.contact()

    async def run_at(self, time):
        await self.until(time)
        await self.site.report("shop.sync", "succeeded")

    async def assert_alert(self, deadline, subject="Missed: sync (shop)"):
        """Check that the alert comes after a deadline, within the time that a source holds it."""
        await self.until(deadline - 1)
        assert self.site.inbox == []
        await self.until(deadline + 4 * STEP + MINUTE)
        assert self.site.subjects() == [subject]
        return self.site.inbox[0][2]


async def start_after_five_successes(site, **fields):
    await site.add_monitor("etl", "0 5 * * *", **fields)
    for day in range(5):
        await site.jump(day * DAY + 5 * HOUR, stay=0)
        await site.report("etl", "succeeded", duration="10m")
    await site.jump(5 * DAY + 5 * HOUR, stay=0)
    await site.report("etl", "started", run="slow")


async def reboot(site, at):
    """Be down from 10 seconds before a time until 80 seconds after it."""
    await site.jump(at - 20, stay=10)
    await site.kill("node-1")
    await site.until(at + 80)
    await site.start("node-1")
    await site.until(at + 90)


async def lose_second_ping(site, cron, gap, **fields):
    await site.add_monitor("backup", cron, **fields)
    await site.jump(4 * HOUR)
    await site.report("backup", "succeeded")
    await reboot(site, 4 * HOUR + gap)
