"""A follower accepts the requests that the leader accepts."""

import socket
from urllib.parse import urlsplit

from tests.chaos.conftest import ON_REPLICAS
from tests.support.processes.replicas import STEADY

pytestmark = [*ON_REPLICAS]


def test_every_node_takes_a_ping_by_http_1_0_without_a_host(replicas):
    for node in replicas.nodes:
        node.env |= STEADY
    monitor = (
        replicas.start().leader().post("/monitors", {"name": "pump", "schedule": {"every": "1h"}})
    )
    for node in replicas.nodes:
        with socket.create_connection((node.host, node.port), timeout=30) as device:
            device.sendall(f"GET {urlsplit(monitor['ping_url']).path} HTTP/1.0\r\n\r\n".encode())
            assert device.recv(12) == b"HTTP/1.1 200"
