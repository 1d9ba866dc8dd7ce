"""A request that changes a job responds when the change has reached all its waiting runs."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.support.build import SECOND
from tocsin.domain.errors import StoreUnavailable
from tocsin.store.sql.changes import job_changes

PAUSE = f"{JOBS}/report/pause"


@pytest.fixture(autouse=True)
async def _queue(api, monkeypatch):
    monkeypatch.setattr(job_changes, "MAX_REVISED", 2)
    monkeypatch.setattr(job_changes, "MIN_REVISED", 1)
    await api.create(name="report")
    for _ in range(7):
        await api.ask("POST", f"{JOBS}/report/trigger", status=202)
        api.clock.now += SECOND


async def count_cancelled(api):
    return len((await api.ask("GET", f"{EXECUTIONS}?state=cancelled")).json()["items"])


async def pause_and_lose_the_database(api):
    async def fail(*_arguments, **_options):
        raise StoreUnavailable("the database is gone")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(api.store, "continue_change", fail)
        assert (await api.ask("POST", PAUSE)).json()["status"] == "paused"
    assert await count_cancelled(api) == 2


async def test_a_pause_cancels_every_run_and_counts_them_in_its_warning(api):
    paused = await api.ask("POST", PAUSE)
    assert await count_cancelled(api) == 7
    assert "and 6 more" in paused.headers["tocsin-warning"]
    assert paused.json()["last_execution"]["state"] == "cancelled"


async def test_repeating_an_interrupted_request_finishes_it(api):
    await pause_and_lose_the_database(api)
    await api.ask("POST", PAUSE)
    assert await count_cancelled(api) == 7
