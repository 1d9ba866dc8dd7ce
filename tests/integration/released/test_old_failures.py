"""Failures from before the upgrade are shown and repaired, but not listed as undone work.

``failures.db`` was written by 0.3.0. ``bill`` has failed after ``load`` for 30 nights. ``deploy``
was triggered twice, and its child ``announce`` failed the second time.
"""

import sqlite3
from contextlib import closing

import pytest

from tests.api.harness import JOBS, serving
from tests.integration.released.releases import read
from tests.support.build import DAY, NOW
from tocsin.domain.instant import format_instant
from tocsin.store.sqlite import SqliteStore, migrate


@pytest.fixture
async def api(tmp_path):
    (tmp_path / "tocsin.db").write_bytes(read("0030", "failures.db"))
    migrate(str(tmp_path / "tocsin.db"))
    store = SqliteStore(tmp_path / "tocsin.db")
    await store.open()
    await store.raise_format(0)
    async with serving(store) as api:
        api.clock.now = NOW + 30 * DAY
        yield api
    await store.close()


@pytest.mark.parametrize(
    ("parent", "statuses"), [("load", ["not_done"] * 30), ("deploy", ["done", "not_done"])]
)
async def test_the_grid_shows_them_and_a_repair_of_their_dates_takes_them(api, parent, statuses):
    await api.store.review_undone(now=api.clock.now)
    assert (await api.get("/api/v1/undone"))["total"] == 0
    assert not await api.store.list_undone_warnings()
    rows = (await api.get(f"{JOBS}/{parent}/periods:grid"))["rows"]
    shown = [[cell and cell["status"] for cell in row["cells"]] for row in rows]
    assert shown == [["done"] * len(statuses), statuses]
    since = {"from": format_instant(NOW - DAY)}
    plan = (await api.ask("POST", f"{JOBS}/{parent}/repairs", status=202, json=since)).json()
    assert plan["total"] == statuses.count("not_done")


@pytest.mark.parametrize("setting", [("$.track", "every"), ("$.delivery", "at_most_once")])
async def test_a_one_off_job_that_failed_under_format_7_is_not_listed(tmp_path, setting):
    """0.6.0 has recorded the failure of ``fails``, and listed no one-off job whatever it set."""
    path = tmp_path / "tocsin.db"
    path.write_bytes(read("0042", "sqlite.db"))
    with closing(sqlite3.connect(path)) as conn, conn:
        conn.execute("UPDATE jobs SET spec = json_set(spec, ?, ?) WHERE name = 'fails'", setting)
        (failed_at,) = conn.execute("SELECT max(finished_at) FROM executions").fetchone()
    migrate(str(path))
    store = SqliteStore(path)
    await store.open()
    async with serving(store) as api:
        api.clock.now = failed_at + DAY
        summary = await api.get(f"{JOBS}/fails/periods:summary")
        assert (summary["track"], summary["latest"]["state"]) == ("every", "open")
        await api.ask("PATCH", f"{JOBS}/fails", json={"schedule": {"at": "2099-01-01T00:00:00Z"}})
        await store.review_undone(now=api.clock.now)
        listed = (await api.get("/api/v1/undone"))["items"]
        assert "fails" not in [entry["job_name"] for entry in listed]
        assert not await store.list_undone_warnings()
    await store.close()
