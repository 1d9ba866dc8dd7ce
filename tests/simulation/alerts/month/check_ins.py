"""A Node.js application that deploys with the main one, and sends check-ins as Sentry's SDK does.

It never resends one, and a deploy kills the runs that are in progress.
"""

from contextlib import suppress
from uuid import UUID

from tests.simulation.alerts.month.clients import KEY
from tests.simulation.alerts.month.record import ZONE

TASKS = {
    "sync-carts": ("29,59 3-4,13 * * 0,4,5", 80),
    "expire-links": ("0,20,40 4,10-14 * * 0,3,4", 1),
    "send-statements": ("10 5 * * *", 200),
}
"""The schedule and the seconds of each task. The first two run during deploys and reboots.

With a gap in a working day, two deploys could hit two runs in a row, which rightly alerts.
"""


class NodeApplication:
    def __init__(self, world, application):
        self._world, self._application = world, application

    async def run_task(self, name, due_times):
        world, application, rng = self._world, self._application, self._world.rng(name)
        cron, seconds = TASKS[name]
        config = {"schedule": {"type": "crontab", "value": cron}, "timezone": ZONE.key}
        for due_at in due_times:
            await world.until(due_at)
            if application.is_down:
                world.note("A deploy skips a task with check-ins", name)
                continue
            run, deploys = UUID(int=rng.getrandbits(128)).hex, application.deploys
            await self._send(name, check_in_id=run, status="in_progress", monitor_config=config)
            await world.sleep(seconds)
            if application.deploys == deploys:
                await self._send(name, check_in_id=run, status="ok", duration=seconds)
            else:
                world.note("A deploy kills a task with check-ins", name)

    async def _send(self, name, **check_in):
        with suppress(ConnectionError):
            status, body = await self._world.request("POST", f"/api/1/cron/{name}/{KEY}/", check_in)
            assert status in {200, 503}, body
            if status == 200:
                return
        self._world.note("A reboot loses a check-in", name)
