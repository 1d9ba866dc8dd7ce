"""A real node that starts after it was down for the last four hours."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from tests.e2e.stage import create_in_the_past, open_store
from tests.support.processes.process import Tocsin, now_ms, wait_until
from tocsin.domain.instant import HOUR
from tocsin.store.port.monitors import LAST_AVAILABLE_AT


@contextmanager
def after_an_outage(home):
    """``backup`` was skipped, ``invoices`` started late, and ``fine`` was triggered since."""
    due = datetime.fromtimestamp((now_ms() - 3 * HOUR) / 1_000, UTC).replace(second=0)

    def nightly(name, zone, **fields):
        local = due.astimezone(ZoneInfo(zone))
        schedule = {"cron": f"{local.minute} {local.hour} * * *", "timezone": zone}
        return {"name": name, "schedule": schedule, "target": {"log": "x"}, **fields}

    async def record_last_sign_of_life():
        async with open_store(node.database) as store:
            await store.set_metadata(LAST_AVAILABLE_AT, str(now_ms() - 4 * HOUR), if_value=None)

    with closing(Tocsin(home)) as node:
        jobs = [
            nightly("backup", "UTC", misfire={"policy": "skip"}, track="every", tags=["db"]),
            nightly("invoices", "Asia/Tokyo"),
            {"name": "fine", "target": {"log": "x"}},
        ]
        create_in_the_past(node.database, 5 * HOUR, jobs)
        with ThreadPoolExecutor() as pool:  # Playwright's event loop occupies this thread.
            pool.submit(asyncio.run, record_last_sign_of_life()).result()
        node.start()
        node.post("/jobs/fine/trigger", expect=202)

        def has_caught_up():
            found = node.get("/timeline/report")
            return found["totals"]["done"] == 2 and found["events"] and found["items"][0]["listed"]

        wait_until(has_caught_up, "the node has caught up")
        yield node, due
