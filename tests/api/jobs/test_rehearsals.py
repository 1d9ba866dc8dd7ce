"""Rehearsing the coming year before jobs are saved."""

from typing import Any

import pytest

from tests.api.harness import JOB, JOBS, Api, serving
from tests.support import build
from tests.support.build import DAY, HOUR, NOW
from tests.support.processes.workers import workers_in_this_process
from tests.support.store.stores import InMemory
from tocsin.domain.instant import format_instant

REHEARSE = f"{JOBS}:rehearse"


def named(name: str, cron: str, **fields: Any) -> dict[str, Any]:
    return {**JOB, "name": name, "schedule": {"cron": cron}, **fields}


async def rehearse(api: Api, *jobs: Any, **times: Any) -> dict[str, Any]:
    answer = await api.ask("POST", REHEARSE, json={"jobs": jobs, **times})
    told: dict[str, Any] = answer.json()
    return told


async def test_a_change_is_described_by_its_fires_and_nothing_is_stored(api: Api) -> None:
    await api.ask("PUT", f"{JOBS}/report", status=201, json=named("report", "0 9 * * MON"))
    told = await rehearse(api, named("report", "0 10 * * MON"), named("fresh", "0 0 1 1 *"))
    assert told["since"] == format_instant(NOW)
    assert told["until"] == format_instant(NOW + 365 * DAY)
    assert told["jobs"] == {"new": 1, "gone": 0, "changed": 1, "unchanged": 0}
    assert [(one["kind"], one["text"]) for one in told["findings"]] == [
        ("moved", "report moves every Monday from 09:00 to 10:00: 52 runs (UTC)"),
        ("new", "fresh is new, with 1 run: at 00:00 on the 1st of January, UTC"),
    ]
    assert api.changes() == ["created"]
    assert (await api.get(f"{JOBS}/report"))["version"] == 1


async def test_crowds_are_counted_with_all_jobs_that_call_the_same_host(api: Api) -> None:
    others = [named(f"job-{number}", "0 0 1 * *") for number in range(120)]
    elsewhere = named("elsewhere", "0 0 1 * *", target={"url": "https://example.com.test/"})
    paused = named("paused", "0 0 1 * *")
    await api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": [*others, elsewhere, paused]})
    await api.ask("POST", f"{JOBS}/paused/pause")
    told = await rehearse(api, named("one-more", "0 0 1 7 *"))
    (crowd,) = [one for one in told["findings"] if one["kind"] == "crowd"]
    assert (crowd["fires"], crowd["job_count"], crowd["host"]) == (121, 121, "example.com")
    assert (crowd["at"], crowd["by_change"]) == ("2026-07-01T00:00:00Z", True)
    assert len(crowd["jobs"]) == 20
    assert not [
        one
        for one in (await rehearse(api, named("one-more", "0 0 1 7 *"), crowd=122))["findings"]
        if one["kind"] == "crowd"
    ]


async def test_a_job_that_took_longer_than_its_new_interval_is_reported(api: Api) -> None:
    await api.create(name="import", schedule={"every": "1h"})
    api.clock.now += HOUR
    (claim,) = await api.claim()
    api.clock.now += 600_000
    await api.record(build.succeed(claim, api.clock.now - 600_000, duration_ms=600_000))
    told = await rehearse(
        api, {**JOB, "overlap": "allow", "name": "import", "schedule": {"every": "5m"}}
    )
    assert told["findings"][-1]["text"] == (
        "import took 10 minutes, and the next run may start after 5 minutes: both run at the same "
        "time"
    )


async def test_the_time_can_be_chosen(api: Api) -> None:
    since, until = format_instant(NOW + 10 * DAY), format_instant(NOW + 11 * DAY)
    told = await rehearse(api, named("a", "0 * * * *"), since=since, until=until)
    assert (told["since"], told["until"], told["fires"]["after"]) == (since, until, 24)


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ([], ""),
        ({}, "jobs"),
        ({"jobs": []}, "jobs"),
        ({"jobs": [JOB]}, "jobs.0.name"),
        ({"jobs": [named("a", "x")]}, "jobs.0.schedule.cron"),
        ({"jobs": [named("a", "@daily"), 7]}, "jobs.1"),
        ({"jobs": [named("a", "@daily")] * 1_001}, "jobs"),
        ({"jobs": [named("a", "@daily")], "since": "soon"}, "since"),
        ({"jobs": [named("a", "@daily")], "until": format_instant(NOW - HOUR)}, "until"),
        ({"jobs": [named("a", "@daily")], "until": format_instant(NOW + 367 * DAY)}, "until"),
        ({"jobs": [named("a", "@daily")], "since": "9999-12-31T00:00:00Z"}, "until"),
        ({"jobs": [named("a", "@daily")], "crowd": 0}, "crowd"),
        ({"jobs": [named("a", "@daily")], "untill": None}, "untill"),
    ],
)
async def test_an_invalid_rehearsal_names_the_field(api: Api, body: Any, field: str) -> None:
    found = await api.problems("POST", REHEARSE, json=body)
    assert found[0][0] == field


async def test_a_job_that_fires_no_more_is_reported_as_put_would_leave_it() -> None:
    async with serving(InMemory()) as api:
        soon = format_instant(NOW + HOUR)
        await api.create(name="once", schedule={"at": soon})
        api.clock.now += 2 * HOUR
        await api.run()
        told = await rehearse(api, named("once", "0 9 * * *"))
        assert told["findings"][0]["text"] == (
            "once runs again, with 365 runs: at 09:00 every day, UTC"
        )


async def test_the_year_of_all_jobs_says_how_many_it_left_out(
    api: Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tocsin.services.stats.timeline.MAX_JOBS", 100)
    jobs = [named(f"job-{number}", "0 0 1 7 *") for number in range(103)]
    await api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": jobs})
    with workers_in_this_process(api.context.services.workers):
        told = await api.get("/api/v1/timeline/year")
    assert (told["fires"], told["left_out"]) == ({"before": 100, "after": 100}, 3)
    assert [(one["kind"], one["by_change"]) for one in told["findings"]] == [("crowd", False)]
