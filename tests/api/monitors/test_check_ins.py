"""The check-ins of Sentry's SDKs become ordinary monitors and reports."""

import asyncio
import gzip
import json
import zlib

import brotli
import pytest
from structlog.testing import capture_logs

from tests.api.access.callers import guarded
from tests.support.build import HOUR, MINUTE
from tests.support.store.stores import InMemory
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.state import Outage
from tocsin.services.monitors import report_batching

MONITORS = "/api/v1/monitors"


def cron(value="*/5 * * * *", **settings):
    return {"schedule": {"type": "crontab", "value": value}, **settings}


def envelope(status="ok", config=None, run="a" * 32, slug="cleanup", **fields):
    payload = {"check_in_id": run, "monitor_slug": slug, "status": status, **fields}
    return b'{}\n{"type":"check_in"}\n' + json.dumps(payload | {"monitor_config": config}).encode()


class Shop:
    """An application with a DSN."""

    def __init__(self, server, key):
        self.server, self.api, self.key = server, server.api, key

    async def post(self, body, key=None, **headers):
        url = f"/api/1/envelope/?sentry_key={key or self.key}&sentry_version=7"
        return (await self.api.client.post(url, content=body, headers=headers)).status_code

    async def send(self, *args, key=None, **fields):
        assert await self.post(envelope(*args, **fields), key) == 200

    async def monitors(self):
        return {found["name"]: found for found in (await self.api.get(MONITORS))["items"]}

    async def monitor(self):
        return await self.api.get(f"{MONITORS}/shop-cleanup")

    async def wait(self, time):
        self.api.clock.now += time
        await self.api.store.check_monitors(check_deadlines, now=self.api.clock.now)
        return await self.monitor()


@pytest.fixture
async def shop():
    async def switch(_method):
        await asyncio.sleep(0)

    store = InMemory(before=switch, after=switch)
    async with guarded(store) as server:
        server.api.clock.now += -server.api.clock.now % HOUR
        yield Shop(server, (await server.make(name="shop", role="editor", actions=["ping"]))["key"])
    await store.close()


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        (cron(), {"misses": 2, "failures": 1, "longest_run": None}),
        (cron("0 * * * *"), {"misses": 1}),
        (cron(failure_issue_threshold=3), {"misses": 3, "failures": 3}),
        (cron(failure_issue_threshold=1), {"misses": 1}),
        (cron(checkin_margin=5, max_runtime="90"), {"grace": "5m", "longest_run": "1h30m"}),
        (cron(checkin_margin=0, max_runtime=None), {"grace": None, "longest_run": None}),
        (cron(timezone="Asia/Tokyo"), {"timezone": "Asia/Tokyo"}),
        (cron("0 2 * * * Europe/Berlin"), {"cron": "0 2 * * *", "timezone": "Europe/Berlin"}),
        ({"schedule": {"type": "interval", "value": 1, "unit": "month"}}, {"every": "31d"}),
        (cron("nonsense", checkin_margin=5), {"schedule": None, "grace": "5m"}),
        ({"schedule": 7, "max_runtime": [1]}, {"schedule": None}),
    ],
)
async def test_a_check_in_sets_up_its_monitor_and_counts_whatever_its_settings(
    shop, config, expected
):
    await shop.send("ok", config, duration=1.5)
    await shop.send("ok", run="b" * 32, duration=1.5)  # Without settings, it changes none.
    monitor = await shop.monitor()
    fields = monitor | (monitor["schedule"] or {})
    assert {name: fields[name] for name in expected} == expected
    assert (monitor["health"], monitor["last_duration_ms"]) == ("up", 1_500)


@pytest.mark.parametrize("first", ["in_progress", "ok"])
async def test_a_start_and_its_result_at_once_give_a_schedule_and_no_open_run(shop, first):
    both = [shop.send("in_progress", cron("* * * * *")), shop.send("ok")]
    await asyncio.gather(*(both if first == "in_progress" else reversed(both)))
    [monitor] = (await shop.monitors()).values()
    assert (monitor["schedule"]["cron"], monitor["runs"]) == ("* * * * *", [])


async def test_a_start_after_its_own_failure_opens_no_run(shop):
    await shop.send("error")
    await shop.send("in_progress", cron())
    monitor = await shop.monitor()
    assert (monitor["health"], monitor["runs"]) == ("down", [])


async def test_a_deploy_that_kills_one_run_is_quiet_and_a_second_lost_run_alerts(shop):
    await shop.send("in_progress", cron(), run="1")
    await shop.wait(5 * MINUTE)
    await shop.send("in_progress", run="2")
    await shop.send("ok", run="2")
    assert (await shop.wait(5 * MINUTE))["health"] != "down"
    await shop.send("in_progress", run="3")
    await shop.wait(5 * MINUTE)
    await shop.send("in_progress", run="4")
    assert (await shop.wait(4 * MINUTE))["health"] != "down"
    assert (await shop.wait(3 * MINUTE))["health"] == "down"


async def test_a_run_past_its_own_limit_alerts_at_once(shop):
    await shop.send("in_progress", cron(max_runtime=2))
    assert (await shop.wait(3 * MINUTE))["health"] == "down"


@pytest.mark.parametrize(("zone", "is_assumed"), [(None, True), ("UTC", False)])
async def test_the_alert_of_a_missed_run_says_if_utc_was_assumed(shop, zone, is_assumed):
    await shop.send("ok", cron("0 * * * *", timezone=zone))
    assert (await shop.wait(2 * HOUR))["health"] == "down"
    incidents = await shop.api.get("/api/v1/incidents")
    assert ("UTC was assumed" in json.dumps(incidents)) == is_assumed


async def test_each_environment_has_its_monitor_or_is_ignored_with_one_line(shop):
    ignored = ["development", "dev", "local", "test", "testing"]
    with capture_logs() as lines:
        for environment in [None, "prod", "Production", "staging", *ignored, *ignored]:
            await shop.send(environment=environment)
    assert (await shop.monitors()).keys() == {"shop-cleanup", "shop-cleanup-staging"}
    assert [line["environment"] for line in lines if "check_in" in line["event"]] == ignored


async def test_a_check_in_never_reports_to_the_monitor_of_another_key_or_task(shop):
    await shop.api.ask("PUT", f"{MONITORS}/shop-eu-sync", status=201, json={})
    other = (await shop.server.make(name="shop-eu", role="editor", actions=["ping"]))["key"]
    await shop.send("ok", slug="eu-sync")
    await shop.send("error", slug="sync", key=other)
    await shop.send("ok", slug="eu", environment="sync")
    assert {name: found["health"] for name, found in (await shop.monitors()).items()} == {
        "shop-eu-sync": "new",
        "shop-eu-sync-2": "up",
        "shop-eu-sync-3": "down",
        "shop-eu-sync-4": "up",
    }


async def test_a_new_schedule_applies_until_a_user_edits_and_a_deleted_monitor_returns(shop):
    await shop.send("ok", cron())
    await shop.send("ok", cron("0 3 * * *"))
    assert (await shop.monitor())["schedule"]["cron"] == "0 3 * * *"
    await shop.api.ask("PATCH", f"{MONITORS}/shop-cleanup", json={"grace": "2h"})
    await shop.send("in_progress", cron("0 4 * * *"), run="b")
    assert (await shop.monitor())["schedule"]["cron"] == "0 3 * * *"
    reports = await shop.api.get(f"{MONITORS}/shop-cleanup/reports")
    assert "a user has set schedule differently" in json.dumps(reports)
    await shop.api.ask("DELETE", f"{MONITORS}/shop-cleanup", status=204)
    await shop.send("error", cron("0 4 * * *"))
    assert (await shop.monitor())["health"] == "down"


async def test_only_a_ping_key_is_accepted_and_one_with_tags_finds_its_monitor(shop):
    editor = (await shop.server.make(name="ci", role="editor"))["key"]
    assert [await shop.post(envelope(), key) for key in (editor, "tcs_unknown")] == [401, 401]
    tagged = (await shop.server.make(name="eu", role="editor", actions=["ping"], tags=["europe"]))[
        "key"
    ]
    for status in "ok", "error":
        await shop.send(status, cron(), key=tagged, run=status)
    [monitor] = (await shop.monitors()).values()
    assert (monitor["tags"], monitor["health"]) == (["europe"], "down")


async def test_nothing_gets_a_429_and_other_items_are_skipped_unread(shop, monkeypatch):
    monkeypatch.setattr(report_batching, "MAX_REPORTS_PER_MINUTE", 3)
    hidden = b'hunter2\n{"type":"check_in"}\n{not json'
    event = b'{}\n{"type":"event","length":%d}\n%b\n' % (len(hidden), hidden)
    with capture_logs() as lines:
        assert {await shop.post(event) for _ in range(5)} == {200}
        assert await shop.post(event + envelope("error")[3:]) == 200
    assert "hunter2" not in repr(lines)
    assert (await shop.monitor())["health"] == "down"
    for number in range(5):
        await shop.send(run=f"{number}a")
    assert len((await shop.api.get(f"{MONITORS}/shop-cleanup/reports"))["items"]) == 3


@pytest.mark.parametrize(
    ("encoding", "compress"),
    [
        ("gzip", gzip.compress),
        ("deflate", zlib.compress),
        ("br", lambda data: brotli.compress(data, quality=1)),
        ("identity", bytes),
    ],
)
async def test_a_body_is_bounded_before_and_after_decompression(shop, encoding, compress):
    header = {"Content-Encoding": encoding}
    assert await shop.post(compress(b"{}\n" + b"\0" * 5_000_000), **header) == 413
    assert await shop.post(b"{}\n" + compress(b"nonsense"), **header) == 400
    assert await shop.post(compress(envelope()), **header) == 200
    assert (await shop.monitor())["health"] == "up"


async def test_the_url_of_a_cron_check_in_takes_a_query_or_json(shop):
    url, client = f"/api/0/cron/cleanup/{shop.key}/", shop.api.client
    start = {"status": "in_progress", "monitor_config": cron()}
    assert (await client.post(url, json=start)).status_code == 200
    assert len((await shop.monitor())["runs"]) == 1
    assert (await client.get(f"{url}?status=error")).status_code == 200
    monitor = await shop.monitor()
    assert (monitor["health"], monitor["runs"]) == ("down", [])
    assert (await client.get(f"{url}?status=maybe")).status_code == 400


async def test_an_outage_of_tocsin_only_delays_the_alert_about_a_task_that_always_hangs(shop):
    start = shop.api.clock.now
    outage = Outage(start=start + 4 * MINUTE - 4_000, end=start + 4 * MINUTE + 8_000)

    def check(monitor, state, now, _outages):
        return check_deadlines(monitor, state, now, [outage] * (now > outage.end))

    await shop.send("ok", cron("* * * * *"))
    health = []
    for minute in range(1, 9):
        shop.api.clock.now = start + minute * MINUTE + 9_000
        if minute != 4:
            await shop.send("in_progress", run=str(minute))
        await shop.api.store.check_monitors(check, now=shop.api.clock.now)
        health.append((await shop.monitor())["health"])
    assert "down" not in health[:5]
    assert health[-2:] == ["down", "down"]
