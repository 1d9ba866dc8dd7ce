"""The list of a job's periods, and the grid of its chain."""

import pytest

from tests.api.dependencies.driver import short
from tests.api.harness import JOBS
from tests.api.periods.chain import NIGHTLY, ONCE, chain, local, run_night, site, states

__all__ = ["chain", "local", "site"]


async def read_pages(site, path, **query):
    pages = [await site.api.get(path, **query)]
    while cursor := pages[-1]["next_cursor"]:
        pages.append(await site.api.get(path, **query, cursor=cursor))
    return pages


def cells(grid):
    return {row["name"]: [cell and cell["reason"] for cell in row["cells"]] for row in grid["rows"]}


async def test_periods_are_listed_newest_first_and_can_be_filtered(chain):
    failed, blocked, done = await states(chain, "purge")
    assert (failed, blocked, done) == (
        ("14T01:00", "open", "failed"),
        ("13T01:00", "open", "upstream"),
        ("12T01:00", "done", "succeeded"),
    )
    assert await states(chain, "purge", state="open") == [failed, blocked]
    assert await states(chain, "purge", state=["done", "waived"]) == [done]
    assert await states(chain, "purge", state="in_progress") == []
    assert await states(chain, "purge", to="2027-01-13") == [blocked, done]
    assert await states(chain, "purge", **{"from": "2027-01-13T01:00"}) == [failed, blocked]
    assert await states(chain, "purge", **{"from": "2027-01-13T01:01"}, to="2030-01-01") == [failed]
    assert await states(chain, "purge", **{"from": "2030-01-01"}) == []

    period = (await chain.api.get(f"{JOBS}/purge/periods"))["items"][1]
    assert period["description"] == "Its run gave up waiting for dump. No call was made."
    assert [run["id"] for run in period["executions"]] == [(await chain.runs("purge"))[1]["id"]]


async def test_pages_have_each_period_once_although_several_share_a_time(site):
    await site.job("dump", NIGHTLY, params={"who": {"default": "all"}}, **ONCE)
    for day in (12, 13):
        await run_night(site, day, failing="dump")
    named = {"fire_time": "2027-01-13"}
    for body in ({}, {}, named | {"params": {"who": "a"}}, named | {"params": {"who": "b"}}):
        await site.api.ask("POST", f"{JOBS}/dump/trigger", status=202, json=body)
        site.api.clock.now += 1
    path = f"{JOBS}/dump/periods"
    whole = (await site.api.get(path))["items"]
    assert [bool(period["trigger_id"]) for period in whole] == [True] * 2 + [False] * 4
    assert sorted(period["params"]["who"] for period in whole if period["custom"]) == ["a", "b"]
    for query in ({"limit": 1}, {"limit": 3}, {"limit": 1, "state": ["open", "in_progress"]}):
        pages = await read_pages(site, path, **query)
        assert [period for page in pages for period in page["items"]] == whole


async def test_a_range_is_in_the_time_zone_of_the_job_and_has_periods_without_runs(local):
    await local.api.create(name="dump", schedule={"cron": NIGHTLY, "timezone": "Asia/Tokyo"})
    await local.api.ask("POST", f"{JOBS}/dump/pause")
    await local.go("15T12:00")
    found = await local.api.get(f"{JOBS}/dump/periods", to="2027-01-13", **{"from": "2027-01-13"})
    (period,) = found["items"]
    assert (found["timezone"], period["fire_time"]) == ("Asia/Tokyo", "2027-01-12T16:00:00Z")
    assert (period["state"], period["executions"]) == ("dropped", [])


@pytest.mark.slow
async def test_the_grid_is_the_same_from_each_job_and_pages_backwards(chain):
    for job in ("dump", "purge", "mail"):
        grid = await chain.api.get(f"{JOBS}/{job}/periods:grid")
        assert list(cells(grid).items()) == [
            ("dump", ["succeeded", "failed", "succeeded"]),
            ("purge", ["succeeded", "upstream", "failed"]),
            ("mail", ["succeeded", "upstream", "upstream"]),
        ]
    dump, purge, mail = grid["rows"]
    assert [row["parents"] for row in (dump, purge, mail)] == [[], [dump["id"]], [purge["id"]]]
    pages = await read_pages(chain, f"{JOBS}/purge/periods:grid", limit=2)
    assert [[short(column["fire_time"]) for column in page["columns"]] for page in pages] == [
        ["13T01:00", "14T01:00"],
        ["12T01:00"],
    ]


async def test_the_grid_shows_a_missing_period_of_a_parent_if_a_child_needs_it(local):
    await local.job("dump", "0 1 * * 1")  # Its last Monday was before its creation.
    await local.job("purge", NIGHTLY, after=["dump"], wait="1h")
    await run_night(local, 12)
    grid = await local.api.get(f"{JOBS}/purge/periods:grid")
    assert cells(grid) == {"dump": ["before_creation"], "purge": ["upstream"]}


async def test_the_grid_has_monitors_and_leaves_out_distant_jobs(local, monkeypatch):
    await local.monitor("feed", schedule={"cron": NIGHTLY})
    await local.job("load", after=[{"monitor": "feed"}])
    await local.job("report", after=["load"])
    await local.go("12T01:00")
    assert await local.report("feed") == ["load"]
    grid = await local.api.get(f"{JOBS}/load/periods:grid")
    assert cells(grid) == {"feed": ["succeeded"], "load": ["running"], "report": ["waiting"]}
    assert (grid["rows"][0]["kind"], grid["more_jobs"]) == ("monitor", False)
    monkeypatch.setattr("tocsin.domain.periods.grid.MAX_ROWS", 2)
    grid = await local.api.get(f"{JOBS}/report/periods:grid")
    assert (list(cells(grid)), grid["more_jobs"]) == (["load", "report"], True)


@pytest.mark.parametrize(
    ("route", "query", "field"),
    [
        ("periods", {"state": "late"}, "state.0"),
        ("periods", {"from": "yesterday"}, "from"),
        ("periods", {"to": "2027-02-30"}, "to"),
        ("periods", {"from": "2027-01-10", "to": "2027-01-09"}, "to"),
        ("periods", {"limit": 0}, "limit"),
        ("periods", {"limit": 1_001}, "limit"),
        ("periods", {"cursor": "WyJrZXlzIiwxLCJhIl0"}, "cursor"),
        ("periods:grid", {"limit": 201}, "limit"),
        ("periods:grid", {"cursor": "!"}, "cursor"),
    ],
)
async def test_an_invalid_query_names_its_parameter(local, route, query, field):
    await local.job("dump", NIGHTLY)
    problems = await local.api.problems("GET", f"{JOBS}/dump/{route}", params=query)
    assert [name for name, _ in problems] == [field]
