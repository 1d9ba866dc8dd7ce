"""An imported timer with ``Persistent=true`` catches up once when its host returns."""

from asyncio import sleep

import pytest

from tests.cli.importers.importing import convert_fixture, move_fixture, runner_file_fixture, units  # noqa: F401
from tests.support.stories.installation import MINUTE, simulate


@pytest.mark.slow
@pytest.mark.parametrize(("persistent", "runs"), [("true", 1), ("false", 0)])
def test_the_runs_that_a_host_missed_become_one(move, persistent, runs):
    timer = units("ExecStart=/opt/sync", f"OnCalendar=*:0/8\nPersistent={persistent}")
    (job,) = move(timer, "--runner", "db-1").jobs

    async def story(site):
        key = (await site.api("POST", "/runners", {"name": "db-1"}))["key"]
        await site.api("PUT", "/jobs/db-1-sync", job)
        while len((await site.api("GET", "/executions"))["items"]) < 2:
            await sleep(30)
        await sleep(6 * MINUTE)
        assert await site.incidents()
        poll = {"hostname": "db-1", "commands": ["sync"], "capacity": 8, "wait": 5}
        offers = (await site.api("POST", "/runner/poll", poll, key=key))["offers"]
        assert len(offers) == runs
        for offer in offers:
            path, claim = f"/runner/runs/{offer}", {"claim": "c" * 22}
            await site.api("POST", f"{path}/take", claim, key=key)
            await site.api("POST", f"{path}/result", claim | {"exit_code": 0}, key=key)
        await sleep(5)
        states = [one["state"] for one in (await site.api("GET", "/executions"))["items"]]
        assert states == (["skipped", "succeeded"] if runs else ["failed", "failed"])

    simulate(story)
