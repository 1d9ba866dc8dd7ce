"""The recipes work as printed: with a mock of GitHub, and with real PowerShell and Docker."""

import json
import os
import re
import shutil
import socket
import subprocess
import tomllib
from contextlib import ExitStack, closing, contextmanager
from http.server import BaseHTTPRequestHandler
from types import SimpleNamespace

import pytest
import yaml

from tests.project.manual.docker_engine import running_engine
from tests.project.manual.pages import ROOT, blocks, commands, inline_code
from tests.project.manual.sandbox import Sandbox
from tests.support.delivery.http_server import serving_http
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import KEY, WAIT_TIMEOUT, wait_until
from tests.support.standalone.runner_host import Host

PAGE = (ROOT / "docs/guides/recipes.md").read_text("utf-8")
BLOCKS = dict(blocks(PAGE))
PING = "https://tocsin.example.com/ping/UUID"
DISPATCHES = "/repos/acme/shop/actions/workflows/nightly.yml/dispatches"


@pytest.fixture
def sandbox(tmp_path):
    with ExitStack() as stack:
        yield Sandbox(tmp_path, stack)


def trigger(node, job):
    """Start a run, and return the path of its execution."""
    return f"/executions/{node.post(f'/jobs/{job}/trigger', expect=202)['id']}"


def ended(node, path):
    final = {"succeeded", "failed", "cancelled"}
    wait_until(lambda: node.get(path)["state"] in final, "the run ends")
    return node.get(path)


def reports(node, monitor):
    return node.get(f"/monitors/{monitor}/reports")["items"][::-1]


@contextmanager
def mock_github():
    """GitHub's "Create a workflow dispatch event". Each valid request starts a run.

    It then responds with ``status``, or not at all if that is ``None``.
    """
    github = SimpleNamespace(token=KEY, status=204, runs=0)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if not self.headers["User-Agent"]:
                status = 403
            elif self.headers["Authorization"] != f"Bearer {github.token}":
                status = 401
            elif self.path != DISPATCHES:
                status = 404
            elif body != {"ref": "main"}:
                status = 422
            else:
                github.runs += 1
                status = github.status
            if status is None:
                self.rfile.read()
            else:
                self.send_response(status)
                self.end_headers()

        def log_message(self, *_):
            pass

    with serving_http(Handler) as github.port:
        yield github


@pytest.mark.exhaustive
class TestGitHub:
    @pytest.fixture
    def github(self, sandbox):
        with mock_github() as github:
            # The sandbox rewrites other hosts to its receiver, and lets the node call only that.
            sandbox.receiver = github
            for command in commands("console", BLOCKS["console"]):
                sandbox.shell(command)
            yield github

    def test_the_job_starts_the_workflow_until_the_token_expires(self, sandbox, github):
        (command,) = (code for code in inline_code(PAGE) if code.startswith("tocsin jobs trigger"))
        assert "succeeded 204" in sandbox.shell(command)
        assert sandbox.node.get("/monitors/nightly")["health"] == "new"
        github.token = None
        with pytest.raises(AssertionError, match="401"):
            sandbox.shell(command)
        assert github.runs == 1

    @pytest.mark.parametrize(("status", "by_default"), [(500, 4), (None, 1)])
    def test_at_most_once_starts_the_workflow_only_once(self, sandbox, github, status, by_default):
        github.status = status
        sandbox.shell("tocsin jobs update start-nightly --timeout 2s")
        assert ended(sandbox.node, trigger(sandbox.node, "start-nightly"))["state"] == "failed"
        assert github.runs == 1
        wait_until(lambda: sandbox.node.get("/incidents")["items"], "the incident")
        defaults = {"delivery": None, "retry": None}
        sandbox.request("PATCH", "/jobs/start-nightly", defaults)
        without_delays = sandbox.node.get("/jobs/start-nightly")["retry"] | {"initial": "10ms"}
        sandbox.request("PATCH", "/jobs/start-nightly", {"retry": without_delays})
        ended(sandbox.node, trigger(sandbox.node, "start-nightly"))
        assert github.runs == 1 + by_default

    @pytest.mark.needs("curl")
    @pytest.mark.usefixtures("github")
    def test_the_steps_report_the_start_and_either_result(self, sandbox):
        first, *_, last = yaml.safe_load(BLOCKS["yaml"])["jobs"]["nightly"]["steps"]
        assert last["if"] == "always()"
        choice = re.search(r"\$\{\{ job.status == 'success' && '(.+)' \|\| '(.+)' }}", last["run"])
        sandbox.env |= {
            "PING": sandbox.node.get("/monitors/nightly")["ping_url"],
            "PATH": os.environ["PATH"],
        }
        for suffix in choice.groups():
            sandbox.run("bash", "-ec", first["run"])
            sandbox.run("bash", "-ec", last["run"].replace(choice[0], suffix))
        statuses = [report["status"] for report in reports(sandbox.node, "nightly")]
        assert statuses == ["started", "succeeded", "started", "failed"]

    @pytest.mark.needs("actionlint")
    def test_the_workflow_is_valid(self):
        subprocess.run(["actionlint", "-"], input=BLOCKS["yaml"], text=True, check=True)


def test_the_powershell_wrapper_is_the_snippet_of_the_web_ui():
    template = BLOCKS["powershell"].strip().replace("\\", "\\\\").replace(PING, "${ping}")
    assert f"`{template}`" in (ROOT / "ui/src/monitors/snippets.ts").read_text("utf-8")


def last_message(node):
    report = reports(node, "sample")[-1]
    return node.client.get(f"/api/v1/monitors/sample/reports/{report['id']}/body").text


def run_wrapper(folder, ping, job, wrapper=BLOCKS["powershell"]):
    (folder / "job.ps1").write_text(job, "utf-8")
    wrapper = wrapper.replace(PING, ping).replace(r"C:\path\to\job.ps1", "./job.ps1")
    (folder / "wrapper.ps1").write_text(wrapper)
    env = {
        "PATH": os.defpath,
        "HOME": str(folder),
        "POWERSHELL_TELEMETRY_OPTOUT": "1",
        "POWERSHELL_UPDATECHECK": "Off",
    }
    return subprocess.run(
        [shutil.which("pwsh"), "-NoProfile", "-ExecutionPolicy", "Bypass", "-File", "wrapper.ps1"],
        cwd=folder, env=env, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False,
    )  # fmt: skip


@pytest.mark.exhaustive
@pytest.mark.needs("powershell")
class TestPowerShell:
    @pytest.mark.parametrize(
        ("job", "error"),
        [
            ("'done'", None),
            ("sh -c 'echo progress >&2'", None),
            ("sh -c 'exit 3'; sh -c 'exit 0'", None),
            ("sh -c 'exit 1'; exit 0", None),
            ("throw 'a+b & 100%'", "a+b & 100%"),
            ("Get-Item missing; 'done'", "Cannot find path"),
            ("exit 3010", "exit status 3010"),
            ("sh -c 'exit 3'; 'done'", "exit status 3"),
            ("$PSNativeCommandUseErrorActionPreference = $true; false; true", "non-zero exit code"),
        ],
    )
    def test_the_wrapper_reports_the_start_and_the_result(self, sandbox, job, error):
        done = run_wrapper(sandbox.folder, sandbox.node.get("/monitors/sample")["ping_url"], job)
        start, result = reports(sandbox.node, "sample")
        assert start["status"] == "started"
        assert (result["status"], done.returncode) == (("failed", 1) if error else ("succeeded", 0))
        assert error is None or error in last_message(sandbox.node)

    def test_the_remedies_for_version_5_also_work_in_version_7(self, sandbox):
        tls, charset = (code for code in inline_code(PAGE) if re.search("Tls12|charset", code))
        wrapper = f"{tls}\n{BLOCKS['powershell']}".replace("-Method", f"{charset} -Method")
        ping = sandbox.node.get("/monitors/sample")["ping_url"]
        run_wrapper(sandbox.folder, ping, "throw 'ungültig'", wrapper)
        assert "ungültig" in last_message(sandbox.node)

    def test_a_failed_ping_does_not_stop_the_work(self, sandbox):
        wrapper = BLOCKS["powershell"].replace("-TimeoutSec 10", "-TimeoutSec 1")
        with socket.create_server(("127.0.0.1", 0)) as silent:
            for port in (REFUSED, silent.getsockname()[1], sandbox.node.port):
                ping = f"http://127.0.0.1:{port}/ping/unknown"
                done = run_wrapper(sandbox.folder, ping, "'worked'", wrapper)
                assert done.returncode == 0
                assert "worked" in done.stdout
                assert done.stdout.count("not reported") == 2


WORK = "sleep 999"
ORDINARY = f"echo working; {WORK}; echo done"
STUBBORN = f"trap '' TERM; {ORDINARY}"


@pytest.mark.exhaustive
@pytest.mark.needs("linux", "root", "docker", "busybox", "python39")
class TestDocker:
    @pytest.fixture
    def engine(self):
        with running_engine() as engine:
            yield engine

    @pytest.fixture
    def start(self, sandbox, engine):
        """Run a command of the page with ``program`` in the image, until that prints something."""
        node = sandbox.node

        def start(name, program, edits=(), **settings):
            engine.build("shop", ["sh", "sleep", "timeout", "busybox"], {f"/app/{name}": program})
            engine.docker("run", "--detach", "--init", "--name", "web", "shop", "sleep", "1d")
            command = tomllib.loads(BLOCKS["toml"])["commands"][name] | settings
            for old, new in dict(edits).items():
                assert old in command["script"]
                command["script"] = command["script"].replace(old, new)
            host.define(**{name: command | {"env": engine.env}})
            key = node.post("/runners", {"name": "host"})["key"]
            sandbox.shell("tocsin runners allow-schedules host")
            host.start([sandbox.url], key, "--allow-http")
            wait_until(lambda: node.client.get(f"/api/v1/jobs/host.{name}").is_success, "the job")
            run = trigger(node, f"host.{name}")
            wait_until(lambda: "working" in str(node.get(f"{run}/output")), "the program's output")
            return run

        with closing(Host(sandbox.folder / "host")) as host:
            yield start

    @pytest.mark.parametrize("name", ["report", "cleanup"])
    @pytest.mark.parametrize(("code", "state"), [(0, "succeeded"), (3, "failed")])
    def test_the_run_has_the_result_of_the_program(self, sandbox, engine, start, name, code, state):
        run = ended(sandbox.node, start(name, f"echo working; exit {code}"))
        assert (run["state"], run["attempts"][0]["details"]["exit_code"]) == (state, code)
        assert engine.containers() == ["web"]

    @pytest.mark.parametrize("program", [ORDINARY, STUBBORN], ids=["ordinary", "stubborn"])
    def test_the_trap_stops_the_container_after_a_timeout(self, sandbox, engine, start, program):
        run = ended(sandbox.node, start("report", program, {"-t 20": "-t 1"}, timeout="5s"))
        assert run["attempts"][0]["error_kind"] == "timeout"
        assert WORK not in engine.processes()
        wait_until(lambda: engine.containers() == ["web"], "the container is removed")

    @pytest.mark.parametrize(("name", "survives"), [("report", False), ("cleanup", True)])
    def test_a_cancellation_stops_run_but_not_exec(self, sandbox, engine, start, name, survives):
        run = start(name, STUBBORN, {" 20 ": " 1 "})
        sandbox.request("POST", f"{run}/cancel")
        assert ended(sandbox.node, run)["state"] == "cancelled"
        assert (WORK in engine.processes()) == survives

    @pytest.mark.parametrize(
        ("program", "edits"),
        [
            pytest.param(STUBBORN, {"trap": "# trap"}, id="no-trap"),
            pytest.param(STUBBORN, {" &\nwait $!": "", "-t 20": "-t 0"}, id="no-wait"),
            pytest.param(ORDINARY, {"trap": "# trap", "--init": ""}, id="no-init"),
        ],
    )
    def test_an_unguarded_container_survives_and_fails_the_next_run(
        self, sandbox, engine, start, program, edits
    ):
        ended(sandbox.node, start("report", program, edits, timeout="5s", kill_after="2s"))
        assert WORK in engine.processes()
        second = trigger(sandbox.node, "host.report")
        assert ended(sandbox.node, second)["state"] == "failed"
        assert "already in use" in str(sandbox.node.get(f"{second}/output"))

    @pytest.mark.parametrize(
        ("limit", "program", "survives"),
        [
            pytest.param("", ORDINARY, True, id="no-limit"),
            pytest.param("timeout -k 1 1", ORDINARY, False, id="ordinary"),
            pytest.param("timeout -k 1 1", STUBBORN, False, id="stubborn"),
            pytest.param("timeout -k 1 1", f"({STUBBORN}); :", True, id="stubborn-child"),
            pytest.param(
                "busybox timeout -k 1 1", f"echo working; exec {WORK}", False, id="busybox"
            ),
            pytest.param("busybox timeout -k 1 1", ORDINARY, True, id="busybox-child"),
        ],
    )
    def test_only_a_limit_in_the_container_stops_exec(
        self, sandbox, engine, start, limit, program, survives
    ):
        run = start(
            "cleanup", program, {"timeout -k 20 600": limit}, timeout="11m" if limit else "5s"
        )
        assert ended(sandbox.node, run)["state"] == "failed"
        assert (WORK in engine.processes()) == survives
