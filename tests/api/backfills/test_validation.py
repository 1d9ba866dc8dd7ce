"""What the routes of backfills refuse. Their runs are the subject of simulation/backfills."""

from dataclasses import replace

from tests.api.harness import JOBS
from tests.support import build

START = f"{JOBS}/load/backfills"
WEEK = {"from": "2025-12-01", "to": "2025-12-07"}


async def test_a_backfill_is_rejected_beside_a_node_that_cannot_read_its_runs(api):
    await api.create(name="load", schedule={"cron": "0 3 * * *"})
    await api.store.register(replace(build.node(), load={"format": 3}))
    assert await api.problems("POST", START, json=WEEK) == [("name", "upgrade_in_progress")]


async def test_a_job_without_a_schedule_has_no_periods(api):
    await api.create(name="load", schedule=None)
    assert await api.problems("POST", START, json=WEEK) == [("from", "empty")]
