"""The reliability routes: periods, rankings, who sees what, and CSV."""

import csv
import io
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.api.access.callers import Guarded, guarded
from tests.api.harness import serving
from tests.api.reliability.world import World
from tests.support import build
from tests.support.build import DAY, HOUR, NOW
from tests.support.store.stores import InMemory
from tocsin.domain.executions.retry_policy import RetryPolicy

URL = "/api/v1/reliability"
WEEK = {"from": "2026-01-05", "to": "2026-01-08"}
RISKY = ("=1+1", "+x", "-x", "@x", "007", "1e5", "mar-1", "true", "a;=1+1")


@pytest.fixture
async def site() -> AsyncIterator[Guarded]:
    """Four good days, then three in which `sync` fails and all calls are slower, then nothing."""
    world = World(InMemory())
    daily: dict[str, Any] = {"schedule": build.every(DAY), "retry": RetryPolicy(max_attempts=1)}
    await world.join()
    await world.add(
        build.job("sync", tags=("billing",), **daily),
        build.job("mail", tags=("growth",), **daily),
        build.job("007", tags=RISKY, **daily),
        build.job("ledger", namespace="payments", tags=("billing",), **daily),
        build.job("once", build.at(NOW + 4 * DAY), tags=("growth",)),
    )
    await world.desk.monitor("backup", tags=("growth",))
    await world.desk.succeed("backup")
    for day in range(7):
        await world.maintain()
        await world.run(failing=("sync",) * (day > 4), duration_ms=900.0 if day > 3 else 100.0)
        world.desk.clock.pass_by(NOW + (day + 1) * DAY - HOUR * (day == 6) - world.now)
        await world.desk.step()
    async with guarded(world.store) as made:
        made.api.clock.now = world.now
        yield made


def names(rows: list[Any]) -> list[str]:
    return [row["name"] for row in rows]


@pytest.mark.slow
async def test_a_report_ranks_compares_and_marks_days_without_data(site: Guarded) -> None:
    report = await site.api.get(URL, **WEEK, limit=2)
    assert report["previous_period"] == {"from": "2026-01-01", "to": "2026-01-04"}
    assert (report["current"]["success_rate"], report["previous"]["success_rate"]) == (0.8, 1)
    assert report["change"]["success_rate"] == pytest.approx(-0.2)
    assert [day["figures"] is None for day in report["days"]] == [False, False, False, True]
    assert names(report["worst"]) == ["sync"]
    assert names(report["slower"]) == ["007", "mail"]  # `sync` succeeded too rarely to tell.
    assert (names(report["rows"]), report["row_count"]) == (["sync", "007"], 4)
    (monitor,) = (await site.api.get(URL, **WEEK, monitor="backup"))["rows"]
    assert monitor["history"] == [1, 1, 1, None]


@pytest.mark.slow(except_for=["params3-2026-01-07 2026-01-07-2026-01-06 2026-01-06"])
@pytest.mark.parametrize(
    ("params", "period", "previous"),
    [
        ({}, "2025-12-09 2026-01-07", "2025-11-09 2025-12-08"),
        ({"month": "last"}, "2025-12-01 2025-12-31", "2025-11-01 2025-11-30"),
        ({"month": "2024-03"}, "2024-03-01 2024-03-31", "2024-02-01 2024-02-29"),
        ({"from": "2026-01-07"}, "2026-01-07 2026-01-07", "2026-01-06 2026-01-06"),
    ],
)
async def test_periods(site: Guarded, params: dict[str, str], period: str, previous: str) -> None:
    report = await site.api.get(URL, **params)
    assert " ".join(report["period"].values()) == period
    assert " ".join(report["previous_period"].values()) == previous


async def test_errors_name_the_parameter(site: Guarded) -> None:
    for params, problem in (
        ({"month": "2026-13"}, ("month", "format")),
        ({"to": "2026-02-30"}, ("to", "format")),
        ({"month": "2026-01", "to": "2026-01-02"}, ("month", "conflict")),
        ({"from": "2026-01-03", "to": "2026-01-02"}, ("from", "range")),
        ({"from": "2020-01-01"}, ("from", "range")),
        ({"job": "sync", "monitor": "backup"}, ("monitor", "conflict")),
        ({"job": "once"}, ("job", "one_off")),
    ):
        assert await site.api.problems("GET", URL, params=params) == [problem]


async def test_limited_keys_see_only_their_own(site: Guarded) -> None:
    payments = await site.of(namespace="payments")
    growth = await site.of(namespace="default", tags=["growth"])
    report = (await payments.get(URL)).json()
    assert (names(report["rows"]), report["current"]["incidents"]) == (["ledger"], 0)
    report = (await growth.get(URL)).json()
    assert names(report["rows"]) == ["One-off jobs (growth)", "mail"]
    assert (report["current"]["failed"], report["current"]["incidents"]) == (0, 0)
    assert names((await growth.get(URL, params={"by": "tag"})).json()["rows"]) == ["growth"]
    assert (await growth.get(URL, params={"tag": "billing"})).json()["current"] is None
    for client in (payments, growth):
        for url in (URL, f"{URL}.csv"):
            assert "sync" not in (await client.get(url)).text
            assert (await client.get(url, params={"job": "sync"})).status_code == 404
            assert (await client.get(url, params={"all_namespaces": True})).status_code == 403
    everything = await site.api.get(URL, all_namespaces=True, tag="billing", by="job")
    assert [(row["namespace"], row["name"]) for row in everything["rows"]] == [
        ("default", "sync"),
        ("payments", "ledger"),
    ]


async def test_names_stay_text_in_a_spreadsheet(site: Guarded) -> None:
    async def table(by: str) -> list[dict[str, str]]:
        response = await site.api.ask("GET", f"{URL}.csv", params={**WEEK, "by": by})
        assert response.headers["content-type"] == "text/csv; charset=utf-8"
        return list(csv.DictReader(io.StringIO(response.content.decode("utf-8-sig"))))

    tags = {row["name"] for row in await table("tag")}
    assert tags == {"billing", "growth", "a;'=1+1", *(f"'{tag}" for tag in RISKY[:-1])}
    sync, risky, *_ = await table("job")
    assert (sync["name"], risky["name"], risky["tags"][:2]) == ("sync", "'007", "'=")
    assert (sync["success_rate"], sync["change_success_rate"]) == ("0.333333", "-0.666667")
    assert [day["succeeded"] for day in await table("day")] == ["4", "2", "2", ""]


@pytest.mark.parametrize(
    ("query", "status"),
    [
        ("from=2025-01-01&to=2026-03-06", 200),
        ("from=2025-01-01&to=2026-03-07", 422),
        ("month=last&from=2025-01-01", 422),
    ],
)
async def test_a_period_is_either_a_month_or_up_to_430_days(query, status):
    async with serving(InMemory()) as api:
        await api.ask("GET", f"/api/v1/reliability?{query}", status=status)
