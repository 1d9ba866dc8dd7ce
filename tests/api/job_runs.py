"""Run jobs through the API with a chosen result."""

from typing import Any

from tests.api.harness import Api
from tests.support import build
from tests.support.build import MINUTE


async def run(api, name, *, ok=False):
    await api.ask("POST", f"/api/v1/jobs/{name}/trigger", status=202)
    await api.run(ok=ok)


async def fail(api, name, tag):
    await api.create(name=name, tags=[tag], retry={"max_attempts": 1})
    await run(api, name)


async def fire(api: Api, job: dict[str, Any], results: str) -> None:
    """Let a job fire once a minute: `s` succeeds, `f` fails."""
    for result in results:
        api.clock.now += MINUTE
        for claim in await api.claim():
            settle = build.succeed if result == "s" else build.fail
            mine = claim.job.id == job["id"]
            await api.record((settle if mine else build.succeed)(claim, api.clock.now))
