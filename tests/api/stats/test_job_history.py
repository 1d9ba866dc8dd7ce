"""Recent executions and daily counts."""

from typing import Any

import pytest

from tests.api.harness import JOBS, Api
from tests.api.job_runs import fire
from tests.support import build
from tests.support.build import DAY, MINUTE, NOW
from tocsin.domain.instant import format_instant
from tocsin.services.stats import job_history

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


async def test_a_jobs_own_retention_limits_its_history(api):
    job = await api.create(retention="2d")
    assert await api.context.services.insights.history_limits(job["id"]) == (NOW - 2 * DAY,) * 2
