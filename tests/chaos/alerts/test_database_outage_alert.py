"""A node that loses its database notifies the default channels, and again when it recovers."""

import resource
from contextlib import closing

import pytest

from tests.chaos.installations import replicated_cluster, single_node, smtp_server, text_of
from tests.support.processes.process import wait_until
from tests.support.processes.proxy import Proxy

ENV = {"TOCSIN_OUTAGE_ALERT_AFTER": "4s"}


def check_outage(node, begin, end, *, cause, metric):
    with smtp_server() as inbox:
        for name in ("ops", "reports"):
            node.client.put(f"/api/v1/channels/{name}", json=inbox.channel(name)).raise_for_status()
        node.client.get("/metrics").raise_for_status()
        wait_until(
            lambda: any(one["count"] for one in node.events("outage.channels_loaded")), "loaded"
        )
        begin()
        try:
            (alert,) = inbox.wait_for("Failed: Tocsin on n1")
            assert metric in node.client.get("/metrics").raise_for_status().text
        finally:
            end()
        (recovery,) = inbox.wait_for("Recovered: Tocsin on n1")
    assert cause in text_of(alert)
    assert "Incident 0" not in text_of(alert)
    assert recovery["In-Reply-To"] == alert["Message-ID"]
    assert [mail["To"] for mail in inbox.about("Tocsin on n1")] == ["ops@example.com"] * 2


@pytest.mark.needs("linux")
def test_stopped_postgres_causes_an_alert_and_a_recovery(tmp_path, postgres):
    with single_node(tmp_path, ENV, postgres.create()) as node:

        def restart():
            try:
                other_route = node.client.get("/api/v1/channel-kinds")
                other_key = node.client.get(
                    "/metrics", headers={"Authorization": "Bearer tcs_other"}
                )
            finally:
                postgres.start()
            assert (other_route.status_code, other_key.status_code) == (503, 503)

        check_outage(node, postgres.kill, restart, cause="unreachable", metric="store_up 0")


@pytest.mark.exhaustive
def test_hanging_postgres_causes_an_alert_and_a_recovery(tmp_path, postgres):
    with closing(Proxy(postgres.port)) as proxy:
        url = postgres.url(postgres.create().rpartition("/")[2], port=proxy.port)
        with single_node(tmp_path, ENV, url) as node:
            check_outage(node, proxy.hold, proxy.release, cause="unreachable", metric="store_up 0")


@pytest.mark.needs("linux")
def test_a_full_disk_causes_an_alert_and_a_recovery(tmp_path):
    with single_node(tmp_path, ENV) as node:
        # A node without work writes to its database only every five minutes.
        node.post("/jobs", {"schedule": {"every": 1}, "target": {"log": "tick"}})

        def limit(size):
            limits = (size, resource.RLIM_INFINITY)
            return lambda: resource.prlimit(node.pid, resource.RLIMIT_FSIZE, limits)

        fill, free = limit(1), limit(resource.RLIM_INFINITY)
        check_outage(node, fill, free, cause="disk", metric="lease_held 0")


@pytest.mark.alone
@pytest.mark.exhaustive
@pytest.mark.needs("etcd", "linux")
def test_a_lost_majority_causes_an_alert_and_a_recovery(tmp_path):
    with replicated_cluster(tmp_path, ENV) as cluster:
        node, *others = cluster.nodes

        def kill_others():
            for other in others:
                other.kill()

        check_outage(node, kill_others, cluster.start, cause="majority", metric="lease_held 0")
