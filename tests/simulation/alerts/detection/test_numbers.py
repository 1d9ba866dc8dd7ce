"""Successes that did nothing: what ``expect`` and ``usual`` send, and what they stop."""

import asyncio
import json

import pytest

from tests.support.stories.clock import HOUR, MINUTE
from tests.support.stories.installation import STORES, simulate_with_email

DAY = 24 * HOUR
NIGHTLY = "0 2 * * *"
WEEK = [11_200_000 + 100_000 * day for day in range(8)]


async def next_night(site):
    night = ((site.time - 2 * HOUR) // DAY + 1) * DAY + 2 * HOUR
    await site.jump(night - MINUTE, stay=MINUTE + 1)


async def back_up(site, *sizes, **fields):
    for size in sizes:
        await next_night(site)
        await site.report("backup", "succeeded", message=f"bytes={size}\n", **fields)
        await asyncio.sleep(80)


def alerts(site):
    return [
        (subject, text)
        for _, subject, text in site.inbox
        if not subject.startswith(("Still", "Daily summary"))
    ]


async def closings(site):
    return [incident["closing"] for incident in await site.incidents()]


def respond(site, name, *bodies):
    """Let a job's calls get these responses, and return the list of its calls."""
    calls = []

    async def receiver():
        calls.append(site.time)
        return 200, None, json.dumps(bodies[min(len(calls), len(bodies)) - 1])

    site.receivers[name] = receiver
    return calls


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_dump_that_is_small_for_two_weeks_gives_one_warning_that_stays_open(store):
    async def story(site):
        await site.add_monitor("backup", NIGHTLY, usual=["bytes"])
        await back_up(site, *WEEK)
        assert alerts(site) == []
        for _ in range(14):
            await back_up(site, 14_000)
            assert await closings(site) == [None]
        ((_, text),) = alerts(site)
        assert "bytes is 14,000, usually 11 to 12 million" in text
        assert await site.health("backup") == "up"

        await back_up(site, 12_000_000)
        assert await closings(site) == ["recovered"]

    simulate_with_email(story, store)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_closing_the_incident_accepts_the_new_level(store):
    async def story(site):
        await site.add_monitor("backup", NIGHTLY, usual=["bytes"])
        await back_up(site, *WEEK, 3_000_000)
        await site.api("POST", "/incidents/1/close")
        await asyncio.sleep(20)
        await back_up(site, *[3_000_000] * 9)
        assert await closings(site) == ["by_hand"]
        await back_up(site, 300_000)
        assert "bytes is 300,000, usually about 3 million" in alerts(site)[-1][1]

    simulate_with_email(story, store)


@pytest.mark.slow
def test_closing_the_incident_after_a_repair_keeps_what_was_learned():
    async def story(site):
        await site.add_monitor("backup", NIGHTLY, usual=["bytes"])
        await back_up(site, *WEEK, 20)
        await site.api("POST", "/incidents/1/close")
        await asyncio.sleep(20)
        await back_up(site, 11_500_000, 20)
        assert set(await closings(site)) == {"by_hand", None}
        assert "bytes is 20, usually 11 to 12 million" in alerts(site)[-1][1]

    simulate_with_email(story)


def test_a_bound_can_exclude_its_limit():
    async def story(site):
        await site.add_monitor("import", NIGHTLY, expect=["rows>0", "errors<5"])
        await site.report("import", "succeeded", message="rows=1 errors=4")
        assert await site.health("import") == "up"
        await site.report("import", "succeeded", message="rows=0 errors=5")
        error = (await site.api("GET", "/monitors/import"))["error"]
        assert error == "rows is 0, expected more than 0; errors is 5, expected less than 5"

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize(("minutes", "took"), [(15, "15m"), (180, "3h")])
def test_an_import_of_50_minutes_warns_if_it_takes_far_less_or_more(minutes, took):
    async def story(site):
        await site.add_monitor("import", NIGHTLY, usual=["duration"], grace="4h")
        for length in (48, 50, 52, 50, 49, 51, 50, 50, 70, minutes):
            assert alerts(site) == []
            await next_night(site)
            await site.jump(site.time + length * MINUTE)
            await site.report("import", "succeeded", duration=f"{length}m")
            await asyncio.sleep(60)
        ((_, text),) = alerts(site)
        assert f"duration is {took}, usually 48m to 1h10m" in text

    simulate_with_email(story)


@pytest.mark.parametrize(
    "request_",
    [
        ("PATCH", "/monitors/backup", {"usual": None}),
        ("POST", "/monitors/backup/pause"),
        ("DELETE", "/monitors/backup"),
    ],
    ids=["edit", "pause", "delete"],
)
@pytest.mark.slow(except_for=["edit"])
def test_an_ambiguous_number_warns_at_once_and_only_a_run_is_a_recovery(request_):
    async def story(site):
        await site.add_inbox("dba")
        await site.add_monitor("backup", NIGHTLY, usual=["bytes"], channels=["dba"])
        await site.report("backup", "succeeded", message="bytes=1,204")
        await asyncio.sleep(60)
        ((_, _, text),) = site.inboxes["dba"]
        assert 'bytes is "1,204", which is ambiguous' in text
        await site.api(*request_)
        await asyncio.sleep(60)
        assert await closings(site) == ["paused"]

    simulate_with_email(story)


def test_each_monitor_has_its_own_incident_so_closing_one_accepts_no_other():
    async def story(site):
        for name in ("backup", "import"):
            await site.add_monitor(name, NIGHTLY, usual=["rows"])
            await site.report(name, "succeeded")
            await asyncio.sleep(20)
        await site.api("POST", "/incidents/1/close")
        await asyncio.sleep(60)
        (incident,) = await site.open_incidents()
        assert [subject["name"] for subject in incident["subjects"]] == ["monitor/import"]

    simulate_with_email(story)


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_a_job_warns_of_its_scheduled_runs_and_a_run_by_hand_can_only_end_that(store):
    async def story(site):
        paid = [280, 340, *[300] * 6, 0, 3, 310]
        respond(site, "payouts", *({"paid": count} for count in paid))
        await site.add_job("payouts", NIGHTLY, usual=["paid"])
        for _ in range(8):
            await next_night(site)
            await asyncio.sleep(5)
        await site.api("POST", "/jobs/payouts/trigger")
        await asyncio.sleep(60)
        assert alerts(site) == []

        await next_night(site)
        await asyncio.sleep(60)
        ((_, text),) = alerts(site)
        assert "paid is 3, usually 280 to 340" in text
        (number,) = (await site.api("GET", "/jobs/payouts/numbers"))["items"]
        assert [point["value"] for point in number["points"]] == paid[:-1]
        assert number["points"][-1] | {"at": ""} == {
            "at": "",
            "value": 3,
            "status": "unusual",
            "low": 280,
            "high": 340,
        }

        await site.api("POST", "/jobs/payouts/trigger")
        await asyncio.sleep(60)
        assert await closings(site) == ["recovered"]

    simulate_with_email(story, store)


@pytest.mark.slow
@pytest.mark.parametrize("track", ["every", "latest"])
@pytest.mark.parametrize("store", STORES)
def test_a_rejected_payout_alerts_and_is_repeated_only_on_request(store, track):
    async def story(site):
        calls = respond(site, "payouts", {"paid": 310, "rejected": 2}, {"rejected": 0})
        retry = {"max_attempts": 3, "on": ["5xx", "keyword", "timeout"]}
        await site.add_job("payouts", NIGHTLY, expect=["rejected<=0"], retry=retry, track=track)
        await site.add_job("report", NIGHTLY, after=["payouts"])
        await next_night(site)
        await asyncio.sleep(60)
        assert "rejected is 2, expected at most 0" in alerts(site)[0][1]
        periods = (await site.api("GET", "/jobs/payouts/periods"))["items"]
        assert [period["status"] for period in periods].count("check") == 1

        since = {"from": next(one["fire_time"] for one in periods if one["status"] == "check")}
        for path, body in (
            ("/jobs/payouts/repairs", {}),
            ("/jobs/payouts/backfills", since),
            ("/incidents/1/retry", {}),
            ("/executions:retry", {"since": since["from"]}),
        ):
            status, response = await site.deployment.request("POST", f"/api/v1{path}", body)
            assert status in {200, 202, 409}, response
        await asyncio.sleep(20)
        assert (len(calls), site.ledger["report"]) == (1, [])

        await site.api("POST", "/jobs/payouts/repairs", {"periods": [{"period": since["from"]}]})
        await asyncio.sleep(20)
        assert (len(calls), len(site.ledger["report"])) == (2, 1)

    simulate_with_email(story, store)


@pytest.mark.parametrize("store", STORES)
def test_the_next_window_does_not_repeat_a_run_that_broke_a_bound(store):
    async def story(site):
        async def pay():
            return 200, None, json.dumps({"rejected": 2 * (site.time // HOUR == 2)})

        site.hosts["bank.example.com"] = pay
        target = {"url": "https://bank.example.com/?from={{ since }}&to={{ fire_time }}"}
        await site.add_job("pay", "0 * * * *", target=target, expect=["rejected<=0"])
        for hour in (1, 2, 3):
            await site.jump(hour * HOUR - MINUTE, stay=MINUTE + 5)
        last, broken, _ = (await site.api("GET", "/jobs/pay/executions"))["items"]
        assert (await site.api("GET", f"/executions/{last['id']}"))["since"] == broken["fire_time"]
        periods = (await site.api("GET", "/jobs/pay/periods"))["items"]
        (period,) = (period for period in periods if period["status"] == "check")
        assert "rejected is 2" in period["description"]

    simulate_with_email(story, store)


@pytest.mark.slow
def test_an_empty_dump_alerts_and_old_backups_are_not_pruned():
    async def story(site):
        await site.add_monitor("backup", NIGHTLY, expect=["bytes>=1000000"])
        await site.add_job("prune", NIGHTLY, after=[{"monitor": "backup"}])
        await site.jump(2 * HOUR)
        await site.report("backup", "succeeded", message="bytes=20")
        await asyncio.sleep(60)
        assert "bytes is 20, expected at least 1,000,000" in alerts(site)[0][1]
        assert site.ledger["prune"] == []

        await site.report("backup", "succeeded", message="bytes=11204331")
        await asyncio.sleep(20)
        assert (await site.health("backup"), len(site.ledger["prune"])) == ("up", 1)

    simulate_with_email(story)


@pytest.mark.slow
def test_the_incident_of_a_prune_that_sat_out_two_nights_closes_with_the_next_good_backup():
    async def story(site):
        await site.add_monitor("backup", NIGHTLY, expect=["bytes>=1000000"], grace="30m")
        await site.add_job(
            "prune", None, schedule=None, after=[{"monitor": "backup"}], track="latest"
        )
        await back_up(site, 2_000_000, 20, 20)
        assert await closings(site) == [None]
        await back_up(site, 2_000_000)
        assert (await closings(site), len(site.ledger["prune"])) == (["recovered"], 2)

    simulate_with_email(story)


def test_every_part_of_a_response_must_meet_a_bound_and_the_last_is_charted():
    async def story(site):
        await site.add_job("sync", NIGHTLY, expect=["failed<=0"])
        respond(site, "sync", {"orders": {"failed": 7}, "refunds": {"failed": 0}})
        await next_night(site)
        await asyncio.sleep(5)
        ((_, text),) = alerts(site)
        assert "failed is 7, expected at most 0" in text
        (execution,) = (await site.api("GET", "/executions"))["items"]
        (attempt,) = (await site.api("GET", f"/executions/{execution['id']}"))["attempts"]
        assert attempt["details"]["numbers"] == {"failed": 0}

    simulate_with_email(story)
