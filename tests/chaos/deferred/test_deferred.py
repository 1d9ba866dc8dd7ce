"""Deferred work with real nodes, the library and the CLI: it outlives every node, on each store."""

import asyncio
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.support.delivery.listener import listening
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    Tocsin,
    clean_environment,
    free_port,
    run_tocsin,
    tocsin_command,
    wait_until,
)
from tests.support.processes.replicas import STEADY, Replicas
from tocsin.client import Client, DeferredRun


@contextmanager
def single_node(home, *options):
    env = {"TOCSIN_SECRET_KEY": "ab" * 32}
    with closing(Tocsin(home, env=env, options=[*options, "--port", str(free_port())])) as node:
        yield node.start()
        assert "Traceback" not in node.whole_log()


@pytest.fixture(
    params=[
        "sqlite",
        pytest.param("postgres", marks=pytest.mark.exhaustive),
        pytest.param("replicated", marks=[*ON_REPLICAS, pytest.mark.exhaustive]),
    ]
)
def installation(request, tmp_path):
    """The node to talk to, and a function that starts the killed nodes again."""
    if request.param == "replicated":
        with Replicas(tmp_path, env=STEADY) as cluster:
            for member in cluster.nodes:  # Report URLs must outlast a restart.
                member.options += ("--port", str(free_port()))
            cluster.start().wait_healthy()
            yield cluster.followers()[0], cluster.living, lambda: cluster.start().wait_healthy()
        return
    on_postgres = request.param == "postgres"
    options = ("--database", request.getfixturevalue("postgres").create()) if on_postgres else ()
    with single_node(tmp_path, *options) as node:
        yield node, [node], node.start


def environment(node):
    server = f"http://{node.host}:{node.port}"
    return clean_environment({"TOCSIN_SERVER": server, "TOCSIN_KEY": KEY, "HOME": str(node.home)})


def cli(node, *words):
    return subprocess.Popen(
        [*tocsin_command(), *words],
        env=environment(node),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def run_cli(node, *words):
    done = run_tocsin(*words, env=environment(node), stderr=subprocess.PIPE)
    return done.returncode, done.stdout + done.stderr


def start(node, target, name="export"):
    """Trigger a job, and return the execution's id and the call's headers once it is running."""
    calls = len(target.seen)
    execution = node.post(f"/jobs/{name}/trigger", expect=202)["id"]
    wait_until(
        lambda: node.get(f"/executions/{execution}").get("open_attempt", {}).get("heartbeat_at"),
        "the 202 is stored",
    )
    return execution, target.seen[calls].headers


def create(node, url, **fields):
    target = {"url": url, "deferred": {}, **fields.pop("target", {})}
    node.post(
        "/jobs", {"name": "export", "schedule": {"cron": "0 0 1 1 *"}, "target": target, **fields}
    )


def test_the_work_survives_the_death_of_all_nodes(installation):
    node, nodes, restart = installation
    with listening() as target, ThreadPoolExecutor() as pool:
        create(node, target.url("/accept"), overlap="skip")
        execution, headers = start(node, target)
        with cli(node, "runs", "logs", "-f", execution) as follower:
            try:
                run = DeferredRun(headers["tocsin-report-url"], timeout=WAIT_TIMEOUT).__enter__()
                print("before", file=run)
                assert pool.submit(follower.stdout.readline).result(WAIT_TIMEOUT) == "before\n"
                for one in nodes:
                    one.kill()
                print("meanwhile", file=run)
                restart()
                assert node.post("/jobs/export/trigger", expect=202)["state"] == "skipped"
                print("after", file=run)
                run.__exit__(None, None, None)
                assert follower.wait(WAIT_TIMEOUT) == 0
                assert follower.stdout.read() == "meanwhile\nafter\n"
            finally:
                follower.kill()
        found = node.get(f"/executions/{execution}")
        assert (found["state"], found["attempt_count"], len(target.seen)) == ("succeeded", 1, 1)


def test_failure_retry_and_cancellation_through_the_library_and_the_cli(tmp_path):
    with single_node(tmp_path) as node, listening() as target:
        node.client.put("/api/v1/secrets/DB", json={"value": "hunter2-4711"}).raise_for_status()
        options = ["--deferred", "2h", "--heartbeat-timeout", "10m", "--retry-initial", "1ms"]
        options += ["--url", target.url("/accept"), "--bearer", "DB", "--cron", "0 0 1 1 *"]
        assert run_cli(node, "jobs", "create", "export", *options)[0] == 0
        execution, headers = start(node, target)
        url = headers["tocsin-report-url"]
        assert headers["tocsin-heartbeat-timeout"] == "600"

        def work():
            with DeferredRun(url) as run:
                run.write("\x1b[31mconnecting\x1b[0m with hunter2-4711\x07\n")
                run.details["rows"] = float("nan")
                raise KeyError("hunter2-4711")

        with pytest.raises(KeyError):
            work()
        wait_until(lambda: len(target.seen) == 2, "the retry")
        code, text = run_cli(node, "runs", "cancel", execution)
        assert (code, text.split()[0]) == (0, "cancelling")
        assert "  cancelling" in run_cli(node, "runs", "show", execution)[1]
        with DeferredRun(target.seen[1].headers["tocsin-report-url"]) as run:
            assert run.cancelled
            run.write("x" * 3_000_000)

        found = node.get(f"/executions/{execution}")
        assert [one["error"] for one in found["attempts"]] == [
            "KeyError: '[secret]'",
            "the target reported: cancelled",
        ]
        assert "[secret]" in found["attempts"][0]["response"]["excerpt"]
        assert url.rpartition(".")[2] not in json.dumps(found) + node.whole_log()
        code, text = run_cli(node, "runs", "logs", "-f", execution)
        assert code == 1
        assert text.startswith("connecting with [secret]\nTraceback (most")
        assert text.endswith("the run ended as cancelled\n")
        assert "attempt 2:" in text
        assert "bytes omitted" in text
        with Client(f"http://127.0.0.1:{node.port}", key=KEY) as client:
            assert client.executions.output(execution).endswith("x" * 700_000)
            forced, _ = start(node, target)
            assert client.executions.cancel(forced, force=True).state == "cancelled"
        assert {one["execution_id"] for one in node.events("execution.retrying")} == {execution}

        assert run_cli(node, "jobs", "update", "export", "--on-silence", "wait")[0] == 0
        limits = {"deadline": "2h", "heartbeat_timeout": "10m", "on_silence": "wait"}
        assert node.get("/jobs/export")["target"]["deferred"] == limits
        assert run_cli(node, "jobs", "update", "export", "--deferred", "off")[0] == 0
        assert "deferred" not in node.get("/jobs/export")["target"]


def test_a_deadline_fails_the_execution_and_the_url_does_not_follow_a_redirect(tmp_path):
    with single_node(tmp_path) as node, listening() as first, listening() as second:
        limits = {"redirects": 1, "deferred": {"deadline": "1s"}}
        url = first.url(f"/redirect?to={second.url('/accept')}")
        create(node, url, target=limits, retry={"max_attempts": 1})
        execution = node.post("/jobs/export/trigger", expect=202)["id"]
        error = wait_until(lambda: node.get(f"/executions/{execution}")["error"], "the deadline")
        assert error == "no result within the deadline of 1s"
        wait_until(lambda: second.seen, "the redirected call")
        assert "tocsin-report-url" in first.seen[0].headers
        assert "tocsin-report-url" not in second.seen[0].headers


async def test_async_with_reports_output_a_result_and_the_cancellation_of_its_task(tmp_path):
    with single_node(tmp_path) as node, listening() as target:
        create(node, target.url("/accept"), retry={"max_attempts": 1})
        execution, headers = start(node, target)
        async with DeferredRun(headers["tocsin-report-url"]) as run:
            print("exporting", file=run)
            run.details["tables"] = 3
        found = node.get(f"/executions/{execution}")
        assert (found["state"], found["attempts"][0]["details"]) == ("succeeded", {"tables": 3})
        assert node.get(f"/executions/{execution}/output")["items"][0]["text"] == "exporting\n"

        execution, headers = start(node, target)
        working = asyncio.Event()

        async def work():
            async with DeferredRun(headers["tocsin-report-url"]):
                working.set()
                await asyncio.Event().wait()

        task = asyncio.create_task(work())
        await working.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        found = node.get(f"/executions/{execution}")
        assert (found["state"], "CancelledError" in found["error"]) == ("failed", True)
