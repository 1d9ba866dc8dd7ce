"""A command that ends while Tocsin is down is reported once Tocsin is back, without another run."""

import subprocess

import pytest

from tests.cli.exec.lab import background_senders, ending_senders
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    clean_environment,
    free_port,
    wait_until,
)
from tests.support.standalone.single_file import single_file

pytestmark = pytest.mark.needs("linux", "python39")


def test_results_arrive_after_an_outage_that_outlasts_the_wrapper(node, tmp_path):
    port, state, program = free_port(), tmp_path / "state", single_file(tmp_path)
    server = node(options=("--port", str(port))).start()
    env = clean_environment(
        {"TOCSIN_SERVER": f"127.0.0.1:{port}", "TOCSIN_KEY": KEY, "XDG_STATE_HOME": str(state)}
    )

    def start(name, script):
        line = [program, "exec", "--monitor", name, "--every", "1d", "--", "sh", "-c", script]
        return subprocess.Popen(line, env=env, stdin=subprocess.PIPE, stderr=subprocess.PIPE)

    def running():
        return [one["name"] for one in server.get("/monitors")["items"] if one["runs"]]

    with ending_senders(state):
        runs = [start("healthy", "cat"), start("broken", "cat; echo disk full >&2; exit 3")]
        wait_until(lambda: len(running()) == 2, "both starts")
        server.kill()
        runs.append(start("unseen", "true"))
        for run in runs:
            run.stdin.close()
        assert [run.wait(WAIT_TIMEOUT) for run in runs] == [0, 3, 0]
        for run in runs:
            with run.stderr:
                assert run.stderr.read().endswith(b"retried in the background\n")

        server.start()
        wait_until(lambda: not list((state / "tocsin" / "kept").iterdir()), "the delivery")
        wait_until(lambda: not background_senders(state), "the end of the background process")

    assert running() == []
    monitors = {
        one["name"]: (one["health"], one["error"]) for one in server.get("/monitors")["items"]
    }
    assert monitors == {
        "healthy": ("up", None),
        "unseen": ("up", None),
        "broken": ("down", "exit status 3: disk full"),
    }
    wait_until(lambda: server.get("/incidents", subject="broken")["items"], "the incident")
    assert len(server.get("/incidents")["items"]) == 1
