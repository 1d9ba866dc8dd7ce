"""An atomic batch that SQLite stores in many transactions, while the node is killed."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import httpx
import pytest

from tests.support.processes.process import wait_until

COUNT = 120
JOB = {
    "schedule": {"cron": "0 0 1 1 *"},
    "target": {"url": "https://example.com/", "body": "x" * 250_000},
}
STAGED = "SELECT 1 FROM job_batch_sections"
INSERTED = "SELECT 1 FROM jobs"
COMMITTED = "SELECT 1 FROM audit WHERE action = 'jobs.create'"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "moment", [f"{STAGED} UNION ALL {INSERTED}", INSERTED], ids=["staging", "inserting"]
)
def test_a_killed_node_restarts_with_all_jobs_of_a_batch_or_none(node, moment):
    server = node().start()

    def send():
        with suppress(httpx.TransportError):
            server.client.post("/api/v1/jobs:batch", json={"jobs": [JOB] * COUNT}, timeout=None)

    with ThreadPoolExecutor(1) as sender:
        sent = sender.submit(send)
        wait_until(lambda: server.rows().query(f"{moment} LIMIT 1"), "it is stored", timeout=120)
        server.kill()
        sent.result()
    expected = COUNT if server.rows().query(COMMITTED) else 0
    restarted = node().start(timeout=120)
    for table in ("jobs", "timers"):
        assert len(restarted.rows().query(f"SELECT 1 FROM {table}")) == expected
