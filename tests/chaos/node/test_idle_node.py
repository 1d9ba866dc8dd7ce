"""An idle process writes nothing to its SQLite file, yet nobody takes it for dead."""

import subprocess
import sys
import time
from contextlib import closing
from email.utils import parsedate_to_datetime

import pytest

from tests.support.processes.process import Tocsin, now_ms, wait_until

pytestmark = pytest.mark.slow


def test_an_idle_node_is_alive_for_other_programs_and_its_kill_is_dated_exactly(tmp_path):
    with closing(Tocsin(tmp_path).start()) as node:
        node._forget_client()

        def lag():
            return now_ms() - node.rows().query("SELECT heartbeat_at FROM nodes")[0][0]

        wait_until(lambda: lag() > 12_000, "the table is left alone", timeout=60, poll=0.5)
        asked_at = int(time.time())
        response = node.client.get("/api/v1/cluster")
        assert parsedate_to_datetime(response.headers["date"]).timestamp() >= asked_at
        assert [one["lease"]["state"] for one in response.json()["nodes"]] == ["held"]

        copy = ["database", "copy", node.database_url(), f"sqlite:///{tmp_path}/copy.db"]
        refused = subprocess.run(
            [sys.executable, "-m", "tocsin", *copy], capture_output=True, text=True, check=False
        )
        assert "nodes still run" in refused.stderr

        killed_at = now_ms()
        node.kill()
        node.start()
        heard = "SELECT value FROM facts WHERE name = 'heard_at'"
        wait_until(lambda: int(node.rows().query(heard)[0][0]) > killed_at, "it is back")
        assert not node.rows().query(
            "SELECT * FROM outages WHERE started_at < ?", killed_at - 7_000
        )
