"""Recovery follows the states of periods, also for results that are stored together."""

import pytest

from tests.api.single_job import JOB, api
from tests.support import build
from tests.support.build import HOUR, NOW
from tocsin.domain.instant import format_instant

__all__ = ["api"]


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize("is_done", [False, True])
async def test_an_earlier_period_recovers_a_job_only_if_the_failed_one_is_done(
    api, together, is_done
):
    async def start(hours):
        api.clock.now += 1
        body = {"fire_time": format_instant(NOW + hours * HOUR)}
        await api.ask("POST", f"{JOB}/trigger", status=202, json=body)
        (claim,) = await api.claim()
        return claim

    await api.create(
        name="job", schedule={"cron": "0 * * * *"}, overlap="allow", retry={"max_attempts": 1}
    )
    api.clock.now = NOW + HOUR
    (scheduled,) = await api.claim()
    if is_done:
        await api.record(build.succeed(await start(1), api.clock.now))
    earlier = await start(-1)
    results = [build.fail(scheduled, api.clock.now), build.succeed(earlier, api.clock.now)]
    for batch in [results] if together else [[result] for result in results]:
        await api.record(*batch)
    incidents = (await api.get("/api/v1/incidents"))["items"]
    assert any(not incident["closed_at"] for incident in incidents) is not is_done
