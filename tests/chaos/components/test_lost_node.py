"""A real cluster reports a node that was killed, and none that was stopped."""

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.exhaustive


def wait_for_lost_nodes(node):
    def lost():
        problems = node.get("/alerting")["problems"]
        return [problem["name"] for problem in problems if problem["kind"] == "node_lost"]

    return wait_until(lost, "the node is reported", timeout=200, poll=1)


@pytest.mark.needs("postgres")
def test_on_postgresql(cluster):
    survivor, stopped, killed = cluster().start(3)
    stopped.terminate()
    killed.kill()
    assert wait_for_lost_nodes(survivor) == [killed.name]
    assert '"node_lost"' in survivor.client.post("/api/v1/doctor", json={}).text


class TestReplicated:
    pytestmark = [*ON_REPLICAS]  # noqa: RUF012

    def test_a_silent_member(self, tmp_path):
        with replicated_cluster(tmp_path, {}) as cluster:
            killed, survivor = cluster.followers()
            killed.kill()
            assert wait_for_lost_nodes(survivor) == [killed.name]
