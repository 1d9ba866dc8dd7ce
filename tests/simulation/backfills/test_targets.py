"""Each kind of target gets the periods of a backfill."""

import asyncio

import pytest

from tests.simulation.jobs.generator import TARGETS, _fill
from tests.simulation.jobs.oracle import judge
from tests.simulation.jobs.user import User
from tests.simulation.jobs.world import World
from tests.support.stories.clock import MINUTE, to_rfc3339
from tests.support.stories.deployment import TARGET_FIELDS


@pytest.mark.slow
def test_every_kind_of_target_is_backfilled():
    targets = {kind: TARGETS[kind] for kind in TARGET_FIELDS}
    targets["deferred"] = TARGETS["url"] | {"deferred": {"deadline": 100}}
    targets["every-runner"] = TARGETS["command"] | {"all_runners": True}
    world = World()

    async def run():
        await User(world).prepare()
        for name, target in targets.items():
            job = {
                "name": name,
                "schedule": {"cron": "*/5 * * * *"},
                "target": {field: _fill(value, "rev-1") for field, value in target.items()},
                "overlap": "skip",
            }
            _, created = await world.send("POST /jobs", body=job)
            request = {"from": to_rfc3339(-15 * MINUTE), "to": to_rfc3339(-1)}
            await world.send("POST /jobs/{ref}/backfills", created["id"], request)
        await asyncio.sleep(2 * MINUTE)

    history = world.run(run)
    periods = {job.name: [call.period for call in job.calls] for job in history.jobs.values()}
    assert periods == {name: [-900, -600, -300] for name in targets}
    assert {one["state"] for one in history.backfills.values()} == {"succeeded"}
    assert judge(history).violations == {}
