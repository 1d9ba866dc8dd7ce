"""Problems that followers know of reach the leader, and the doctor is asked through a follower."""

import time

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster
from tests.support.delivery import pem
from tests.support.processes.process import wait_until

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]


def test_one_incident_names_every_node_that_has_the_problem(tmp_path):
    (trusted := tmp_path / "trusted.pem").write_text(pem.certificate(time.time() + pem.DAY))
    with replicated_cluster(tmp_path, {"SSL_CERT_FILE": str(trusted)}) as cluster:
        follower = cluster.followers()[0]

        def hosts():
            incidents = follower.get("/incidents")["items"]
            return [len(one["subjects"][0]["host"].split(", ")) for one in incidents]

        wait_until(lambda: hosts() == [3], "all nodes are named", poll=0.5)
        report = follower.post("/doctor", {}, expect=200)
    codes = {one["code"] for check in report["checks"] for one in check["findings"]}
    assert codes - {"disk", "open_files"} == {"certificate_expiring", "no_channel"}
