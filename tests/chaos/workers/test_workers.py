"""A node's workers as real processes: their memory, and their end."""

import os
import signal

import orjson
import pytest

import tocsin
from tests.support.processes.forks import COLD_WORKERS
from tests.support.processes.process import Tocsin, clean_environment, run_tocsin, wait_until
from tests.support.processes.workers import find_workers, is_worker
from tests.support.scale import sampled

pytestmark = pytest.mark.needs("linux")

MIB = 1_048_576
JOB = {"schedule": {"cron": "0 0 1 1 *"}, "target": {"url": "https://example.com/hook"}}

PROGRAM = """
import os
import tocsin

print("started", flush=True)
with tocsin.Node(database="sqlite:///app.db") as node:
    monitors = [{"name": f"{number:a>90}"} for number in range(1_000)]
    print(node.sync_client.request("POST", "/plan", {"resources": {"monitors": monitors}}))
    os.waitpid(-1, os.WNOHANG)  # It fails unless a worker has started.
"""


@pytest.mark.parametrize("ending", [signal.SIGKILL, signal.SIGTERM])
def test_a_worker_starts_when_it_is_needed_and_ends_with_its_node(node, ending):
    server = node(env=COLD_WORKERS | {"OTEL_PROPAGATORS": "not-installed"}).start()
    server.post("/jobs", JOB)
    server.get("/export")
    assert find_workers(server.pid) == []
    server.client.post("/api/v1/plan", content=file_of(1_000)).raise_for_status()
    (worker,) = find_workers(server.pid)
    os.kill(worker, signal.SIGSTOP)  # Like a busy one, it does not read its socket.
    server.send(ending)
    wait_until(lambda: not is_worker(worker), "the worker has ended")


def test_a_worker_does_not_run_the_program_that_embeds_the_node(tmp_path):
    (script := tmp_path / "program.py").write_text(PROGRAM)
    done = run_tocsin(script=script, env=clean_environment(COLD_WORKERS), cwd=tmp_path)
    assert done.returncode == 0, done.stdout
    assert done.stdout.count("started") == 1
    assert "'action': 'create'" in done.stdout


def test_the_doctor_asks_for_a_restart_once_another_version_is_installed(tmp_path, monkeypatch):
    with tocsin.Node(database=f"sqlite:///{tmp_path}/app.db") as node:
        (metadata := tmp_path / "tocsin-9.0.dist-info").mkdir()
        (metadata / "METADATA").write_text("Name: tocsin\nVersion: 9.0\n")
        monkeypatch.syspath_prepend(tmp_path)
        (check,) = node.sync_client.request("POST", "/doctor", {})["checks"]
    assert "9.0 is installed" in check["findings"][0]["problem"]


def file_of(count, job=JOB):
    jobs = [{"name": f"job-{number}", **job} for number in range(count)]
    return orjson.dumps({"resources": {"jobs": jobs}})


def empty_entries(size, prefix=b'{"resources":{"jobs":[%b]}}'):
    return prefix % (b"{}," * (size // 3) + b"{}")


@pytest.fixture(scope="module", params=sampled([320, 1_024], 320))
def limited(request, tmp_path_factory):
    """A node, and its memory limit in MiB."""
    env = {"TOCSIN_MEMORY_LIMIT": f"{request.param}MiB", "TOCSIN_HEAVY_REQUEST_TIMEOUT": "10m"}
    server = Tocsin(tmp_path_factory.mktemp("limited"), env=env)
    server.forked = False  # A fork has more in its memory.
    yield server.start(), request.param
    server.close()


@pytest.mark.exhaustive
def test_what_does_not_fit_is_refused_and_what_fits_is_applied(limited):
    server, limit = limited
    full = limit == 1_024
    for body in (
        file_of(500_000 if full else 150_000),
        empty_entries(30 * MIB if full else 10 * MIB),
    ):
        response = server.client.post("/api/v1/apply", content=body, timeout=600)
        assert response.status_code == 507, response.text[:500]
        detail = response.json()["detail"]
        assert f"needs more memory than the node has free (its limit is {limit:,} MiB)" in detail
        assert "file sets" in detail
        assert "TOCSIN_MEMORY_LIMIT" in detail
        assert "nothing was changed" in detail
    batch = empty_entries(60 * MIB if full else 10 * MIB, b'{"jobs":[%b]}')
    assert server.client.post("/api/v1/jobs:batch", content=batch).status_code == 507
    assert server.get("/jobs")["items"] == []
    invalid = file_of(200_000 if full else 2_000, {})
    response = server.client.post("/api/v1/plan", content=invalid, timeout=600)
    assert (response.status_code, len(response.json()["steps"])) == (200, 1_000)
    count = 200_000 if full else 1_000
    response = server.client.post("/api/v1/apply", content=file_of(count), timeout=600)
    assert [step["result"] for step in response.json()["steps"]] == ["created"] * count
