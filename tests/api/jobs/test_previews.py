"""Previews of the fire times of jobs and unsaved schedules."""

from typing import Any

import pytest

from tests.api.harness import JOBS, Api, serving
from tests.support.build import DAY, MINUTE, NOW
from tests.support.store.stores import InMemory
from tocsin.domain.instant import format_instant
from tocsin.services.jobs.definitions import JobDefaults

REPORT = f"{JOBS}/report"


class TestPreview:
    async def test_a_job_preview_lists_its_next_fire_times(self, api: Api) -> None:
        schedule = {"cron": "30 1 * * *", "timezone": "Europe/Berlin"}
        await api.create(name="report", schedule=schedule)
        shown = await api.get(f"{REPORT}/preview", count=2, after="2026-03-27T12:00:00+01:00")
        assert shown == {
            "description": "At 01:30 every day, Europe/Berlin",
            "timezone": "Europe/Berlin",
            "items": [
                {
                    "fire_time": "2026-03-28T00:30:00Z",
                    "local": "2026-03-28T01:30:00+01:00",
                    "offset_changed": False,
                },
                {
                    "fire_time": "2026-03-29T00:30:00Z",
                    "local": "2026-03-29T01:30:00+01:00",
                    "offset_changed": False,
                },
            ],
            "errors": [],
        }

    async def test_a_preview_defaults_to_ten_fires_from_now(self, api: Api) -> None:
        await api.create(name="report")
        items = (await api.get(f"{REPORT}/preview"))["items"]
        assert len(items) == 10
        assert items[0]["fire_time"] == format_instant(NOW + 15 * MINUTE)

    async def test_an_unsaved_schedule_can_be_previewed(self, api: Api) -> None:
        body = {"schedule": {"cron": "0 3 * * *", "timezone": "Europe/Berlin"}, "count": 2,
                "after": "2026-03-28T12:00:00Z"}  # fmt: skip
        shown = (await api.ask("POST", "/api/v1/schedules:preview", json=body)).json()
        assert [one["offset_changed"] for one in shown["items"]] == [True, False]
        assert api.news == []

    async def test_a_one_time_schedule_shows_one_fire(self, api: Api) -> None:
        body = {"schedule": {"at": format_instant(NOW + DAY)}}
        shown = (await api.ask("POST", "/api/v1/schedules:preview", json=body)).json()
        assert len(shown["items"]) == 1
        assert shown["errors"] == []

    async def test_a_too_frequent_schedule_is_previewed_with_an_error(self) -> None:
        store = InMemory()
        body = {"schedule": {"cron": "* * * * * *"}, "count": 3}
        async with serving(store) as api:
            await api.create(name="report", schedule=body["schedule"])
        async with serving(store, defaults=JobDefaults(min_interval=MINUTE)) as api:
            shown = (await api.ask("POST", "/api/v1/schedules:preview", json=body)).json()
            assert len(shown["items"]) == 3
            found = [(one["field"], one["code"]) for one in shown["errors"]]
            assert found == [("schedule.cron", "too_often")]
            assert "TOCSIN_MIN_INTERVAL" in shown["errors"][0]["message"]
            # The job keeps what it has.
            assert (await api.get(f"{REPORT}/preview"))["errors"] == []

    @pytest.mark.parametrize(
        ("body", "problem"),
        [
            ({}, ("schedule", "required")),
            ({"schedule": {"cron": "x x"}}, ("schedule.cron", "cron_syntax")),
            ({"schedule": {"every": "1m"}, "count": 0}, ("count", "out_of_range")),
            ({"schedule": {"every": "1m"}, "count": 101}, ("count", "out_of_range")),
            ({"schedule": {"every": "1m"}, "after": "x"}, ("after", "invalid")),
            ({"schedule": {"every": "1m"}, "after": 5}, ("after", "type")),
            ({"schedule": {"every": "1m"}, "cnt": 5}, ("cnt", "unknown_field")),
        ],
    )
    async def test_an_invalid_preview_request_is_rejected(
        self, api: Api, body: Any, problem: tuple[str, str]
    ) -> None:
        found = await api.problems("POST", "/api/v1/schedules:preview", json=body)
        assert [field for field, _ in found] == [problem[0]]


async def test_a_past_time_can_be_previewed_from_before_it(api):
    body = {"schedule": {"at": "2020-06-01T00:00:00Z"}, "after": "2020-01-01T00:00:00Z"}
    assert len((await api.ask("POST", "/api/v1/schedules:preview", json=body)).json()["items"]) == 1
