"""One job of each dialect on a real node: made, called, and told of."""

import json
import time
from collections.abc import Callable, Iterator
from typing import Any

import httpx
import pytest

from tests.support.delivery.listener import Listener, Seen, listening
from tests.support.processes.process import KEY, WAIT_TIMEOUT, Tocsin, wait_until
from tocsin.domain.compat import NAMES


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tocsin]:
    env = {"TOCSIN_COMPAT": ", ".join(NAMES), "TOCSIN_COMPAT_KEY": KEY}
    made = Tocsin(tmp_path_factory.mktemp("node"), env=env).start()
    yield made
    made.close()


@pytest.fixture
def receiver() -> Iterator[Listener]:
    with listening() as listener:
        yield listener


def ask(node: Tocsin, method: str, path: str, body: Any = None) -> Any:
    """Make a request as a client that knows no keys does."""
    answer = httpx.request(
        method, f"http://127.0.0.1:{node.port}/compat/{path}", json=body, timeout=60
    )
    assert answer.is_success, answer.text
    return answer.json() if answer.content else None


def create_due_soon(node: Tocsin, path: str, body: Callable[[int], Any]) -> tuple[int, Any]:
    """Create a job for a Unix time in the near future; return that time and the response."""
    url = f"http://127.0.0.1:{node.port}/compat/{path}"
    while True:
        at = int(time.time()) + 2
        response = httpx.post(url, json=body(at), timeout=WAIT_TIMEOUT)
        if response.is_success:
            return at, response.json()
        assert time.time() >= at, f"only a past time may be rejected: {response.text}"


def first(receiver: Listener) -> Seen:
    wait_until(lambda: receiver.seen, "the call arrives")
    return receiver.seen[0]


@pytest.mark.slow
def test_distributed_scheduler(node: Tocsin, receiver: Listener) -> None:
    schedule = {
        "name": "Report",
        "cronExpression": "0 0 1 1 *",
        "agentId": "report-agent-001",
        "agentUrl": receiver.url("/agent"),
        "payload": {"reportType": "daily"},
    }
    made = ask(node, "POST", "distributed-scheduler/api/schedules", schedule)["data"]
    # Its expressions know no seconds, and nobody wants to wait for a minute.
    node.post(f"/jobs/{made['id']}/trigger", {}, expect=202)
    call = first(receiver)
    assert json.loads(call.body) == {"reportType": "daily"}
    assert call.headers["x-agent-id"] == "report-agent-001"

    def ended() -> Any:
        path = f"distributed-scheduler/api/schedules/{made['id']}/executions"
        return [one for one in ask(node, "GET", path)["data"] if one["status"] == "SUCCESS"]

    [execution] = wait_until(ended, "the execution is told of")
    assert (execution["attempts"], execution["response"]) == (1, "ok")


def test_job_scheduler(node: Tocsin, receiver: Listener) -> None:
    job = {"schedule": "* * * * * *", "api": receiver.url("/foo"), "type": "ATLEAST_ONCE"}
    job_id = ask(node, "POST", "job-scheduler/api/jobs", job)["jobId"]
    assert first(receiver).target == "/foo"

    def succeeded() -> Any:
        return ask(node, "GET", f"job-scheduler/api/jobs/{job_id}")["stats"]["success"]

    wait_until(succeeded, "the execution is told of")
    found = ask(node, "GET", f"job-scheduler/api/jobs/{job_id}/executions")["executions"]
    assert {one["httpStatus"] for one in found if one["status"] == "SUCCESS"} == {200}
    # Before the receiver ends: its clients cannot delete a job.
    node.client.delete(f"/api/v1/jobs/{job_id}").raise_for_status()


def test_scheduled_db(node: Tocsin, receiver: Listener) -> None:
    job = {"type": "unico", "webhook_url": receiver.url(), "payload": {"a": 1}}
    at, created = create_due_soon(node, "scheduled-db/jobs", lambda at: job | {"timestamp": at})
    job_id = created["id"]
    assert json.loads(first(receiver).body) == {
        "job_id": job_id,
        "type": "unico",
        "executed_at": at,
        "timestamp": at,
        "data": {"a": 1},
        "payload": {"a": 1},
    }

    def completed() -> bool:
        return bool(ask(node, "GET", f"scheduled-db/jobs/{job_id}/status")["completed_at"])

    wait_until(completed, "the job has completed")
    servers = ask(node, "GET", "scheduled-db/debug/cluster")["servers"]
    assert servers[0]["address"].endswith(str(node.port))


def test_task_scheduler(node: Tocsin) -> None:
    def task(at: int) -> dict[str, Any]:
        moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))
        return {"description": "Feed {{ the }} cat", "time": moment, "recurring": True}

    at, _ = create_due_soon(node, "task-scheduler/tasks", task)
    moment = task(at)["time"]
    lines = wait_until(lambda: ask(node, "GET", "task-scheduler/tasks/logs"), "the task ran")
    assert lines == [f"{moment} Feed {{{{ the }}}} cat"]
    reminders = wait_until(lambda: list(node.events("reminder")), "the log has it")
    assert [one["text"] for one in reminders] == ["Feed {{ the }} cat"]
