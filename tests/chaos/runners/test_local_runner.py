"""The runner that a node starts beside itself, driven through the CLI."""

import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import httpx
import pytest

from tests.support.processes.process import (
    KEY,
    Tocsin,
    clean_environment,
    free_port,
    run_tocsin,
    wait_until,
)
from tests.support.processes.replicas import STEADY, Replicas

pytestmark = pytest.mark.needs("linux")

FILE = """
[commands.hello]
script = 'echo "$1 $WHO"; env; exit 3'
allow_args = [".*"]
allow_env = ["WHO"]
"""


def runner_file(folder):
    path = folder / "runner.toml"
    path.write_text(FILE)
    path.chmod(0o644)
    return str(path)


def online(node):
    return [one["name"] for one in node.get("/runners")["items"] if one["status"] == "online"]


def output_of(node, run):
    return "".join(chunk["text"] for chunk in node.get(f"{run}/output")["items"])


def trigger(node, target):
    """Create a job, trigger it, and return the path of its run."""
    job = node.post("/jobs", {"target": target})["id"]
    return f"/executions/{node.post(f'/jobs/{job}/trigger', expect=202)['id']}"


def run_once(node, target):
    """Create a job, run it, and return its output."""
    run = trigger(node, target)
    wait_until(lambda: node.get(run)["finished_at"], "the command ends")
    return output_of(node, run)


@pytest.mark.smoke
def test_a_node_runs_named_commands_if_its_operator_turns_that_on(tmp_path):
    env = {"TOCSIN_RUNNER_FILE": runner_file(tmp_path), "TOCSIN_NODE_NAME": "Node 1"}
    with closing(Tocsin(tmp_path, env=env)) as node:
        node.start()

        def cli(*words):
            server = f"http://127.0.0.1:{node.port}"
            env = clean_environment({"TOCSIN_SERVER": server, "TOCSIN_KEY": KEY})
            done = run_tocsin(*words, env=env, stderr=subprocess.PIPE)
            assert done.returncode == 0, done.stderr
            return done.stdout

        def run():
            path = f"/executions/{node.post('/jobs/hello/trigger', expect=202)['id']}"
            wait_until(lambda: node.get(path)["finished_at"], "the command ends")
            return node.get(path), output_of(node, path)

        cli(
            *("jobs", "create", "hello", "--cron", "0 0 1 1 *", "--command", "hello"),
            *("--runner", "server", "--arg", "$(id)", "--env", "WHO={{ job_name }}"),
            *("--exit-codes", "0,3"),
        )
        execution, output = run()
        assert (execution["state"], output.splitlines()[0]) == ("succeeded", "$(id) hello")
        assert "tcs_" not in output
        assert "exit status 3" in cli("runs", "show", execution["id"])
        assert "server-node-1" in cli("runners", "list")
        assert node.get("/runners/server-node-1")["free_form"] is False

        assert node.runner_pids()
        node.kill()
        wait_until(lambda: not node.runner_pids(), "the runner ends with its node")
        node.env["TOCSIN_NODE_NAME"] = "new-container"
        node.start()
        assert run()[0]["state"] == "succeeded"
        assert [one["name"] for one in node.get("/runners")["items"]] == ["server-node-1"]

        assert cli("runners", "add", "db-1", "--label", "db,eu").startswith("tcs_runner_")
        cli("runners", "label", "db-1", "")
        assert node.get("/runners/db-1")["labels"] == []
        assert node.terminate() == 0
        wait_until(lambda: not node.runner_pids(), "the runner stops with its node")
        assert "Traceback" not in node.whole_log()


SCRIPT = {"command": "echo hello", "shell": "/bin/sh", "runner": ["server"]}


def test_one_option_lets_the_server_run_the_scripts_of_those_who_may_define_commands(tmp_path):
    with closing(Tocsin(tmp_path, options=["--run-commands", "--log-format", "console"])) as node:
        node.env["TOCSIN_LOG_LEVEL"] = "error"
        node.start(ready=False)
        notice = "Everybody who may define command jobs can read its database and master key."
        wait_until(lambda: notice in " ".join(node.whole_log().split()), "the start-up warns")
        assert node.terminate() == 0

        node.options, node.env = ("--run-commands",), {}
        node.start()
        assert notice in node.whole_log().partition("runner.runs_scripts")[2]
        node.post("/jobs", {"name": "hello", "target": SCRIPT})
        path = f"/executions/{node.post('/jobs/hello/trigger', expect=202)['id']}"
        wait_until(lambda: node.get(path)["finished_at"], "the script ends")
        assert [chunk["text"] for chunk in node.get(f"{path}/output")["items"]] == ["hello\n"]

        editor = node.post("/keys", {"name": "editor", "role": "editor"})["key"]
        url = f"http://127.0.0.1:{node.port}/api/v1/jobs"
        headers = {"X-API-Key": editor}
        refused = httpx.post(url, json={"target": SCRIPT}, headers=headers, trust_env=False)
        assert refused.status_code == 403


def test_scripts_get_the_servers_path_and_time_zone_and_named_commands_do_not(tmp_path):
    env = {
        "TOCSIN_RUNNER_FILE": runner_file(tmp_path),
        "PATH": "/opt/tools:/usr/bin::bin:/bin",
        "TZ": "Asia/Tokyo",
        "LANG": "C.UTF-8",
        "DATABASE_PASSWORD": "of the server",
    }
    with closing(Tocsin(tmp_path, options=["--run-commands"], env=env)) as node:
        node.start()

        def variables(target):
            lines = (line.partition("=") for line in run_once(node, target).splitlines())
            return {name: value for name, _, value in lines if name in {*env, "TOCSIN_KEY"}}

        script = SCRIPT | {"command": "/usr/bin/env"}
        path = f"/usr/bin:/bin:/opt/tools:{Path(sys.executable).parent}"
        path += ":/usr/local/bin:/usr/local/sbin:/usr/sbin:/sbin"
        assert variables(script) == {"PATH": path, "TZ": "Asia/Tokyo"}
        own = {"PATH": "/opt/job", "TZ": "UTC"}
        assert variables(script | {"env": own}) == own
        assert variables({"command": "hello", "runner": ["server"]}) == {"PATH": "/usr/bin:/bin"}


UNTIL_RELEASED = 'until [ -e release ]; do sleep 0.05; done; exit "$1"'
STOP_COMMANDS = ("--run-commands", "--runner-stop-commands")


def start_script(node, script, *args):
    """Start a script in the node's folder; return the path of its run when it has printed."""
    run = trigger(node, SCRIPT | {"command": script, "args": args, "directory": str(node.home)})
    wait_until(lambda: output_of(node, run), "the script runs")
    return run


def restart_without_runner(node):
    """No runner sends a result late, so the node shows only what it stored before its end."""
    node.options, node.env = (), {}
    node.start()


def test_a_stop_waits_for_scripts_and_starts_no_more(tmp_path):
    with closing(Tocsin(tmp_path, options=[*STOP_COMMANDS, "--shutdown-grace", "10m"])) as node:
        node.start()
        good, bad = (start_script(node, f"echo; {UNTIL_RELEASED}", code) for code in "03")
        node.send(signal.SIGTERM)
        wait_until(lambda: "runner.stopping" in node.log(), "the runner waits")
        late = trigger(node, SCRIPT | {"command": f"touch {tmp_path}/late"})
        (tmp_path / "release").touch()
        assert node.wait() == 0
        assert "does not stop running commands" not in node.log()

        restart_without_runner(node)
        assert node.get(good)["state"] == "succeeded"
        assert node.get(bad)["attempts"][0]["error"] == "exit status 3 (expected 0)"
        assert not node.get(late)["finished_at"]
        assert not (tmp_path / "late").exists()


def test_a_stop_ends_long_scripts_and_their_runs_name_it(tmp_path):
    with closing(Tocsin(tmp_path, options=[*STOP_COMMANDS, "--shutdown-grace", "4s"])) as node:
        node.start()
        polite = start_script(node, f"trap 'echo clean; exit 0' TERM; echo; {UNTIL_RELEASED}", "0")
        # The supervisor of the first script is then no child of the runner that is told to stop.
        [first_runner] = Path(f"/proc/{node.pid}/task/{node.pid}/children").read_text().split()
        os.kill(int(first_runner), signal.SIGKILL)
        deaf = start_script(node, f"trap '' TERM; echo $$; {UNTIL_RELEASED}", "0")
        try:
            assert node.terminate() == 0
            restart_without_runner(node)
            for run in map(node.get, (polite, deaf)):
                assert run["state"] == "failed"
                assert "the Tocsin server was stopping" in run["attempts"][0]["error"]
            assert "clean" in output_of(node, polite)
            assert not Path("/proc", output_of(node, deaf).strip()).exists()
        finally:
            (tmp_path / "release").touch()


@pytest.mark.parametrize("killed", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_by_default_a_script_outlives_the_server_and_reports_to_the_next(tmp_path, killed):
    options = ["--run-commands", "--shutdown-grace", "0s", "--port", str(free_port())]
    with closing(Tocsin(tmp_path, options=options)) as node:
        node.start()
        run = start_script(node, f"echo; {UNTIL_RELEASED}", "0")
        if killed:
            node.kill()
        else:
            assert node.terminate() == 0
        wait_until(lambda: "runner.stopped" in node.log(), "the runner ends")
        supervisors = set(node.runner_pids())
        assert supervisors
        (tmp_path / "release").touch()
        node.start()
        wait_until(lambda: node.get(run)["finished_at"], "the result arrives")
        assert node.get(run)["state"] == "succeeded"
        wait_until(lambda: supervisors.isdisjoint(node.runner_pids()), "the supervisor ends")


def test_neither_the_demonstration_nor_the_older_switch_starts_a_runner(tmp_path):
    with closing(Tocsin(tmp_path, options=["--demo", "--runner-allow-any-command"])) as node:
        node.start()
        warning = node.post("/jobs", {"target": SCRIPT})["warning"]
        assert warning.endswith("--run-commands")
        assert not node.get("/runners")["items"]
        assert not (tmp_path / "tocsin-runner").exists()


@pytest.mark.alone
@pytest.mark.needs("etcd")
@pytest.mark.exhaustive
def test_followers_register_their_runners_too(tmp_path):
    with Replicas(tmp_path, env=STEADY | {"TOCSIN_RUNNER_FILE": runner_file(tmp_path)}) as cluster:
        for node in cluster.nodes:
            node.env["TOCSIN_RUNNER_STATE_DIR"] = str(tmp_path / f"state-{node.name}")
        first = cluster.start().nodes[0]
        wait_until(lambda: online(first) == ["server-n1", "server-n2", "server-n3"], "all connect")
