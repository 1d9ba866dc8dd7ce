"""``make compose-up`` with each file in ``deploy``, on a real engine."""

import re

import pytest

from tests.project.containers import stand_ins
from tests.project.containers.docker_host import NEEDS, Api, follow_link, wait_until_ready

pytestmark = [pytest.mark.exhaustive, pytest.mark.alone, pytest.mark.needs(*NEEDS, "services-tree")]

PROJECTS = {"tocsin": "compose.yaml", "tocsin-replicated": "compose.replicated.yaml"}
NODES = ["tocsin-1", "tocsin-2", "tocsin-3"]


class Cluster:
    def __init__(self, host, project):
        self.host, self.project = host, project
        host.shell("make deploy/.env")
        host.append("deploy/.env", "TOCSIN_EGRESS_ALLOW=172.17.0.1:3000")
        host.append("deploy/.env", "LISTEN_GRAFANA=127.0.0.1:3001")  # The receiver has its port.
        self._settings = (host.clone / "deploy/.env").read_text()
        self.api = Api(re.findall(r"TOCSIN_BOOTSTRAP_KEY=(.*)", self._settings)[0])

    def up(self, settings="", arguments="", *, succeeds=True):
        """Run ``make compose-up`` with these lines after the first ones of ``deploy/.env``."""
        (self.host.clone / "deploy/.env").write_text(f"{self._settings}{settings}\n")
        file = f"COMPOSE_FILE=deploy/{PROJECTS[self.project]}"
        return self.host.shell(f"make compose-up {file} ARGS='{arguments}'", succeeds=succeeds)

    def container(self, service):
        return f"{self.project}-{service}-1"

    def starts(self):
        """What changes when a node or HAProxy is replaced or restarted, by service."""
        inspect = ("inspect", "--format={{.Id}} {{.State.StartedAt}} {{.State.Running}}")
        return {
            name: self.host.engine.docker(*inspect, self.container(name))
            for name in [*NODES, "load-balancer"]
        }

    def changed_since(self, before):
        return [name for name, start in self.starts().items() if start != before[name]]

    def start_ticking(self, receiver):
        wait_until_ready()
        self.api.add_ticking_job("http://172.17.0.1:3000/tick")
        receiver.wait_for_ticks()


@pytest.fixture(params=PROJECTS)
def cluster(host, request):
    stand_ins.add_services(host.engine)
    return Cluster(host, request.param)


def test_no_run_is_lost_with_a_killed_node(cluster, receiver):
    cluster.up()
    cluster.start_ticking(receiver)
    # Each in turn, so that the leader is among them, and the node that has claimed the next run.
    for node in NODES:
        cluster.host.engine.docker("kill", cluster.container(node))
        repeats = receiver.wait_for_ticks()
        wait_until_ready()
        cluster.up()
    assert repeats <= 2 * len(NODES)  # A call is repeated if its result was not yet stored.


def test_a_bad_setting_replaces_no_node_and_a_good_one_loses_no_run(cluster, receiver):
    cluster.up()
    cluster.start_ticking(receiver)
    before = cluster.starts()
    for setting, reason in {
        "TOCSIN_RETENTION=90 dayz": "TOCSIN_RETENTION",
        "TOCSIN_WATCHDOG_URL_FILE=/missing": "/missing",
        "TLS_PROXIES=10.0.0.0/88": "10.0.0.0/88",
    }.items():
        assert reason in cluster.up(setting, succeeds=False)
        assert cluster.changed_since(before) == []

    # Only a starting node notices this one.
    for _ in range(2):
        output = cluster.up("TOCSIN_TLS_CERT=/missing\nTOCSIN_TLS_KEY=/missing", succeeds=False)
        assert "--tls-cert" in output
        assert cluster.changed_since(before) == ["tocsin-1"]
    receiver.wait_for_ticks()

    cluster.up("TOCSIN_RETENTION=90d")
    assert cluster.changed_since(before) == NODES
    assert receiver.wait_for_ticks() == 0


def test_haproxy_keeps_forwarded_headers_only_from_the_named_proxies(cluster):
    def is_believed(settings, address):
        cluster.up(settings)
        wait_until_ready()
        response = cluster.api.sign_in(**{"X-Forwarded-For": address, "X-Forwarded-Proto": "https"})
        is_secure = "secure" in response.headers["set-cookie"].lower()
        assert (address in str(cluster.api("GET", "/audit"))) == is_secure
        return is_secure

    assert not is_believed("", "198.51.100.1")
    assert not is_believed("TLS_PROXIES=192.0.2.99", "198.51.100.2")
    assert is_believed("TLS_PROXIES=192.0.2.99 172.16.0.0/12", "198.51.100.3")


def test_the_single_container_and_a_cluster_with_a_ready_image_share_nothing(cluster, host):
    host.append(".env", "TOCSIN_PORT=9000\nTOCSIN_RATE_LIMIT=1/day\nTOCSIN_IMAGE=wrong\nLISTEN=1")
    host.shell("docker compose up --detach --wait")
    single = follow_link(host.shell("docker compose logs"))
    cluster.up("TOCSIN_IMAGE=example.com/tocsin:new", "--no-build")
    wait_until_ready()
    node = host.engine.docker("inspect", cluster.container("tocsin-1"))
    assert "example.com/tocsin:new" in node
    assert "1/day" not in node
    assert not host.engine.docker("images", "--quiet", "tocsin:local")

    host.shell(f"make compose-down COMPOSE_FILE=deploy/{PROJECTS[cluster.project]} ARGS=--volumes")
    assert host.engine.containers() == ["tocsin-single-tocsin-1"]
    single("GET", "/jobs")
