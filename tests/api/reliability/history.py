"""Two months of daily counts in a new database, for tests and pictures of the reports."""

import json
from dataclasses import replace
from random import Random

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE
from tests.support.monitors.monitors import monitor
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.reliability.counts import Counts
from tocsin.node import databases
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.days import merge_daily_counts
from tocsin.store.sql.reliability.tables import reliability_days, reliability_incidents

JOBS = {
    "billing-sync": ("team:billing", 0.3),
    "invoice-run": ("team:billing", 0.05),
    "newsletter": ("team:growth", 0.1),
    "search-index": ("team:growth", 0),
}
"""The tag of each job, and the share of its days with failures."""
MONITORS = {"pg-backup": ("team:billing", 0.2), "cert-renewal": ("team:growth", 0)}


async def write_history(url, now):
    """Nothing is counted on the sixth and seventh day before today."""
    random, today = Random(4), now // DAY
    jobs = [
        build.log_job(name, build.every(DAY, anchor=now - HOUR), tags=(tag,))
        for name, (tag, _) in JOBS.items()
    ]
    monitors = [monitor(name, tags=(tag,), created_at=now) for name, (tag, _) in MONITORS.items()]
    counts, incidents = {}, []
    for day in sorted(set(range(today - 60, today)) - {today - 6, today - 7}):
        of_day = counts["default", day] = {}
        for number, one in enumerate((*jobs, *monitors)):
            bad = random.randrange(1, 9) * (random.random() < (JOBS | MONITORS)[one.name][1])
            slow = 3 if one.name == "invoice-run" and day > today - 20 else 1
            late = int(random.random() < 0.05)
            of_day[one.id] = (
                Counts(96 - bad, 96 - late, 96 * slow * random.randrange(300, 400), bad, late)
                if one in jobs
                else Counts(up=DAY - bad * 20 * MINUTE, down=bad * 20 * MINUTE)
            )
            if bad:
                record = {
                    "namespace": "default",
                    "opened_at": day * DAY + number,
                    "acknowledged_after": bad * MINUTE,
                    "recovered_after": bad * 15 * MINUTE,
                    "subjects": [one.id],
                }
                row = {"id": min_id_at_time(day * DAY + number), "namespace": "default"}
                incidents.append(row | {"data": json.dumps(record)})

    def write(conn):
        upsert_rows(conn, reliability_days, merge_daily_counts(conn, counts))
        upsert_rows(conn, reliability_incidents, incidents)

    databases.migrate(url)
    store = databases.make_store(url, prepare=True, lease_ttl=5_000)
    await store.open()
    try:
        await store.create_jobs([build.new_job(j, after=now) for j in jobs], limits=build.NO_LIMITS)
        for one in monitors:
            state = replace(initial_state(one.spec, now), health=Health.UP)
            await store.add_monitor(MonitorWithState(monitor=one, state=state), limit=100)
        await store.begin_rollups(now=now)
        await store._db.write(write)
    finally:
        await store.close()
