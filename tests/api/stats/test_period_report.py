"""Who may read what of the period report, and which ranges it takes."""

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import JOBS

REPORT = "/api/v1/timeline/report"


async def test_a_key_that_is_limited_to_tags_counts_only_what_it_may_see(store):
    async with guarded(store) as server:
        api = server.api
        for name in ("mine", "theirs"):
            await api.create(name=name, tags=[name], schedule={"every": "10m"})
            await api.ask("POST", f"{JOBS}/{name}/pause", json={"note": f"note of {name}"})
            monitor = {"name": f"{name}-watch", "tags": [name], "schedule": {"cron": "5 * * * *"}}
            await api.ask("POST", "/api/v1/monitors", status=201, json=monitor)
        api.clock.now += 3_600_001
        limited = await server.of(role="viewer", tags=["mine"])
        found = await limited.get(REPORT, params={"all": True})
        assert (found.json()["totals"]["due"], "theirs" in found.text) == (7, False)
        assert (await api.get(REPORT))["totals"]["due"] == 14
        assert (await limited.get(REPORT, params={"job": "theirs"})).status_code == 404


@pytest.mark.parametrize(
    ("query", "field"),
    [
        pytest.param({"since": "last night"}, "since", id="no time"),
        pytest.param({"since": "401d"}, "since", id="too long ago"),
        pytest.param({"since": "2099-01-01T00:00:00Z"}, "since", id="in the future"),
        pytest.param({"since": "1h", "until": "2h"}, "until", id="it ends before it begins"),
    ],
)
async def test_a_range_that_is_refused(api, query, field):
    assert [name for name, _ in await api.problems("GET", REPORT, params=query)] == [field]


async def test_the_times_of_a_stuck_scheduler_are_overdue_and_never_done(api):
    await api.create(name="sync", schedule={"every": "10m"})
    api.clock.now += 3_700_000
    found = await api.get(REPORT)
    (row,) = found["items"]
    assert (row["due"], row["in_progress"], row["done"]) == (6, 6, 0)
    assert row["why"]["text"] == "overdue, and no node has started it"
    assert found["trouble"] == "6 runs are overdue"
