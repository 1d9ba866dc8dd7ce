"""Reliability digests are sent once per period, through the outbox, by any number of nodes."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import pytest

from tests.api.harness import Api, serving
from tests.api.reliability.world import World
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW
from tocsin.channels.alert_body import body_text
from tocsin.channels.texts import format_headline
from tocsin.channels.webhook import build_payload
from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Track
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.engine.maintenance.reliability_digests import DigestScheduler
from tocsin.engine.notifier_port import NotificationError
from tocsin.store.port import Store

MONDAY = NOW + 4 * DAY + 8 * HOUR
"""5 January 2026, 08:00 UTC."""
HOOK = {"kind": "webhook", "default": False, "settings": {"url": "https://example.com/hook"}}


@dataclass
class Site:
    world: World
    api: Api

    async def put(self, path: str, body: Any, status: int = 201) -> Any:
        self.api.clock.now = self.world.now
        return (await self.api.ask("PUT", f"/api/v1/{path}", json=body, status=status)).json()

    async def go_to(self, instant: int) -> list[Any]:
        """Let three freshly started nodes look for digests; return what was sent."""
        desk = self.world.desk
        desk.clock.pass_by(instant - self.world.now)
        nodes = [DigestScheduler(store=desk.store, clock=desk.clock) for _ in range(3)]
        await asyncio.gather(*(node.step(instant) for node in nodes))
        await desk.wait(MINUTE)
        sent = [one.notice for one in desk.channels.news if one.notice.summary]
        desk.channels.news.clear()
        return sent


@pytest.fixture
async def site(store: Store) -> AsyncIterator[Site]:
    world = World(store)
    await world.join()
    await world.maintain()
    options: dict[str, Any] = {"retry": RetryPolicy(max_attempts=1), "schedule": build.every(DAY)}
    options["track"] = Track.EVERY
    await world.add(
        build.job("sync", tags=("billing",), **options),
        build.job("invoice", tags=("billing",), **options),
        build.job("mail", **options),
    )
    await world.run(failing=("sync", "mail"))
    async with serving(store) as api:
        made = Site(world, api)
        await made.put("channels/ops", HOOK)
        yield made


@pytest.mark.slow
async def test_each_period_is_sent_once(site: Site) -> None:
    assert await site.go_to(NOW + DAY) == []
    weekly = await site.put("digests/weekly", {"channel": "ops", "tags": ["billing"]})
    await site.put("digests/monthly", {"channel": "ops", "every": "month"})
    await site.put("digests/off", {"channel": "ops", "enabled": False})
    assert weekly["next_at"] == "2026-01-05T08:00:00Z"
    assert await site.go_to(MONDAY - 2 * MINUTE) == []
    (sent,) = await site.go_to(MONDAY)
    assert format_headline(sent) == "Reliability report, 2025-12-29 to 2026-01-04 (billing)"
    assert body_text(sent).splitlines() == [
        "Undone work: 1 run",
        "Success rate: 50%",
        "On-time rate: 100%",
        "Incidents: 1",
        "Days without data: 6 of 7",
        "Worst offenders:",
        "• sync: success rate 0%, 1 incident",
    ]
    payload: Any = build_payload(sent)
    assert (payload["type"], payload["data"]["current"]["failed"]) == ("reliability.digest", 1)
    await site.put("digests/weekly", {"channel": "ops"}, status=200)
    assert await site.go_to(MONDAY + HOUR) == []
    # After weeks without a node, each digest sends only its newest period.
    assert [format_headline(one) for one in await site.go_to(MONDAY + 28 * DAY)] == [
        "Reliability report, 2026-01",
        "Reliability report, 2026-01-26 to 2026-02-01",
    ]
    history = (await site.api.get("/api/v1/channels/ops/deliveries"))["items"]
    assert [one["telling"] for one in history].count("digest") == 3


async def test_a_failed_digest_is_shown_and_retried(site: Site) -> None:
    channels = site.world.desk.channels
    await site.put("digests/weekly", {"channel": "ops"})
    await site.put("digests/deleted", {"channel": "ops"})
    channels.broken["ops"] = NotificationError("connection refused")
    assert await site.go_to(MONDAY) == []
    assert (await site.api.get("/api/v1/digests/weekly"))["error"] == "connection refused"
    await site.api.ask("DELETE", "/api/v1/digests/deleted", status=204)
    channels.broken.clear()
    (sent,) = await site.go_to(MONDAY + HOUR)
    assert sent.repeated
    assert (await site.api.get("/api/v1/digests/weekly"))["error"] is None


async def test_a_digest_that_is_queued_while_the_last_is_being_sent_arrives_too(site, monkeypatch):
    desk, notify = site.world.desk, site.world.desk.channels.notify

    async def queue_the_next_week(namespace, channel, notice):
        if notice.summary:
            (digest,) = await desk.store.list_documents(None, DocumentKind.DIGEST)
            end = MONDAY // DAY + 7
            await desk.store.queue_digest(digest, notice.summary, period_end=end, now=MONDAY)
        return await notify(namespace, channel, notice)

    await site.put("digests/weekly", {"channel": "ops"})
    await site.go_to(NOW + DAY)
    monkeypatch.setattr(desk.channels, "notify", queue_the_next_week)
    assert len([*await site.go_to(MONDAY), *await site.go_to(MONDAY + HOUR)]) == 2


async def test_a_digest_waits_for_a_channel_that_was_deleted(site: Site) -> None:
    await site.put("digests/weekly", {"channel": "ops"})
    await site.api.ask("DELETE", "/api/v1/channels/ops?force=true", status=204)
    assert await site.go_to(MONDAY) == []
    assert "no longer exists" in (await site.api.get("/api/v1/digests/weekly"))["error"]
    await site.put("channels/ops", HOOK)
    assert len(await site.go_to(MONDAY + HOUR)) == 1


async def test_a_digest_needs_a_suitable_channel(site: Site) -> None:
    async def problems(channel: str) -> Any:
        return await site.api.problems("PUT", "/api/v1/digests/x", json={"channel": channel})

    await site.put("channels/pager", {"kind": "pagerduty", "settings": {"routing_key": "a" * 32}})
    assert await problems("pager") == [("channel", "unsuitable_channel")]
    assert await problems("nobody") == [("channel", "unknown_channel")]


@pytest.mark.parametrize("store", ["sqlite"], indirect=True)
async def test_a_digest_is_queued_once_for_a_period_and_not_after_an_edit(site):
    store = site.world.store
    queue = partial(
        store.queue_digest, summary=ReportSummary(title="", lines=(), path="", data={}), now=NOW
    )
    await site.put("digests/weekly", {"channel": "ops"})
    [digest] = await store.list_documents("default", DocumentKind.DIGEST)
    assert [await queue(digest, period_end=day) for day in (7, 7, 14)] == [True, False, True]
    await site.put("digests/weekly", {"channel": "ops", "title": "New"}, 200)
    assert not await queue(digest, period_end=21)


@pytest.mark.parametrize("store", ["sqlite"], indirect=True)
async def test_a_digest_shows_that_its_channel_is_disabled(site):
    await site.put("digests/weekly", {"channel": "ops"})
    await site.put("channels/ops", HOOK | {"enabled": False}, 200)
    assert (
        "the channel 'ops' is disabled" in (await site.api.get("/api/v1/digests/weekly")).values()
    )
