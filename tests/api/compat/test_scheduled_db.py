"""What clients of ``scheduled-db`` send, and what they are answered."""

import json
from dataclasses import replace
from typing import Any
from unittest.mock import ANY

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE, SECRET, Client, served
from tests.support import build
from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tests.support.store.stores import InMemory
from tocsin.delivery.request import CompiledTarget
from tocsin.domain.access.permissions import UNLIMITED
from tocsin.domain.calls.placeholder_values import placeholder_values
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.stats.cluster import ClusterStatus
from tocsin.store.port import Claim, StorageLimits
from tocsin.store.port.replication import ReplicaInfo, ReplicationOverview

BASE = "/compat/scheduled-db"

START = NOW // 1_000
ONCE: dict[str, Any] = {
    "type": "unico",
    "timestamp": "2026-01-01T00:01:00Z",
    "webhook_url": "https://example.com/webhook",
    "payload": {"custom": "{{ data }}", "more": [1, {"x": None}]},
}
RECURRING: dict[str, Any] = {
    "type": "recurrente",
    "cron_expression": "* * * * *",
    "webhook_url": "https://example.com/webhook",
}
TIMEOUT = {"error_kind": ErrorKind.TIMEOUT, "http_status": None, "error": "no response"}


async def create(client: Client, job: dict[str, Any] = ONCE, **fields: Any) -> dict[str, Any]:
    made: dict[str, Any] = await client.ask("POST", "/jobs", {**job, **fields})
    return made


async def status_of(client: Client, job_id: str) -> str:
    return str((await client.ask("GET", f"/jobs/{job_id}/status"))["status"])


def sent(claim: Claim) -> Any:
    """The body of the call that a claim makes."""
    target = claim.job.spec.target
    assert isinstance(target, HttpTarget)
    compiled = CompiledTarget(target)
    headers = compiled.headers({}, target.body_kind)
    assert headers == [("Content-Type", "application/json")]
    return json.loads(compiled.body(placeholder_values(claim.job, claim.execution, 1)))


async def test_a_job_that_runs_once(client: Client) -> None:
    made = await create(client)
    assert made == {
        "id": made["id"],
        **ONCE,
        "timestamp": START + 60,
        "created_at": START,
    }
    assert await client.ask("GET", f"/jobs/{made['id']}") == made


async def test_a_recurring_job_within_bounds(client: Client) -> None:
    until = START + 3_600
    made = await create(client, RECURRING, timestamp=START + 600, last_date=str(until))
    assert made["timestamp"] == START + 600
    assert made["last_date"] == until
    assert made["cron_expression"] == "* * * * *"
    assert made["payload"] is None
    client.api.clock.now += 9 * MINUTE
    assert await client.api.claim() == []
    client.api.clock.now += MINUTE
    assert len(await client.api.run()) == 1
    client.api.clock.now = until * SECOND + HOUR
    await client.api.run()
    assert (await client.ask("GET", f"/jobs/{made['id']}/status"))["job_id"] == made["id"]
    assert await client.api.claim() == []


@pytest.mark.parametrize(
    "time",
    [
        "2026-01-01T00:01:00Z",
        "2026-01-01T02:01:00.123456+02:00",
        START + 60,
        START + 60.5,
        str(START + 60),
        "2026-01-01 00:01:00",
    ],
)
async def test_times_in_every_form(client: Client, time: object) -> None:
    assert (await create(client, timestamp=time))["timestamp"] == START + 60


async def test_the_webhook_gets_the_job_its_type_the_time_and_the_payload(client: Client) -> None:
    plain, named = await create(client), await create(client, id='My "job" {{1}}')
    client.api.clock.now += MINUTE
    bodies = {body["job_id"]: body for body in map(sent, await client.api.claim())}
    assert set(bodies) == {plain["id"], named["id"]}
    for job_id, body in bodies.items():
        assert body == {
            "job_id": job_id,
            "type": "unico",
            "executed_at": START + 60,
            "timestamp": START + 60,
            "data": ONCE["payload"],
            "payload": ONCE["payload"],
        }


async def test_it_becomes_a_job_of_ours(gate: Guarded, client: Client) -> None:
    await create(client, id="daily-report-2026-12-25")
    job = await gate.api.get("/api/v1/jobs/daily-report-2026-12-25", namespace=NAMESPACE)
    assert job["target"]["timeout"] == "5m"
    assert job["retry"]["max_attempts"] == 3
    assert job["tags"] == ["scheduled-db"]


async def test_a_job_without_a_webhook_completes(client: Client) -> None:
    made = await create(client, webhook_url=None)
    assert made["webhook_url"] is None
    assert made["payload"] == ONCE["payload"]
    assert await status_of(client, made["id"]) == "pending"
    client.api.clock.now += MINUTE
    await client.api.run()
    assert await status_of(client, made["id"]) == "completed"


@pytest.mark.parametrize(
    "job_id", ["daily-report", "Daily Report", "550E8400-e29b-41d4-a716-446655440000", "日報", "-"]
)
async def test_jobs_are_found_by_the_id_that_they_were_given(client: Client, job_id: str) -> None:
    made = await create(client, id=job_id)
    assert made["id"] == job_id
    client.api.clock.now += SECOND
    again = await create(client, id=job_id, payload="other")
    assert again == {**made, "payload": "other"}
    assert await client.ask("GET", f"/jobs/{job_id}") == again
    assert (await client.ask("GET", "/jobs?status=pending"))["total"] == 1
    assert await client.ask("DELETE", f"/jobs/{job_id}") is None
    await client.ask("GET", f"/jobs/{job_id}", status=404)
    assert (await create(client, id=job_id))["id"] == job_id


async def test_the_name_of_a_job_of_others_is_not_taken_over(gate: Guarded, client: Client) -> None:
    key = {"Authorization": f"Bearer {SECRET}"}
    theirs = {"name": "backup", "schedule": {"every": "1h"}, "target": {"log": "x"}}
    await gate.api.ask("POST", "/api/v1/jobs", status=201, json=theirs, headers=key)
    answer = await client.ask("POST", "/jobs", {**ONCE, "id": "backup"}, status=400)
    assert answer == {"error": "id: is already used by another job"}
    await client.ask("DELETE", "/jobs/backup", status=404)


async def test_the_status_of_a_job_over_its_life(client: Client) -> None:
    made = await create(client)
    path = f"/jobs/{made['id']}"
    waiting = {
        "job_id": made["id"],
        "status": "pending",
        "attempt_count": 0,
        "created_at": START,
        "completed_at": None,
        "first_attempt_at": None,
        "last_attempt_at": None,
        "executing_node_id": None,
        "cancellation_reason": None,
    }
    assert await client.ask("GET", f"{path}/status") == waiting
    assert await client.ask("GET", f"{path}/executions") == {"job_id": made["id"], "attempts": []}

    client.api.clock.now += MINUTE
    [claim] = await client.api.claim()
    running = {**waiting, "status": "in_progress", "executing_node_id": "node of inc-a"}
    assert await client.ask("GET", f"{path}/status") == running | {"attempt_count": 1}

    await client.api.record(build.fail(claim, client.api.clock.now, **TIMEOUT))
    assert await status_of(client, made["id"]) == "in_progress"
    assert (await client.ask("GET", f"{path}/status"))["attempt_count"] == 1
    client.api.clock.now += 2 * SECOND
    [claim] = await client.api.claim()
    assert (await client.ask("GET", f"{path}/status"))["attempt_count"] == 2
    await client.api.record(build.succeed(claim, client.api.clock.now))
    assert await client.ask("GET", f"{path}/status") == {
        **waiting,
        "status": "completed",
        "attempt_count": 2,
        "completed_at": START + 62,
        "first_attempt_at": START + 60,
        "last_attempt_at": START + 62,
        "executing_node_id": "node-a",
    }
    attempts = (await client.ask("GET", f"{path}/executions"))["attempts"]
    assert attempts == [
        {
            "attempt_num": 1,
            "start_time": START + 60,
            "end_time": START + 60,
            "node_id": "node-a",
            "status": "timeout",
            "http_status": None,
            "response_time_ms": 12,
            "error_message": "no response",
            "error_type": "timeout",
        },
        {
            "attempt_num": 2,
            "start_time": START + 62,
            "end_time": START + 62,
            "node_id": "node-a",
            "status": "completed",
            "http_status": 200,
            "response_time_ms": 12,
            "error_message": "",
            "error_type": "",
        },
    ]


@pytest.mark.parametrize(
    ("why", "status", "error"),
    [
        (TIMEOUT, "timeout", "timeout"),
        ({"error_kind": ErrorKind.CONNECTION}, "failed", "connection_error"),
        ({"error_kind": ErrorKind.DNS}, "failed", "dns_error"),
        ({"error_kind": ErrorKind.HTTP_STATUS}, "failed", "http_error"),
    ],
)
async def test_how_a_job_failed(
    client: Client, why: dict[str, Any], status: str, error: str
) -> None:
    made = await create(client)
    client.api.clock.now += MINUTE
    for _ in range(3):
        [claim] = await client.api.claim()
        await client.api.record(build.fail(claim, client.api.clock.now, **why))
        client.api.clock.now += MINUTE
    assert await status_of(client, made["id"]) == status
    assert (await client.ask("GET", f"/jobs?status={status}"))["total"] == 1
    answer = await client.ask("GET", f"/jobs/{made['id']}/executions")
    assert [one["error_type"] for one in answer["attempts"]] == [error] * 3


async def test_jobs_are_listed_by_status(client: Client) -> None:
    done = await create(client)
    client.api.clock.now += MINUTE
    await client.api.run()
    waiting = await create(client, RECURRING)
    assert await client.ask("GET", "/jobs?status=completed") == {
        "jobs": [
            {
                "job_id": done["id"],
                "status": "completed",
                "attempt_count": 1,
                "created_at": START,
                "completed_at": START + 60,
            }
        ],
        "total": 1,
    }
    assert (await client.ask("GET", "/jobs?status=pending"))["jobs"][0]["job_id"] == waiting["id"]
    assert await client.ask("GET", "/jobs?status=failed") == {"jobs": [], "total": 0}
    for query in ("", "?status=", "?status=done"):
        answer = await client.ask("GET", f"/jobs{query}", status=400)
        assert answer["error"].startswith("status: ")


async def test_a_job_is_cancelled(client: Client) -> None:
    made = await create(client, RECURRING)
    client.api.clock.now += MINUTE
    await client.api.run()
    path = f"/jobs/{made['id']}"
    assert await client.ask("POST", f"{path}/cancel", {"reason": "No longer needed"}) == {
        "job_id": made["id"],
        "status": "cancelled",
        "cancelled_at": START + 60,
    }
    state = await client.ask("GET", f"{path}/status")
    assert (state["status"], state["cancellation_reason"]) == ("cancelled", "No longer needed")
    client.api.clock.now += HOUR
    assert await client.api.claim() == []
    assert (await client.ask("POST", f"{path}/cancel"))["status"] == "cancelled"


async def test_a_job_that_has_completed_cannot_be_cancelled(client: Client) -> None:
    made = await create(client)
    client.api.clock.now += MINUTE
    await client.api.run()
    answer = await client.ask("POST", f"/jobs/{made['id']}/cancel", {}, status=400)
    assert "completed" in answer["error"]
    assert await status_of(client, made["id"]) == "completed"


async def test_a_job_that_has_completed_can_get_another_time(client: Client) -> None:
    await create(client, id="again")
    client.api.clock.now += MINUTE
    await client.api.run()
    await create(client, id="again", timestamp=START + 120)
    assert await status_of(client, "again") == "pending"
    client.api.clock.now += MINUTE
    assert len(await client.api.run()) == 1


async def test_health_and_cluster(client: Client) -> None:
    await client.api.store.register(build.node("inc-b", now=NOW))
    await create(client)
    await create(client, RECURRING)
    client.api.clock.now += MINUTE
    await client.api.run()
    assert await client.ask("GET", "/health") == {
        "status": "healthy",
        "role": "leader",
        "node_id": "node-a",
        "leader": "",
        "memory": ANY,
        "jobs": {"current_count": 2, "limit": 10_000, "available": 9_998},
        "jobs_by_status": {
            "pending": 0,
            "in_progress": 0,
            "completed": 2,
            "failed": 0,
            "cancelled": 0,
            "timeout": 0,
        },
        "execution": {
            "pending": 0,
            "in_progress": 0,
            "completed": 2,
            "failed": 0,
            "cancelled": 0,
            "timeout": 0,
            "total": 2,
            "failure_rate": 0,
            "last_executed_at": START + 60,
        },
        "jobs_executing": 0,
        "last_execution_at": START + 60,
        "timed_out_jobs": 0,
    }
    answer = await client.ask("GET", "/debug/cluster")
    servers = answer.pop("servers")
    assert answer == {
        "node_id": "node-a",
        "is_leader": True,
        "leader": "",
        "raft_state": "Leader",
        "job_count": 2,
    }
    assert {"id": "node of inc-b", "address": "127.0.0.1:8080"} in servers
    client.api.checks[0] = type(client.api.checks[0])(name="store", ok=False)
    assert (await client.ask("GET", "/health"))["status"] == "unhealthy"


async def test_where_another_node_leads_it_is_named(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    await client.api.store.register(build.node("inc-b", now=NOW))
    cluster = client.api.context.services.cluster
    copies = [ReplicaInfo(name="b", address="node-b:7380", role="leader")]
    seen = ReplicationOverview(
        leader="b", term=1, copies=copies, log_bytes=0, quota_bytes=1, problems=()
    )
    led = replace(await cluster.snapshot(), leader="inc-b", replication=seen)

    async def look() -> ClusterStatus:
        return led

    monkeypatch.setattr(cluster, "snapshot", look)
    health = await client.ask("GET", "/health")
    assert (health["role"], health["leader"]) == ("follower", "node-b:7380")
    answer = await client.ask("GET", "/debug/cluster")
    assert (answer["is_leader"], answer["raft_state"]) == (False, "Follower")
    answer = await client.ask("POST", "/join", {"node_id": "a", "address": "b"}, status=403)
    assert answer == {"error": "not leader, cannot accept join requests"}


async def test_a_node_joins_by_sharing_the_database(client: Client) -> None:
    node = {"node_id": "node of inc-b", "address": "node-b:7000"}
    answer = await client.ask("POST", "/join", node, status=400)
    assert answer["error"].startswith("node_id: ")
    await client.api.store.register(build.node("inc-b", now=NOW))
    answer = await client.ask("POST", "/join", node)
    assert answer == {"success": True, "message": "Node node of inc-b is a member of the cluster"}
    answer = await client.ask("POST", "/join", {}, status=400)
    assert answer == {"error": "node_id: is required; address: is required"}


async def test_a_key_of_one_namespace_sees_the_memory_of_its_own_jobs(client: Client) -> None:
    await create(client)
    stats = client.api.context.services.stats
    own, limit = (await stats.usage()).bytes, stats.limits.max_bytes
    other = {"schedule": {"every": "1h"}, "target": {"log": "of another namespace"}}
    await client.api.ask("POST", "/api/v1/jobs", json=other, status=201)
    assert (await client.ask("GET", "/health"))["memory"] == {
        "current_bytes": own,
        "limit_bytes": limit,
        "available_bytes": limit - own,
        "utilization_percent": round(100 * own / limit, 2),
    }


async def test_the_limit_of_the_namespace_is_the_one_reported(client: Client) -> None:
    await client.api.ask("PUT", f"/api/v1/limits/{NAMESPACE}", json={"max_jobs": 2}, status=201)
    other = {"schedule": {"every": "1h"}, "target": {"log": "of another namespace"}}
    await client.api.ask("POST", "/api/v1/jobs", json=other, status=201)
    await create(client)
    await create(client)
    refused = await client.ask("POST", "/jobs", ONCE, status=507)
    assert (refused["type"], refused["current"], refused["limit"]) == ("count", 2, 2)
    health = await client.ask("GET", "/health")
    assert health["jobs"] == {"current_count": 2, "limit": 2, "available": 0}


@pytest.mark.parametrize(
    ("limits", "expected"),
    [
        (
            StorageLimits(max_jobs=0, max_bytes=10**6),
            {"type": "count", "current": 0, "limit": 0, "requested": 1},
        ),
        (StorageLimits(max_jobs=9, max_bytes=50), {"type": "memory", "current": 0, "limit": 50}),
    ],
)
async def test_no_room_for_another_job(limits: StorageLimits, expected: dict[str, Any]) -> None:
    gate = await served(InMemory(), limits=limits, grant=UNLIMITED)
    async with gate.api.client, gate.anonymous as anonymous:
        client = Client(gate.api, anonymous, BASE)
        answer = await client.ask("POST", "/jobs", ONCE, status=507)
        assert {name: answer[name] for name in expected} == expected
        assert answer["requested"] > 0
        assert "limit" in answer["error"]
        assert (await client.ask("GET", "/health"))["memory"] == {
            "current_bytes": 0,
            "limit_bytes": limits.max_bytes,
            "available_bytes": limits.max_bytes,
            "utilization_percent": 0,
        }


@pytest.mark.parametrize(
    ("job", "fields", "field"),
    [
        (ONCE, {"type": None}, "type"),
        (ONCE, {"type": "once"}, "type"),
        (ONCE, {"timestamp": None}, "timestamp"),
        (ONCE, {"timestamp": "soon"}, "timestamp"),
        (ONCE, {"timestamp": True}, "timestamp"),
        (ONCE, {"timestamp": 10**17}, "timestamp"),
        (ONCE, {"timestamp": START}, "timestamp"),
        (ONCE, {"timestamp": "2026-02-30 00:00:00"}, "timestamp"),
        (ONCE, {"webhook_url": "example.com"}, "webhook_url"),
        (ONCE, {"webhook_url": None, "payload": "x" * 20_000}, "payload"),
        (ONCE, {"payload": "x" * 300_000}, "payload"),
        (ONCE, {"id": 7}, "id"),
        (RECURRING, {"cron_expression": None}, "cron_expression"),
        (RECURRING, {"cron_expression": "0 0 * * * *"}, "cron_expression"),
        (RECURRING, {"cron_expression": "@daily"}, "cron_expression"),
        (RECURRING, {"cron_expression": "0 25 * * *"}, "cron_expression"),
        (RECURRING, {"last_date": "2025-01-01T00:00:00Z"}, "last_date"),
        (RECURRING, {"last_date": "never"}, "last_date"),
    ],
)
async def test_what_is_wrong_is_named_and_changes_nothing(
    client: Client, job: dict[str, Any], fields: dict[str, Any], field: str
) -> None:
    made = await create(client, id="one")
    for again in ({}, {"id": "one"}):
        answer = await client.ask("POST", "/jobs", {**job, **again, **fields}, status=400)
        assert list(answer) == ["error"]
        assert answer["error"].startswith(f"{field}: "), answer
    assert await client.ask("GET", "/jobs/one") == made
    assert (await client.ask("GET", "/debug/cluster"))["job_count"] == 1


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("GET", "/jobs/no"),
        ("DELETE", "/jobs/no"),
        ("GET", "/jobs/no/status"),
        ("GET", "/jobs/no/executions"),
        ("POST", "/jobs/no/cancel"),
    ],
)
async def test_what_is_not_there_is_not_found(client: Client, method: str, path: str) -> None:
    assert await client.ask(method, path, status=404) == {"error": "Job not found"}


@pytest.mark.parametrize(
    ("gate", "health", "status"),
    [({}, "healthy", 200), ({"strict": True}, "ok", 400)],
    indirect=["gate"],
)
async def test_strict_mode_decides_health_and_payloads_that_fit_only_once(client, health, status):
    assert (await client.ask("GET", "/health"))["status"] == health
    await client.ask("POST", "/jobs", {**ONCE, "payload": {"a": "x" * 200_000}}, status=status)
