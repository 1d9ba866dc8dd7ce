"""An embedded node in process pools, in web servers that recycle workers, and under gevent."""

import functools
import os
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest

import tocsin
from tests.project.manual.pages import blocks
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    clean_environment,
    free_port,
    wait_until,
)
from tocsin.node.embedded.declared import declared

MANUAL = (Path(__file__).parents[3] / "docs/usage/python-scheduler.md").read_text()

SITE = """
import os

def application(environ, start):
    start("200 OK", [])
    return [str(os.getpid()).encode()]

async def asgi(scope, receive, send): ...
"""
WITH_NODE = """
import tocsin

tocsin.scheduled("tick", every="1d")(lambda: None)
node = tocsin.Node(database="sqlite:///jobs.db", lease_ttl="1m").start()
"""


def environment(home):
    return clean_environment({"HOME": str(home), "TOCSIN_BOOTSTRAP_KEY": KEY})


def run(home, *arguments):
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=home,
        env=environment(home),
        capture_output=True,
        text=True,
        check=False,
        timeout=2 * WAIT_TIMEOUT,
    )


@contextmanager
def running(home, *arguments):
    with (home / "log").open("ab") as log:
        process = subprocess.Popen(
            [sys.executable, *arguments],
            cwd=home,
            env=environment(home),
            stderr=log,
            start_new_session=True,
        )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def eventually(call, what):
    def attempt():
        with suppress(tocsin.TocsinError, httpx.TransportError):
            return call()

    return wait_until(attempt, what, poll=0.2)


COUNT_NODES = """
import multiprocessing
from concurrent.futures import ProcessPoolExecutor

def count_nodes():
    return len(node.sync_client.request("GET", "/cluster")["nodes"])

def print_count():
    print(count_nodes())

def main(method, kind):
    context = multiprocessing.get_context(method)
    if kind == "executor":
        with ProcessPoolExecutor(1, mp_context=context) as pool:
            print(pool.submit(count_nodes).result())
    elif kind == "pool":
        with context.Pool(1) as pool:
            print(pool.apply(count_nodes))
    else:
        child = context.Process(target=print_count)
        child.start()
        child.join()

if __name__ == "__main__":
    main(*__import__("sys").argv[1:])
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "kind", "as_script"),
    [
        ("forkserver", "executor", False),
        pytest.param("forkserver", "pool", True, marks=pytest.mark.exhaustive),
        pytest.param("spawn", "pool", False, marks=pytest.mark.exhaustive),
        pytest.param("spawn", "process", True, marks=pytest.mark.exhaustive),
    ],
)
def test_the_child_of_a_pool_has_clients_but_no_node(tmp_path, method, kind, as_script):
    (tmp_path / "wsgi.py").write_text(WITH_NODE + COUNT_NODES)
    program = ["wsgi.py"] if as_script else ["-c", "import sys, wsgi; wsgi.main(*sys.argv[1:])"]
    result = run(tmp_path, *program, method, kind)
    assert result.stdout.split()[-1:] == ["1"], result.stderr


@pytest.mark.exhaustive
def test_the_workers_of_uvicorn_each_start_a_node(tmp_path):
    port = free_port()
    (tmp_path / "wsgi.py").write_text(SITE + WITH_NODE.replace("Node(", f"Node(port={port}, "))
    options = ("--workers=2", "--port=0", "--lifespan=off", "--limit-max-requests=5")
    with (
        running(
            tmp_path, "-m", "uvicorn", *options, "--timeout-worker-healthcheck=90", "wsgi:asgi"
        ),
        tocsin.Client(f"127.0.0.1:{port}", key=KEY) as client,
    ):
        eventually(lambda: len(client.request("GET", "/cluster")["nodes"]) == 2, "two nodes run")
    assert "uvicorn's --limit-max-requests" in (tmp_path / "log").read_text()


@pytest.mark.exhaustive
def test_a_worker_that_gunicorn_recycles_warns(tmp_path):
    (tmp_path / "wsgi.py").write_text(SITE + WITH_NODE)
    with running(tmp_path, "-m", "gunicorn", "-b127.0.0.1:0", "--max-requests=5", "wsgi"):
        log = tmp_path / "log"
        wait_until(lambda: "A scheduler process of its own" in log.read_text(), "the warning")


@pytest.mark.exhaustive
def test_gevent_is_refused_with_the_reason(tmp_path):
    (tmp_path / "wsgi.py").write_text(SITE + WITH_NODE)
    result = run(tmp_path, "-m", "gunicorn", "-b127.0.0.1:0", "-kgevent", "wsgi")
    assert "a node cannot run under gevent" in result.stderr


SLOW_FUNCTION = """():
    import pathlib, time
    with open("starts", "a") as starts:
        print("start", file=starts)
    while not pathlib.Path("gate").exists():
        time.sleep(0.05)
    from concurrent.futures import ProcessPoolExecutor
    with ProcessPoolExecutor(1) as pool:
        pathlib.Path("result").write_text(str(pool.submit(abs, -7).result()))
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", [".run()", ".start(); input()"])
def test_the_scheduler_process_of_the_manual_outlasts_web_workers(tmp_path, ending):
    [recipe] = [text for _, text in blocks(MANUAL) if text.startswith("# scheduler.py")]
    port, site = free_port(), f"127.0.0.1:{free_port()}"
    recipe = recipe.replace("8090", str(port)).replace("(): ...", SLOW_FUNCTION)
    # A program that exits on SIGTERM stops its node while the interpreter shuts down.
    waiting = (
        "import signal, sys, time; signal.signal(15, lambda *_: sys.exit())\n"
        "    while True: time.sleep(0.05)"
    )
    (tmp_path / "scheduler.py").write_text(
        recipe.replace(".run()", ending.replace("input()", waiting))
    )
    (tmp_path / "wsgi.py").write_text(SITE)
    with (
        running(tmp_path, "scheduler.py") as scheduler,
        running(tmp_path, "-m", "gunicorn", f"-b{site}", "-kgevent", "--max-requests=1", "wsgi"),
        tocsin.Client(f"127.0.0.1:{port}", key=KEY) as client,
    ):
        eventually(lambda: client.jobs.get("rebuild-index"), "the node serves")
        client.jobs.trigger("rebuild-index")
        wait_until((tmp_path / "starts").exists, "the function runs")
        workers = set()

        def is_recycled():
            workers.add(httpx.get(f"http://{site}", trust_env=False, timeout=WAIT_TIMEOUT).text)
            return len(workers) > 1

        eventually(is_recycled, "a new worker serves while the function runs")
        scheduler.terminate()
        ready = f"http://127.0.0.1:{port}/readyz"
        wait_until(lambda: httpx.get(ready, trust_env=False).status_code == 503, "it is stopping")
        (tmp_path / "gate").touch()
        assert scheduler.wait(WAIT_TIMEOUT) == 0
    assert (tmp_path / "starts").read_text() == "start\n"
    assert (tmp_path / "result").read_text() == "7"


def test_start_is_refused_on_a_python_without_the_exit_hook(tmp_path, monkeypatch):
    node = tocsin.Node(database=f"sqlite:///{tmp_path}/jobs.db")
    monkeypatch.delattr("threading._register_atexit")
    with pytest.raises(RuntimeError, match="use `async with Node"):
        node.start()
    assert not (tmp_path / "jobs.db").exists()


def test_a_generator_behind_a_decorator_fails_unless_that_consumes_it(tmp_path, request):
    request.addfinalizer(declared.clear)

    def work():
        yield

    async def async_work():
        yield

    def decorate(function):
        return functools.wraps(function)(lambda *args: function(*args))  # noqa: PLW0108

    functions = {
        "hidden": decorate(work),
        "awaited": decorate(async_work),
        "consumed": functools.wraps(work)(lambda: list(work())),
        "expression": lambda: (one for one in "ab"),
    }
    for name, function in functions.items():
        tocsin.scheduled(name, every="1d")(function)
    with tocsin.Node(database=f"sqlite:///{tmp_path}/jobs.db") as node:
        client, errors = node.sync_client, {}
        for name in functions:
            job = client.jobs.create(
                f"once-{name}",
                at=datetime.now(UTC),
                function=f"program/{name}",
                retry={"max_attempts": 1},
            )
            [run] = wait_until(lambda job=job: list(client.executions.list(job=job.id)), "it fires")
            errors[name] = client.executions.wait(run.id, timeout=60).data["attempts"][0]["error"]
    assert errors == {
        "hidden": "TypeError: work is a generator, which does nothing when it is called",
        "awaited": "TypeError: async_work is a generator, which does nothing when it is called",
        "consumed": None,
        "expression": None,
    }
