"""A large atomic batch on real nodes, whose leader ends in the middle of it."""

import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import httpx
import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.replicated.scenario import until
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tests.support.processes.replicas import STEADY, Replicas

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]

SIZE = 8_000
JOB = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"log": "x"}}
_PROGRESS = """SELECT
    (SELECT count(*) FROM jobs WHERE namespace = ?1),
    (SELECT count(*) FROM job_batch_sections WHERE batch LIKE ?1 || '/%')"""


def send(node, namespace):
    """Return the status, or ``None`` if the connection broke."""
    batch = {"jobs": [{"name": f"job-{number}", **JOB} for number in range(SIZE)]}
    options = {"headers": {"Tocsin-Namespace": namespace, "Idempotency-Key": "once"}}
    with suppress(httpx.TransportError):
        path = "/api/v1/jobs:batch"
        return node.client.post(path, json=batch, timeout=WAIT_TIMEOUT, **options).status_code
    return None


def progress(node, namespace):
    """Return the number of jobs, and of staged parts."""
    return node.rows().query(_PROGRESS, namespace)[0]


@pytest.mark.parametrize(
    ("step", "end"),
    [("staging", signal.SIGKILL), ("inserting", signal.SIGKILL), ("inserting", signal.SIGTERM)],
)
def test_the_other_nodes_have_all_jobs_or_none(tmp_path, step, end):
    with Replicas(tmp_path, env=STEADY) as cluster, ThreadPoolExecutor() as pool:
        cluster.start().wait_healthy()
        leader, others = cluster.leader(), cluster.followers()
        sent = pool.submit(send, leader, "shop")
        wait_until(lambda: progress(leader, "shop")[step == "staging"], step, poll=0.005)
        leader.send(end)
        assert progress(leader, "shop")[0] < SIZE
        assert sent.result() in ({None} if end == signal.SIGKILL else {201, None})
        until(lambda: others[0].replication()["leader"] not in {leader.name, None, ""}, "it leads")
        if step == "staging":
            until(others[0].is_ready, "it serves")
            assert [progress(node, "shop")[0] for node in others] == [0, 0]
        else:
            until(lambda: all(progress(node, "shop") == (SIZE, 0) for node in others), "all exist")
        assert until(lambda: send(others[0], "shop") in {200, 201}, "a repeat is accepted")
        until(lambda: all(progress(node, "shop")[0] == SIZE for node in others), "none is double")
