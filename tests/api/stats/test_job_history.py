"""Recent executions, daily counts, test calls and reconstructed requests."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import EXECUTIONS, JOBS, Api, serving
from tests.api.job_runs import fire
from tests.support import build
from tests.support.build import DAY, MINUTE, NOW, SECOND
from tests.support.stores import InMemory
from tocsin.domain.executions.model import Attempt, ErrorKind
from tocsin.domain.instant import format_instant
from tocsin.services.stats import job_history
from tocsin.store.port import Claim

RECENT = f"{JOBS}:recent"


class TestRecent:
    async def test_recent_executions_come_newest_first_with_their_statistics(
        self, api: Api
    ) -> None:
        job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
        await fire(api, job, "sssf")
        (one,) = (await api.get(RECENT, job=job["id"]))["items"]
        assert [execution["state"] for execution in one["executions"]] == [
            "failed",
            "succeeded",
            "succeeded",
            "succeeded",
        ]
        assert one["success_ratio"] == 0.75
        assert one["duration_ms"]["p95"] is not None
        assert one["executions"][0]["fire_time"] == format_instant(NOW + 4 * MINUTE)

    async def test_recent_executions_are_limited_per_job_in_the_requested_order(
        self, api: Api
    ) -> None:
        jobs = [await api.create(schedule={"every": "1m"}) for _ in range(2)]
        await fire(api, jobs[0], "sss")
        asked = [jobs[1]["id"], jobs[0]["id"], build.job().id]
        items = (await api.get(RECENT, job=asked, count=2))["items"]
        # One that does not exist is left out.
        assert [one["job_id"] for one in items] == asked[:2]
        assert [len(one["executions"]) for one in items] == [2, 2]

    @pytest.mark.parametrize(
        ("params", "field"),
        [({"job": ["x"]}, "job.0"), ({"job": ["0" * 36], "count": 51}, "count")],
    )
    async def test_an_invalid_query_for_recent_executions_is_rejected(
        self, api: Api, params: dict[str, Any], field: str
    ) -> None:
        found = await api.problems("GET", RECENT, params=params)
        assert [one for one, _ in found] == [field]


class TestCalendar:
    async def test_calendar_days_follow_the_time_zone(self, api: Api) -> None:
        # NOW is midnight in UTC: one o'clock in Berlin, and still the day before in New York.
        job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
        await fire(api, job, "sf")
        path = f"{JOBS}/{job['id']}/calendar"
        for zone, today in (("Europe/Berlin", "2026-01-01"), ("America/New_York", "2025-12-31")):
            found = await api.get(path, days=2, timezone=zone)
            assert found["timezone"] == zone
            before, last = found["items"]
            assert last == {
                "date": today,
                "succeeded": 1,
                "failed": 1,
                "cancelled": 0,
                "skipped": 0,
                "live": 0,
                "more": False,
                "any_failed": True,
            }
            assert (before["succeeded"], before["any_failed"]) == (0, False)

    async def test_a_crowded_day_still_shows_an_early_failure(
        self, api: Api, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(job_history, "DAY_SAMPLE", 3)
        job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
        await fire(api, job, "fsss")
        (day,) = (await api.get(f"{JOBS}/{job['id']}/calendar", days=1))["items"]
        assert (day["succeeded"], day["failed"]) == (3, 0)
        assert (day["more"], day["any_failed"]) == (True, True)

    async def test_a_deleted_job_keeps_its_days(self, api: Api) -> None:
        job = await api.create(schedule={"every": "1m"})
        await fire(api, job, "s")
        await api.ask("DELETE", f"{JOBS}/{job['id']}", status=204)
        (day,) = (await api.get(f"{JOBS}/{job['id']}/calendar", days=1))["items"]
        assert day["succeeded"] == 1

    async def test_the_calendar_shows_how_far_back_history_goes(self, api: Api) -> None:
        job = await api.create()
        found = await api.get(f"{JOBS}/{job['id']}/calendar", days=84)
        assert found["history_since"] == format_instant(NOW - 30 * DAY)

    async def test_an_invalid_calendar_query_is_rejected(self, api: Api) -> None:
        job = await api.create()
        path = f"{JOBS}/{job['id']}/calendar"
        assert await api.problems("GET", path, params={"timezone": "Berlin"}) == [
            ("timezone", "invalid")
        ]
        assert [one for one, _ in await api.problems("GET", path, params={"days": 93})] == ["days"]
        await api.ask("GET", f"{JOBS}/nobody/calendar", status=404)


async def test_statistics_per_minute_are_added_up(api: Api) -> None:
    job = await api.create(schedule={"every": "1m"}, retry={"max_attempts": 1})
    await fire(api, job, "ssfsss")
    found = (await api.get("/api/v1/stats", step="5m"))["minutes"]
    assert [(one["minute"], one["succeeded"], one["failed"]) for one in found] == [
        (format_instant(NOW), 3, 1),
        (format_instant(NOW + 5 * MINUTE), 2, 0),
    ]
    assert await api.problems("GET", "/api/v1/stats", params={"step": "30s"}) == [
        ("step", "out_of_range")
    ]


TRY = f"{JOBS}:try"
DEFINITION = {
    "name": "report",
    "schedule": {"every": "15m"},
    "target": {
        "url": "https://example.com/{{ job_name }}",
        "headers": {"Authorization": "Bearer abc", "X-Api-Key": "abc", "X-Team": "ops"},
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
        assert "abc" not in str(request)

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
