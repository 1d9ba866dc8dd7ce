"""Jobs without a schedule."""

import pytest

from tests.api.harness import JOBS
from tests.api.single_job import JOB, api
from tests.support.build import DAY

__all__ = ["api"]

BARE = {"target": {"log": "hello"}}


async def summary(api):
    job = await api.get(JOB)
    listed = [one["name"] for one in (await api.get(JOBS, status=job["status"]))["items"]]
    counts = (await api.get("/api/v1/stats"))["jobs"]
    assert (listed, counts[job["status"]], counts["completed"]) == (["job"], 1, 0)
    return job["status"], job["schedule"]["description"], job["next_fire_at"] is not None


async def test_an_unscheduled_job_stays_active_and_runs_only_when_triggered(api):
    await api.ask("PUT", JOB, status=201, json=BARE)
    api.clock.now += DAY
    assert await api.run() == []
    await api.ask("POST", f"{JOB}/trigger", status=202)
    assert len(await api.run()) == 1
    assert await summary(api) == ("active", "No schedule", False)
    await api.ask("POST", f"{JOB}/pause")
    assert await summary(api) == ("paused", "No schedule", False)
    await api.ask("POST", f"{JOB}/resume")
    assert await summary(api) == ("active", "No schedule", False)
    assert (await api.get(f"{JOB}/preview"))["items"] == []


@pytest.mark.parametrize("none", [None, {"on_demand": True}])
async def test_a_schedule_can_be_removed_and_added(api, none):
    await api.create(name="job", schedule={"every": "1m", "jitter": "5s"})
    await api.ask("PATCH", JOB, json={"schedule": none})
    assert await summary(api) == ("active", "No schedule", False)
    saved = await api.get(JOB)
    fields = {name: saved[name] for name in ("schedule", "target", "defaults")}
    assert (await api.ask("PUT", JOB, json=fields)).json()["version"] == saved["version"]
    await api.ask("PATCH", JOB, json={"schedule": {"every": "1h"}})
    assert await summary(api) == ("active", "Every hour", True)


@pytest.mark.parametrize(
    ("schedule", "field"),
    [
        ({"timezone": "Europe/Berlin"}, "schedule"),
        ({"on_demand": False}, "schedule.on_demand"),
        ({"on_demand": True, "cron": "@daily"}, "schedule.cron"),
        ({"on_demand": True, "jitter": "1m"}, "schedule.jitter"),
    ],
)
async def test_half_a_schedule_is_refused(api, schedule, field):
    problems = await api.problems("POST", JOBS, json=BARE | {"schedule": schedule})
    assert [name for name, _ in problems] == [field]
