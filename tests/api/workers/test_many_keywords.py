"""A long text is searched for many keywords."""

import pytest

from tests.api.operations import API
from tests.api.runners.commands import lab

__all__ = ["lab"]

KEYWORDS = {"failure_keywords": [f"absent-{number}" for number in range(99)] + ["xx"]}


@pytest.mark.parametrize("size", [90_000, 300_000])
async def test_the_message_of_a_report(api, size):
    path = f"{API}/monitors/feed"
    await api.ask("PUT", path, status=201, json=KEYWORDS)
    report = {"status": "succeeded", "message": "xx" + "y" * size}
    assert (await api.client.post(f"{path}/reports", json=report)).is_success
    assert (await api.get(f"{path}/reports"))["items"][0]["status"] == "failed"


@pytest.mark.parametrize("size", [90_000, 300_000])
async def test_the_body_of_a_ping(api, size):
    path = f"{API}/monitors/feed"
    url = (await api.ask("PUT", path, status=201, json=KEYWORDS)).json()["ping_url"]
    assert (await api.client.post(url, content=b"y" * size + b"xx" + b"y" * 9_000)).is_success
    assert (await api.get(f"{path}/reports"))["items"][0]["status"] == "failed"


async def test_the_output_of_a_command(lab):
    runner = await lab.runner("db-1")
    await lab.job(KEYWORDS, retry={"max_attempts": 1})
    execution = await lab.trigger()
    run = await runner.start()
    await runner.output(run, 0, b"y" * 65_535 + b"xx")
    await runner.send(run, "result", exit_code=0)
    assert await lab.outcome(execution) == ("failed", None, ["keyword"])
