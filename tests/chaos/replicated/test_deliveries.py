"""Deliveries to a trigger URL while a replicated cluster loses its leader, then its majority."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event
from urllib.parse import urlsplit

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.integration.released.releases import LATEST, released_code
from tests.support.processes.process import wait_until
from tests.support.processes.replicas import Replicas
from tocsin.store.migrations import HEAD

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive, pytest.mark.needs("git")]


@pytest.mark.parametrize("others", ["current", LATEST])
def test_each_delivery_runs_once_or_is_reported(tmp_path, others):
    with Replicas(tmp_path) as cluster, ThreadPoolExecutor() as pool:
        if others != "current":
            old_code = released_code(others, tmp_path)
            for node in cluster.nodes:
                node.env |= old_code
        cluster.start().wait_healthy()
        entry = cluster.followers()[0]
        if entry.env.pop("PYTHONPATH", None):
            assert entry.terminate() == 0
            if others != HEAD:
                cluster.start().wait_healthy()  # It takes the lead, to migrate.
                assert entry.terminate() == 0
            assert cluster.leader() is not entry
            cluster.start().wait_healthy()
        entry.post("/jobs", {"name": "deploy", "target": {"log": "x"}})
        path = urlsplit(entry.post("/jobs/deploy/hook")["url"]).path
        responses, stop = [], Event()

        def send():
            while not stop.is_set():
                responses.append(entry.client.post(path))

        senders = [pool.submit(send) for _ in range(4)]
        try:
            wait_until(lambda: len(responses) > 20, "deliveries arrive")
            cluster.leader().kill()
            before = len(responses)
            wait_until(lambda: len(responses) > before + 20, "deliveries continue")
        finally:
            stop.set()
        for sender in senders:
            sender.result()
        assert {response.status_code for response in responses} == {202}
        entry.get("/stats")  # Its copy catches up.
        accepted = sorted(response.json()["execution_id"] for response in responses)
        assert (
            sorted(run_id for (run_id,) in entry.rows().query("SELECT id FROM executions"))
            == accepted
        )

        next(node for node in cluster.living if node is not entry).kill()
        assert [found.status_code for found in pool.map(entry.client.post, [path] * 3)] == [503] * 3
        cluster.start().wait_healthy()
        wait_until(
            lambda: "3 deliveries from" in str(entry.get("/incidents")), "an incident", poll=0.5
        )
