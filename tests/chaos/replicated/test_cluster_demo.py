"""`tocsin cluster demo` shows a failover, and leaves nothing behind."""

import os
import re
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.processes.process import (
    WAIT_TIMEOUT,
    clean_environment,
    free_port,
    tocsin_command,
    wait_until,
)
from tocsin import Client

pytestmark = [pytest.mark.alone, pytest.mark.needs("etcd", "linux")]


def are_free(ports):
    try:
        for port in ports:
            socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


@pytest.mark.exhaustive
def test_killed_leader_is_replaced_and_restarted(tmp_path):
    ports = next(filter(are_free, (range(one, one + 12) for one in iter(free_port, None))))
    output = tmp_path / "output"
    options = ["--port", str(ports[0]), "--cluster-port", str(ports[3])]
    with output.open("w") as file:
        demo = subprocess.Popen(
            [*tocsin_command(), "cluster", "demo", *options],
            stdout=file,
            stderr=file,
            env=clean_environment({"TOCSIN_EGRESS_ALLOW": "127.0.0.1"}),
        )

    def printed(pattern):
        def search():
            assert demo.poll() is None, output.read_text()
            return re.search(pattern, output.read_text(), re.DOTALL)

        return wait_until(search, pattern, timeout=180).groups()

    try:
        folder, key = printed(r"are in (\S+)\. .*TOCSIN_KEY=(\S+)")
        first, pid = printed(r"(n\d) leads. To fail over: kill -9 (\d+)")
        os.kill(int(pid), signal.SIGKILL)
        [second] = printed(rf"kill -9 {pid}.*(?!{first})(n\d) leads")
        [url] = printed(rf"{second} starts at (\S+),")
        printed(rf"{first} is down.*{first} starts")
        with Client(url, key=key) as client:
            client.jobs.create(
                name="local",
                schedule={"at": "2099-01-01T00:00:00Z"},
                target={"url": "http://127.0.0.1:9/"},
            )
            wait_until(
                lambda: {one.data["node"] for one in client.executions.list()} - {first, None},
                "another node fires",
            )
    finally:
        demo.terminate()
        assert demo.wait(WAIT_TIMEOUT) == 0
    assert not Path(folder).exists()
    wait_until(lambda: are_free(ports), "the nodes and their etcd members have exited")
