"""What clients of ``distributed-scheduler`` send, and what they are answered."""

from typing import Any

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE, Client
from tests.support import build
from tests.support.build import HOUR, MINUTE
from tocsin.domain.executions.model import ErrorKind, ResponseExcerpt

BASE = "/compat/distributed-scheduler/api"

SCHEDULE: dict[str, Any] = {
    "name": "Daily Report Agent",
    "cronExpression": "0 9 * * *",
    "agentId": "report-agent-001",
    "agentUrl": "https://example.com/api/agent",
    "httpMethod": "PUT",
    "headers": {"Authorization": "Bearer token123"},
    "payload": {"reportType": "daily", "template": "{{ name }}"},
    "retryPolicy": {
        "maxAttempts": 5,
        "backoffMultiplier": 3,
        "initialDelayMs": 1500,
        "maxDelayMs": 60_000,
    },
    "enabled": True,
}
LEAST = {name: SCHEDULE[name] for name in ("name", "cronExpression", "agentId", "agentUrl")}


async def create(client: Client, **fields: Any) -> dict[str, Any]:
    answer = await client.ask("POST", "/schedules", {**SCHEDULE, **fields}, status=201)
    assert answer["success"] is True
    made: dict[str, Any] = answer["data"]
    return made


async def test_a_schedule_is_answered_as_it_was_sent(client: Client) -> None:
    made = await create(client)
    assert made == {
        **SCHEDULE,
        "id": made["id"],
        "createdAt": "2026-01-01T00:00:00Z",
        "updatedAt": "2026-01-01T00:00:00Z",
    }
    assert await client.ask("GET", f"/schedules/{made['id']}") == {"success": True, "data": made}
    assert await client.ask("GET", "/schedules") == {"success": True, "data": [made]}


async def test_what_is_left_out_has_the_defaults_of_its_documents(client: Client) -> None:
    answer = await client.ask(
        "POST", "/schedules", {**LEAST, "payload": None, "colour": "red"}, status=201
    )
    made = answer["data"]
    assert made["httpMethod"] == "POST"
    assert made["enabled"] is True
    assert made["headers"] == {}
    assert made["payload"] is None
    assert made["retryPolicy"] == {
        "maxAttempts": 3,
        "backoffMultiplier": 2,
        "initialDelayMs": 1000,
        "maxDelayMs": 30_000,
    }


async def test_it_becomes_a_job_of_ours(gate: Guarded, client: Client) -> None:
    made = await create(client)
    job = await gate.api.get(f"/api/v1/jobs/{made['id']}", namespace=NAMESPACE)
    assert job["name"] == "daily-report-agent"
    assert job["description"] == "Daily Report Agent"
    assert job["schedule"]["cron"] == "0 9 * * *"
    assert job["schedule"]["timezone"] == "UTC"
    assert job["target"]["headers"]["X-Agent-Id"] == "report-agent-001"
    assert job["target"]["timeout"] == "30s"
    assert job["retry"]["on"] == ["connection", "dns", "tls", "protocol", "timeout", "5xx"]
    assert job["tags"] == ["distributed-scheduler"]
    assert job["metadata"] == {"agentId": "report-agent-001"}


async def test_names_need_not_be_unique(client: Client) -> None:
    first, second = await create(client), await create(client)
    assert first["name"] == second["name"]
    assert first["id"] != second["id"]


async def test_any_part_can_be_updated(client: Client) -> None:
    made = await create(client)
    path = f"/schedules/{made['id']}"
    for part in (
        {"name": "Another"},
        {"cronExpression": "*/5 * * * *"},
        {"agentId": "other"},
        {"agentUrl": "https://example.com/{{other}}"},
        {"httpMethod": "DELETE"},
        {"headers": {"X-One": "1"}},
        {"payload": {"only": ["this", {"{{": "}}"}]}},
        {"enabled": False},
        {"name": "Still off"},
        {"enabled": True},
    ):
        client.api.clock.now += MINUTE
        after = (await client.ask("PUT", path, part))["data"]
        changed = {"updatedAt": after["updatedAt"], **part}
        assert after == {**made, **changed}
        assert after["updatedAt"] != made["updatedAt"]
        made = after
    after = (await client.ask("PUT", path, {"retryPolicy": {"maxAttempts": 1}}))["data"]
    assert after["retryPolicy"] == {**made["retryPolicy"], "maxAttempts": 1}


async def test_a_schedule_that_is_not_enabled_does_not_fire(client: Client) -> None:
    made = await create(client, cronExpression="* * * * *", enabled=False)
    assert made["enabled"] is False
    client.api.clock.now += HOUR
    assert await client.api.run() == []
    await client.ask("PUT", f"/schedules/{made['id']}", {"enabled": True})
    client.api.clock.now += MINUTE
    assert len(await client.api.run()) == 1


async def test_a_deleted_schedule_is_gone(client: Client) -> None:
    made = await create(client)
    answer = await client.ask("DELETE", f"/schedules/{made['id']}")
    assert answer == {"success": True, "message": "Schedule deleted successfully"}
    for method in ("GET", "DELETE"):
        answer = await client.ask(method, f"/schedules/{made['id']}", status=404)
        assert answer["success"] is False
        assert made["id"] in answer["error"]


async def test_executions_from_the_first_call_to_the_last(client: Client) -> None:
    made = await create(client, cronExpression="* * * * *")
    path = f"/schedules/{made['id']}/executions"
    assert await client.ask("GET", path) == {"success": True, "data": []}

    client.api.clock.now += MINUTE
    [claim] = await client.api.claim()
    [running] = (await client.ask("GET", path))["data"]
    assert running == {
        "id": claim.execution.id,
        "scheduleId": made["id"],
        "fireTime": "2026-01-01T00:01:00Z",
        "status": "RUNNING",
        "attempts": 0,
        "startedAt": None,
        "completedAt": None,
        "error": None,
        "response": None,
    }

    now = client.api.clock.now
    await client.api.record(build.fail(claim, now))
    [retrying] = (await client.ask("GET", path))["data"]
    assert (retrying["status"], retrying["attempts"]) == ("RETRYING", 1)
    assert retrying["error"] == "answered 503"

    client.api.clock.now = now + 1_500
    [claim] = await client.api.claim()
    answered = ResponseExcerpt(excerpt='{"done": 7}', truncated=False)
    await client.api.record(build.succeed(claim, client.api.clock.now, response=answered))
    [ended] = (await client.ask("GET", path))["data"]
    assert (ended["status"], ended["attempts"]) == ("SUCCESS", 2)
    assert ended["startedAt"] == "2026-01-01T00:01:00Z"
    assert ended["completedAt"] == "2026-01-01T00:01:01.500Z"
    assert ended["response"] == {"done": 7}
    assert ended["error"] is None


async def test_a_failed_execution_says_why(client: Client) -> None:
    made = await create(client, cronExpression="* * * * *", retryPolicy={"maxAttempts": 1})
    client.api.clock.now += MINUTE
    [claim] = await client.api.claim()
    why = {"error_kind": ErrorKind.TIMEOUT, "http_status": None, "error": "no response within 30 s"}
    await client.api.record(build.fail(claim, client.api.clock.now, **why))
    [failed] = (await client.ask("GET", f"/schedules/{made['id']}/executions"))["data"]
    assert (failed["status"], failed["error"]) == ("FAILED", "no response within 30 s")


async def test_the_newest_executions_come_first_as_many_as_asked_for(client: Client) -> None:
    made = await create(client, cronExpression="* * * * *")
    for _ in range(3):
        client.api.clock.now += MINUTE
        await client.api.run()
    answer = await client.ask("GET", f"/schedules/{made['id']}/executions?limit=2")
    times = [one["fireTime"] for one in answer["data"]]
    assert times == ["2026-01-01T00:03:00Z", "2026-01-01T00:02:00Z"]


@pytest.mark.parametrize("place", ["", "/executions"])
async def test_what_is_not_there_is_not_found(client: Client, place: str) -> None:
    for ref in ("nothing", "019b76da-a800-7085-8499-a6bbcaf0e01d", "Not a name!"):
        answer = await client.ask("GET", f"/schedules/{ref}{place}", status=404)
        assert answer["success"] is False
    answer = await client.ask("PUT", "/schedules/nothing", {"name": "x"}, status=404)
    assert answer["success"] is False


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"name": None}, "name"),
        ({"name": 7}, "name"),
        ({"name": "x" * 256}, "name"),
        ({"cronExpression": ""}, "cronExpression"),
        ({"cronExpression": "0 0 9 * * * *"}, "cronExpression"),
        ({"cronExpression": "61 * * * *"}, "cronExpression"),
        ({"cronExpression": "0 0 31 2 *"}, "cronExpression"),
        ({"agentId": None}, "agentId"),
        ({"agentId": "a\nb"}, "agentId"),
        ({"agentUrl": "not a url"}, "agentUrl"),
        ({"httpMethod": "PATCH"}, "httpMethod"),
        ({"headers": ["a"]}, "headers"),
        ({"headers": {"X-One": 1}}, "headers.X-One"),
        ({"headers": {"Host": "other"}}, "headers.Host"),
        ({"retryPolicy": {"maxAttempts": -1}}, "retryPolicy.maxAttempts"),
        ({"retryPolicy": {"maxAttempts": 1.5}}, "retryPolicy.maxAttempts"),
        ({"retryPolicy": {"backoffMultiplier": "2"}}, "retryPolicy.backoffMultiplier"),
        ({"retryPolicy": {"initialDelayMs": -1}}, "retryPolicy.initialDelayMs"),
        ({"retryPolicy": {"maxDelayMs": 10**12}}, "retryPolicy.maxDelayMs"),
        ({"retryPolicy": "often"}, "retryPolicy"),
        ({"enabled": "yes"}, "enabled"),
    ],
)
async def test_what_is_wrong_is_named_and_changes_nothing(
    client: Client, fields: dict[str, Any], field: str
) -> None:
    made = await create(client)
    refused = [await client.ask("POST", "/schedules", {**SCHEDULE, **fields}, status=400)]
    if None not in fields.values() and "" not in fields.values():
        refused.append(await client.ask("PUT", f"/schedules/{made['id']}", fields, status=400))
    for answer in refused:
        assert answer["success"] is False
        assert answer["error"].startswith(f"{field}: ")
        assert answer["details"][0]["path"] == field.split(".")
    assert await client.ask("GET", "/schedules") == {"success": True, "data": [made]}


async def test_every_field_that_is_wrong_is_named_at_once(client: Client) -> None:
    answer = await client.ask("POST", "/schedules", {}, status=400)
    assert [one["path"] for one in answer["details"]] == [[name] for name in LEAST]


@pytest.mark.parametrize(
    "body", [b"{", b"[]", b'"text"', b"\xff", b'{"payload":' + b"[" * 900 + b"]" * 900 + b"}"]
)
async def test_what_is_no_object_is_refused(client: Client, body: bytes) -> None:
    answer = await client.ask("POST", "/schedules", content=body, status=400)
    assert answer["success"] is False
    assert "body" in answer["error"]


async def test_health(client: Client) -> None:
    answer = await client.ask("GET", "/health")
    assert answer["success"] is True
    assert answer["status"] == "healthy"
    client.api.checks[0] = type(client.api.checks[0])(name="store", ok=False)
    assert (await client.ask("GET", "/health", status=503))["status"] == "unhealthy"


async def test_six_fields_and_zero_attempts_are_accepted_as_in_the_original(client):
    schedule = {"name": "a", "agentId": "a", "agentUrl": "https://example.com"}
    schedule |= {"cronExpression": "30 0 9 * * *", "retryPolicy": {"maxAttempts": 0}}
    saved = (await client.ask("POST", "/schedules", schedule, status=201))["data"]
    assert (saved["cronExpression"], saved["retryPolicy"]["maxAttempts"]) == ("30 0 9 * * *", 1)
