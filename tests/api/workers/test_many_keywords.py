"""A long text is searched for many keywords once, outside the event loop and any transaction."""

import threading

import pytest

from tests.api.operations import API
from tests.api.runners.commands import lab
from tocsin.domain.executions import keywords

__all__ = ["lab"]

KEYWORDS = {"failure_keywords": [f"absent-{number}" for number in range(99)] + ["xx"]}


@pytest.fixture
def searches(monkeypatch):
    """Gets the thread of each slow search for the last keyword."""
    search, threads = keywords._search_in_steps, []

    def note(keyword, data, pause):
        if keyword == "xx":
            threads.append(threading.current_thread().name)
        return search(keyword, data, pause)

    keywords._cache_entry.cache_clear()
    monkeypatch.setattr(keywords, "_search_in_steps", note)
    return threads


def is_aside(threads):
    return len(threads) == 1 and threads[0].startswith("asyncio_")


@pytest.mark.parametrize("size", [90_000, 300_000])
async def test_the_message_of_a_report(api, searches, size):
    path = f"{API}/monitors/feed"
    await api.ask("PUT", path, status=201, json=KEYWORDS)
    report = {"status": "succeeded", "message": "xx" + "y" * size}
    assert (await api.client.post(f"{path}/reports", json=report)).is_success
    assert (await api.get(f"{path}/reports"))["items"][0]["status"] == "failed"
    assert is_aside(searches)


@pytest.mark.parametrize("size", [90_000, 300_000])
async def test_the_body_of_a_ping(api, searches, size):
    path = f"{API}/monitors/feed"
    url = (await api.ask("PUT", path, status=201, json=KEYWORDS)).json()["ping_url"]
    assert (await api.client.post(url, content=b"y" * size + b"xx" + b"y" * 9_000)).is_success
    assert (await api.get(f"{path}/reports"))["items"][0]["status"] == "failed"
    assert is_aside(searches)


async def test_the_output_of_a_command(lab, searches):
    runner = await lab.runner("db-1")
    await lab.job(KEYWORDS, retry={"max_attempts": 1})
    execution = await lab.trigger()
    run = await runner.start()
    await runner.output(run, 0, b"y" * 65_535 + b"xx")
    await runner.send(run, "result", exit_code=0)
    assert await lab.outcome(execution) == ("failed", None, ["keyword"])
    assert is_aside(searches)


def test_a_slow_search_lets_transactions_go_ahead_between_its_steps():
    pauses = []
    absent = keywords.Keywords(failure=tuple(f"absent{number}" for number in range(100)))
    assert absent.check(b"p" * 200_000, "output", lambda: pauses.append(None)) is None
    assert len(pauses) > 100
