"""A node that stops leading sends its waiting runners to the new leader."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.support.processes.process import wait_until
from tests.support.processes.replicas import STEADY

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]


def test_a_former_leader_does_not_hold_a_runner_until_its_poll_ends(replicas):
    for node in replicas.nodes:
        node.env |= STEADY
    leader = replicas.start().leader()
    key = leader.post("/runners", {"name": "db-1"})["key"]
    with ThreadPoolExecutor() as threads:
        poll = threads.submit(
            leader.client.post,
            "/api/v1/runner/poll",
            json={"capacity": 1, "wait": 50},
            headers={"Authorization": f"Bearer {key}"},
        )
        wait_until(lambda: leader.get("/runners/db-1")["status"] == "online", "the runner waits")
        etcd = leader.etcd_pid
        os.kill(etcd, signal.SIGSTOP)
        try:
            # A poll that is held to its end gets 200 and no offers.
            assert poll.result().status_code == 503
        finally:
            os.kill(etcd, signal.SIGCONT)
