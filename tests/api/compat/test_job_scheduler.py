"""What clients of ``job-scheduler`` send, and what they are answered."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE, Client
from tests.support import build
from tests.support.build import SECOND
from tocsin.domain.executions.model import ErrorKind, Reason, State

BASE = "/compat/job-scheduler/api"

JOB = {
    "schedule": "31 10-15 1 * * MON-FRI",
    "api": "https://example.com:4444/foo",
    "type": "ATLEAST_ONCE",
}
EVERY_SECOND = {**JOB, "schedule": "* * * * * *"}
REF = "019b76da-a800-7085-8499-a6bbcaf0e01d"


async def create(client: Client, job: dict[str, Any] = JOB) -> str:
    answer = await client.ask("POST", "/jobs", job, status=201)
    assert answer == {"jobId": answer["jobId"], "message": "Job created successfully"}
    return str(answer["jobId"])


async def test_a_new_job_is_listed_and_shown(client: Client) -> None:
    job_id = await create(client)
    job = {"jobId": job_id, **JOB, "createdAt": "2026-01-01T00:00:00Z"}
    assert await client.ask("GET", "/jobs") == {"jobs": [job]}
    assert await client.ask("GET", f"/jobs/{job_id}") == {
        **job,
        "updatedAt": "2026-01-01T00:00:00Z",
        "active": True,
        "stats": {"total": 0, "success": 0, "failed": 0, "avgDuration": None},
    }


async def test_it_becomes_a_job_of_ours(gate: Guarded, client: Client) -> None:
    job_id = await create(client)
    job = await gate.api.get(f"/api/v1/jobs/{job_id}", namespace=NAMESPACE)
    assert job["target"] == {
        "url": JOB["api"],
        "method": "POST",
        "headers": {},
        "body": {},
        "timeout": "30s",
        "redirects": 0,
    }
    assert job["next_fire_at"] == "2026-01-01T01:10:31Z"
    # Three retries, a second apart, whatever went wrong.
    retry = {name: job["retry"][name] for name in ("max_attempts", "initial", "factor", "jitter")}
    assert retry == {"max_attempts": 4, "initial": "1s", "factor": 1.0, "jitter": 0.0}


async def test_a_job_is_updated(client: Client) -> None:
    job_id = await create(client)
    after = {**JOB, "schedule": "0 */5 * * * *", "api": "https://example.com/bar?{{x}}"}
    client.api.clock.now += SECOND
    answer = await client.ask("PUT", f"/jobs/{job_id}", after)
    assert answer == {"message": "Job updated successfully"}
    shown = await client.ask("GET", f"/jobs/{job_id}")
    assert {name: shown[name] for name in JOB} == after
    assert shown["updatedAt"] == "2026-01-01T00:00:01Z"


async def test_executions_and_their_figures(client: Client) -> None:
    job_id = await create(client, EVERY_SECOND)
    client.api.clock.now += SECOND
    [first] = await client.api.claim()
    [pending] = (await client.ask("GET", f"/jobs/{job_id}/executions"))["executions"]
    assert pending == {
        "executionId": first.execution.id,
        "scheduledTime": "2026-01-01T00:00:01Z",
        "executedTime": None,
        "status": "PENDING",
        "httpStatus": None,
        "duration": None,
        "errorMessage": None,
        "retryCount": 0,
    }
    late = client.api.clock.now + 40
    await client.api.record(build.succeed(first, late, duration_ms=100.0))

    client.api.clock.now += SECOND
    failure = {"http_status": 404, "error": "answered 404", "duration_ms": 20.0}
    [second] = await client.api.claim()
    for number in range(1, 5):
        await client.api.record(build.fail(second, client.api.clock.now, **failure))
        if number < 4:
            client.api.clock.now += SECOND
            [second] = [
                one for one in await client.api.claim() if one.execution.id == second.execution.id
            ]

    answer = await client.ask("GET", f"/jobs/{job_id}/executions")
    assert answer["jobId"] == job_id
    by_id = {one["executionId"]: one for one in answer["executions"]}
    assert by_id[first.execution.id] == {
        **pending,
        "executedTime": "2026-01-01T00:00:01.040Z",
        "status": "SUCCESS",
        "httpStatus": 200,
        "duration": 100,
    }
    assert by_id[second.execution.id] == {
        "executionId": second.execution.id,
        "scheduledTime": "2026-01-01T00:00:02Z",
        "executedTime": "2026-01-01T00:00:02Z",
        "status": "FAILED",
        "httpStatus": 404,
        "duration": 3_020,
        "errorMessage": "answered 404",
        "retryCount": 3,
    }
    stats = (await client.ask("GET", f"/jobs/{job_id}"))["stats"]
    assert (stats["success"], stats["failed"], stats["avgDuration"]) == (1, 1, 1_560)


async def test_the_executions_of_all_jobs_are_listed_newest_first(client: Client) -> None:
    ids = [await create(client, EVERY_SECOND), await create(client, EVERY_SECOND)]
    for _ in range(2):
        client.api.clock.now += SECOND
        await client.api.run()
    found = (await client.ask("GET", "/executions"))["executions"]
    assert len(found) == 4
    assert {one["jobId"] for one in found} == set(ids)
    assert found[0]["scheduledTime"] == "2026-01-01T00:00:02Z"
    assert (await client.ask("GET", "/executions?limit=3"))["executions"] == found[:3]
    assert len((await client.ask("GET", f"/jobs/{ids[0]}/executions"))["executions"]) == 2


async def test_metrics(client: Client) -> None:
    job_id = await create(client, EVERY_SECOND)
    for late in (10, 30):
        client.api.clock.now += SECOND
        [claim] = await client.api.claim()
        await client.api.record(build.succeed(claim, client.api.clock.now + late))
    client.api.clock.now += SECOND
    await client.api.claim()
    assert await client.ask("GET", "/metrics") == {
        "scheduler": {
            "isRunning": True,
            "activeJobs": 1,
            "activeExecutions": 1,
            "totalExecutions": 2,
            "averageDrift": 20,
        },
        "jobs": [
            {
                "jobId": job_id,
                "schedule": "* * * * * *",
                "nextExecution": "2026-01-01T00:00:04Z",
            }
        ],
    }


async def test_health(client: Client) -> None:
    answer = await client.ask("GET", "/health")
    assert answer == {"status": "healthy", "timestamp": "2026-01-01T00:00:00Z"}


@pytest.mark.parametrize(
    ("method", "path"),
    [("GET", f"/jobs/{REF}"), ("PUT", f"/jobs/{REF}"), ("GET", f"/jobs/{REF}/executions")],
)
async def test_what_is_not_there_is_not_found(client: Client, method: str, path: str) -> None:
    body = JOB if method == "PUT" else None
    assert list(await client.ask(method, path, body, status=404)) == ["error"]


@pytest.mark.slow(except_for=["fields5-api"])
@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"schedule": None}, "schedule"),
        ({"schedule": "*/5 * * * *"}, "schedule"),
        ({"schedule": "99 * * * * *"}, "schedule"),
        ({"schedule": 5}, "schedule"),
        ({"api": ""}, "api"),
        ({"api": "ftp://example.com"}, "api"),
        ({"type": "ATMOST_ONCE"}, "type"),
        ({"type": None}, "type"),
    ],
)
async def test_what_is_wrong_is_named_and_changes_nothing(
    client: Client, fields: dict[str, Any], field: str
) -> None:
    job_id = await create(client)
    before = await client.ask("GET", f"/jobs/{job_id}")
    for method, path in (("POST", "/jobs"), ("PUT", f"/jobs/{job_id}")):
        answer = await client.ask(method, path, {**JOB, **fields}, status=400)
        assert list(answer) == ["error"]
        assert answer["error"].startswith(f"{field}: ")
    assert await client.ask("GET", f"/jobs/{job_id}") == before
    assert len((await client.ask("GET", "/jobs"))["jobs"]) == 1


async def test_a_call_without_an_answer_has_no_status(client: Client) -> None:
    job_id = await create(client, EVERY_SECOND)
    client.api.clock.now += SECOND
    [claim] = await client.api.claim()
    why = {"error_kind": ErrorKind.CONNECTION, "http_status": None, "error": "refused"}
    await client.api.record(build.fail(claim, client.api.clock.now, **why))
    [found] = (await client.ask("GET", f"/jobs/{job_id}/executions"))["executions"]
    assert (found["status"], found["httpStatus"], found["errorMessage"]) == (
        "PENDING",
        None,
        "refused",
    )


@pytest.mark.parametrize(
    ("gate", "factor", "days"),
    [({}, 1, ["01-02", "01-07"]), ({"strict": True}, 2, ["02-13", "05-13"])],
    indirect=["gate"],
)
async def test_strict_mode_backs_off_and_matches_both_day_fields(client, factor, days):
    job_id = await create(client, {**JOB, "schedule": "0 0 0 13 * FRI"})
    for cron, day in zip(("0 0 0 13 * FRI", "* * * 13 * WED"), days, strict=True):
        assert (await client.ask("GET", f"/jobs/{job_id}"))["schedule"] == cron
        job = await client.api.get(f"/api/v1/jobs/{job_id}", namespace=NAMESPACE)
        assert (job["next_fire_at"], job["retry"]["factor"]) == (f"2026-{day}T00:00:00Z", factor)
        await client.ask("PUT", f"/jobs/{job_id}", {**JOB, "schedule": "* * * 13 * WED"})
    await client.ask("POST", "/jobs", {**JOB, "schedule": "0 0 25 13 * FRI"}, status=400)


async def test_a_fire_that_an_edit_cancels_is_not_a_failure(client):
    job_id = await create(client, EVERY_SECOND)
    client.api.clock.now += SECOND
    await client.api.run()
    client.api.clock.now += SECOND
    [claim] = await client.api.claim()
    # What a node records for a fire that it claimed ahead of the edit.
    ended = {"state": State.CANCELLED, "reason": Reason.CHANGED, "attempts": ()}
    await client.api.record(replace(build.succeed(claim, client.api.clock.now), **ended))
    stored = await client.api.get("/api/v1/executions", namespace=NAMESPACE)
    assert [one["reason"] for one in stored["items"]] == ["changed", None]
    listed = (await client.ask("GET", "/executions?limit=1"))["executions"]
    assert [one["status"] for one in listed] == ["SUCCESS"]
    stats = (await client.ask("GET", f"/jobs/{job_id}"))["stats"]
    assert (stats["total"], stats["failed"]) == (1, 0)
