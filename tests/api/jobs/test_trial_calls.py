"""Test calls, and the reconstructed requests of executions."""

import asyncio
from dataclasses import replace

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import EXECUTIONS, JOBS, Api, serving
from tests.api.job_runs import fire
from tests.support import build
from tests.support.build import NOW, SECOND
from tests.support.store.stores import InMemory
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.store.port import Claim

TRY = f"{JOBS}:try"
DEFINITION = {
    "name": "report",
    "schedule": {"every": "15m"},
    "target": {
        "url": "https://example.com/{{ job_name }}",
        "headers": {"Authorization": "Bearer hunter2", "X-Api-Key": "hunter2", "X-Team": "ops"},
        "body": {"attempt": "{{ attempt }}"},
        "timeout": "5m",
    },
}


class TestTrial:
    async def test_a_test_call_is_sent_and_stores_nothing(self) -> None:
        failed = build.failed_attempt(error_kind=ErrorKind.TIMEOUT)
        async with serving(InMemory(), attempt=failed) as api:
            found = (await api.ask("POST", TRY, json=DEFINITION)).json()
            assert found["attempt"]["error_kind"] == "timeout"
            (claim,) = api.tried
            assert claim.job.name == "report"
            # A page waits for it: not as long as a job may.
            assert claim.job.spec.target.timeout == 30 * SECOND  # type: ignore[union-attr]
            assert (await api.get(JOBS))["items"] == []
            assert (await api.get(EXECUTIONS))["items"] == []
            assert api.news == []

    async def test_the_request_is_shown_without_its_secrets(self) -> None:
        async with serving(InMemory(), attempt=build.attempt()) as api:
            request = (await api.ask("POST", TRY, json=DEFINITION)).json()["request"]
        assert (request["method"], request["url"]) == ("POST", "https://example.com/report")
        assert request["body"] == '{"attempt":"1"}'
        headers = {one["name"]: one["value"] for one in request["headers"]}
        assert headers["X-Team"] == "ops"
        assert headers["Authorization"] == "Bearer ••••••"
        assert headers["X-Api-Key"] == "••••••"
        assert headers["Tocsin-Job-Name"] == "report"
        assert "hunter2" not in str(request)

    async def test_an_invalid_definition_is_not_called(self) -> None:
        async with serving(InMemory(), attempt=build.attempt()) as api:
            wrong = DEFINITION | {"schedule": {"cron": "61 * * * *"}}
            found = await api.problems("POST", TRY, json=wrong)
            assert [field for field, _ in found] == ["schedule.cron"]
            assert api.tried == []

    async def test_a_node_without_a_lease_calls_nothing(self) -> None:
        async with serving(InMemory(), attempt=None) as api:
            answer = await api.ask("POST", TRY, status=409, json=DEFINITION)
            assert answer.json()["code"] == "not_ready"

    async def test_concurrent_test_calls_are_limited(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("tocsin.services.jobs.trial_calls.MAX_TRIALS", 0)
        async with serving(InMemory(), attempt=build.attempt()) as api:
            answer = await api.ask("POST", TRY, status=409, json=DEFINITION)
            assert answer.json()["code"] == "too_many_trials"
            assert api.tried == []

    async def test_one_key_cannot_take_every_test_call_slot(self) -> None:
        async with guarded(InMemory(), attempt=build.attempt()) as gate:
            answered = asyncio.Event()
            call = gate.api.context.services.trials._call

            async def hang(claim: Claim) -> Attempt | None:
                await call(claim)
                await answered.wait()
                return build.attempt()

            gate.api.context.services.trials._call = hang
            greedy = await gate.of(role="editor")
            trials = [asyncio.create_task(greedy.post(TRY, json=DEFINITION)) for _ in range(2)]
            while len(gate.api.tried) < 2:
                await asyncio.sleep(0)
            refused = await greedy.post(TRY, json=DEFINITION)
            assert (refused.status_code, refused.json()["code"]) == (409, "too_many_trials")
            assert "2 with this key" in refused.json()["detail"]
            other = await gate.of(role="editor")
            trials.append(asyncio.create_task(other.post(TRY, json=DEFINITION)))
            while len(gate.api.tried) < 3:
                await asyncio.sleep(0)
            answered.set()
            answers = [await one for one in trials]
            assert [one.status_code for one in answers] == [200] * 3
            assert (await greedy.post(TRY, json=DEFINITION)).status_code == 200

    async def test_a_log_target_has_no_request(self) -> None:
        async with serving(InMemory(), attempt=build.attempt()) as api:
            line = {"schedule": {"every": "1h"}, "target": {"log": "hello"}}
            assert (await api.ask("POST", TRY, json=line)).json()["request"] is None


class TestSent:
    async def test_the_request_of_an_execution_is_reconstructed(self, api: Api) -> None:
        job = await api.create(schedule={"every": "1m"}, target=DEFINITION["target"])
        await fire(api, job, "s")
        (ran,) = (await api.get(EXECUTIONS))["items"]
        found = await api.get(f"{EXECUTIONS}/{ran['id']}/request")
        assert found["current"] is True
        headers = {one["name"]: one["value"] for one in found["request"]["headers"]}
        assert headers["webhook-id"] == ran["id"]
        assert headers["Tocsin-Fire-Time"] == ran["fire_time"]
        trace = ran["id"].replace("-", "")
        assert headers["traceparent"] == f"00-{trace}-…-00"

    async def test_the_request_shows_that_the_job_was_changed_since(self, api: Api) -> None:
        job = await api.create(schedule={"every": "1m"})
        await fire(api, job, "s")
        (ran,) = (await api.get(EXECUTIONS))["items"]
        change = {"target": {"url": "https://example.com/other"}}
        await api.ask("PATCH", f"{JOBS}/{job['id']}", json=change)
        found = await api.get(f"{EXECUTIONS}/{ran['id']}/request")
        assert found["current"] is False
        assert found["request"]["url"] == "https://example.com/other"

    async def test_the_request_shows_the_body_of_a_trigger(self, api: Api) -> None:
        job = await api.create(schedule={"every": "1d"}, target=DEFINITION["target"])
        asked = await api.ask(
            "POST", f"{JOBS}/{job['id']}/trigger", status=202, json={"body": {"by": "hand"}}
        )
        found = await api.get(f"{EXECUTIONS}/{asked.json()['id']}/request")
        assert found["request"]["body"] == '{"by":"hand"}'

    async def test_a_deleted_job_has_no_request_to_show(self, api: Api) -> None:
        job = await api.create(schedule={"every": "1m"})
        await fire(api, job, "s")
        (ran,) = (await api.get(EXECUTIONS))["items"]
        await api.ask("DELETE", f"{JOBS}/{job['id']}", status=204)
        await api.ask("GET", f"{EXECUTIONS}/{ran['id']}/request", status=404)


def test_binary_content_is_not_shown_as_text() -> None:
    from tocsin.delivery.preview import preview_request
    from tocsin.domain.targets.http import BodyKind, HttpTarget

    target = HttpTarget(url="https://example.com", body_kind=BodyKind.BASE64, body="/w==")
    job = build.job()
    job = replace(job, spec=replace(job.spec, target=target))
    shown = preview_request(job, build.execution(job), 1, NOW)
    assert shown is not None
    assert shown.body == "(1 bytes that are not text)"


async def test_the_request_of_an_execution_is_that_of_its_last_attempt(api):
    await api.create(name="job", target={"url": "https://example.com/{{ attempt }}"})
    run = (await api.ask("POST", f"{JOBS}/job/trigger", status=202)).json()
    for ok in (False, True):
        await api.run(ok=ok)
        api.clock.now += 60_000
    assert (await api.get(f"{EXECUTIONS}/{run['id']}/request"))["request"][
        "url"
    ] == "https://example.com/2"
