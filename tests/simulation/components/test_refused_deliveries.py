"""What users are notified of when a trigger URL refuses a delivery."""

from asyncio import sleep
from urllib.parse import urlsplit

import pytest

from tests.support.stories.installation import MINUTE, STORES, simulate


@pytest.mark.parametrize("store", STORES)
def test_a_refused_delivery_alerts_even_if_the_node_dies_at_once(monkeypatch, store):
    monkeypatch.setattr("tocsin.domain.claims.queue_limits.MAX_QUEUED_TRIGGERS", 1)
    monkeypatch.setattr("tocsin.services.hooks.problems.PROBLEM_LASTS", 2 * MINUTE * 1_000)

    async def story(site):
        await site.api("PUT", "/pools/slow", {"concurrency": 1})
        await site.api("POST", "/pools/slow/pause")
        job = {"name": "deploy", "overlap": "queue", "pool": "slow", "target": {"log": "run"}}
        await site.api("POST", "/jobs", job)
        path = urlsplit((await site.api("POST", "/jobs/deploy/hook"))["url"]).path
        responses = [
            await site.deployment.request("POST", path, {}, "default", None) for _ in "abc"
        ]
        assert [status for status, _ in responses] == [202, 202, 429]
        await site.kill("node-1")
        await site.start("node-1")
        await sleep(MINUTE)
        (problem,) = await site.problems()
        assert (problem["kind"], problem["name"]) == ("delivery_refused", "deploy")
        assert "queue is full" in problem["cause"]
        assert "repeat the refused deliveries" in problem["remedy"]
        assert site.events() == ["opened"]
        await sleep(3 * MINUTE)
        assert await site.problems() == []

    simulate(story, store)
